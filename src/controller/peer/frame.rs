//! The wire format of peer connections: the handshake and the frames.

use std::io;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

use crate::peer::build::{Build, FIRST};
use ottla_types::{DirectoryId, IncarnationId, NodeId};

/// The first bytes of a peer connection. Read as a length they are negative, so that no Kafka
/// client begins with them; nor does a TLS hello or an HTTP request.
pub const MAGIC: [u8; 4] = [0xFF, b'O', b'T', b'T'];

/// Maximum length of a frame: a snapshot's chunk or a few entries of at most 1 MiB fit well.
pub const MAX_FRAME_BYTES: usize = 16 << 20;

const MAX_HELLO_BYTES: usize = 64 << 10;

/// The first two bytes with which a TLS listener refuses anything else.
const TLS_ALERT: usize = 0x1503;

/// The purpose of a connection. Each pair of nodes has one connection per kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// Votes and entries.
    Raft,
    /// Snapshots.
    Snapshot,
    /// Heartbeats, commands, formation.
    Requests,
    /// A broker opens it for a controller to use (`reverse`). Since version 8.
    Reverse,
}

/// The first message of the node that opens a connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hello {
    pub node_id: NodeId,
    /// The opener's metadata directory, which identifies it in the raft group.
    pub directory_id: DirectoryId,
    /// The cluster to which the opener is bound, if any yet.
    pub cluster_id: Option<String>,
    /// The directory that the opener expects at the other end, if it knows it.
    pub expected_directory: Option<DirectoryId>,
    pub kind: Kind,
}

/// A node's further description of itself. Nodes of release 0.1.0 send none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Introduction {
    pub build: Build,
    /// The node's process, which tells it from a copy of the node.
    pub process: IncarnationId,
    /// True if the node can be a voter. Its address is then that of its CONTROLLER listener.
    pub is_controller: bool,
}

impl Introduction {
    /// Returns the description that is assumed for a node of release 0.1.0.
    pub fn first_release() -> Introduction {
        let (build, process) = (Build::first_release(), IncarnationId::ZERO);
        // Its controllers all stand in the configuration.
        Introduction { build, process, is_controller: false }
    }
}

/// The acceptor's answer to a [`Hello`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Greeting {
    /// The connection is accepted.
    Welcome {
        /// The acceptor's node id.
        node_id: NodeId,
        /// The acceptor's metadata directory.
        directory_id: DirectoryId,
    },
    /// The acceptor will close the connection.
    Refused {
        /// The reason, for people.
        reason: String,
    },
}

/// The end of the acceptor's greeting, which nodes of release 0.1.0 neither send nor read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// The version of all frames that follow.
    pub version: u16,
    pub introduction: Introduction,
}

/// Sends the opener's handshake: the oldest version that it speaks, its hello and its introduction.
/// Nodes of release 0.1.0 know the first two and ignore the rest. All three only ever grow at their
/// ends.
pub async fn write_hello<W: AsyncWrite + Unpin>(
    stream: &mut W,
    hello: &Hello,
    introduction: &Introduction,
) -> io::Result<()> {
    let (mut body, build) = (encode(hello)?, &introduction.build);
    if build.is_announced() {
        body.extend(encode(introduction)?);
    }
    let mut bytes = Vec::with_capacity(10 + body.len());
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&build.oldest.to_be_bytes());
    bytes.extend_from_slice(&length(body.len())?);
    bytes.extend_from_slice(&body);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

/// Receives the opener's handshake, magic included.
pub async fn read_hello<R: AsyncRead + Unpin>(stream: &mut R) -> io::Result<(Hello, Introduction)> {
    let mut magic = [0; 4];
    stream.read_exact(&mut magic).await?;
    if magic != MAGIC {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "not a peer connection"));
    }
    let version = stream.read_u16().await?;
    let body = read_block(stream, MAX_HELLO_BYTES).await?;
    let (hello, introduction) = decode_two(&body)?;
    match introduction {
        Some(introduction) => Ok((hello, introduction)),
        None if version == FIRST => Ok((hello, Introduction::first_release())),
        None => {
            let message = format!("version {version} of the RPC between nodes was never spoken");
            Err(io::Error::new(io::ErrorKind::InvalidData, message))
        }
    }
}

/// Sends the answer to a [`Hello`]. A peer of release 0.1.0 ignores the terms.
pub async fn write_greeting<W: AsyncWrite + Unpin>(
    stream: &mut W,
    greeting: &Greeting,
    terms: Option<&Terms>,
) -> io::Result<()> {
    let mut body = encode(greeting)?;
    if let Some(terms) = terms {
        body.extend(encode(terms)?);
    }
    let mut bytes = length(body.len())?.to_vec();
    bytes.extend_from_slice(&body);
    stream.write_all(&bytes).await?;
    stream.flush().await
}

/// Receives the answer to a [`Hello`], and the terms; a node of release 0.1.0 sends none.
pub async fn read_greeting<R: AsyncRead + Unpin>(stream: &mut R) -> io::Result<(Greeting, Terms)> {
    let body = read_block(stream, MAX_HELLO_BYTES).await.map_err(|error| match error.kind() {
        kind @ io::ErrorKind::UnexpectedEof => io::Error::new(
            kind,
            "it closes the connection without a greeting: check the port, the security protocol and super.users there",
        ),
        _ => error,
    })?;
    let (greeting, terms) = decode_two(&body)?;
    let first = || Terms { version: FIRST, introduction: Introduction::first_release() };
    Ok((greeting, terms.unwrap_or_else(first)))
}

/// Encodes a frame: its length, its correlation id, its body.
pub fn frame<T: Serialize>(correlation_id: u64, body: &T) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; 12];
    bincode::serialize_into(&mut bytes, body).map_err(invalid)?;
    let prefix = length(bytes.len() - 4)?;
    bytes[..4].copy_from_slice(&prefix);
    bytes[4..12].copy_from_slice(&correlation_id.to_be_bytes());
    if bytes.len() - 4 > MAX_FRAME_BYTES {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            format!("a frame of {} bytes is too long", bytes.len()),
        ));
    }
    Ok(bytes)
}

/// Receives a frame: its correlation id and its body.
pub async fn read_frame<R: AsyncRead + Unpin>(stream: &mut R) -> io::Result<(u64, Vec<u8>)> {
    let length = stream.read_u32().await? as usize;
    if !(8..=MAX_FRAME_BYTES).contains(&length) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("a frame claims {length} bytes"),
        ));
    }
    let correlation_id = stream.read_u64().await?;
    Ok((correlation_id, read_bytes(stream, length - 8).await?))
}

/// Decodes a body and the one appended to it, if there is any.
fn decode_two<T, U>(bytes: &[u8]) -> io::Result<(T, Option<U>)>
where
    T: Serialize + DeserializeOwned,
    U: DeserializeOwned,
{
    let first: T = decode(bytes)?;
    let length = bincode::serialized_size(&first).map_err(invalid)?;
    let rest = usize::try_from(length).ok().and_then(|length| bytes.get(length..));
    match rest {
        None | Some([]) => Ok((first, None)),
        Some(rest) => Ok((first, Some(decode(rest)?))),
    }
}

/// Decodes a body. More bytes may follow it.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> io::Result<T> {
    bincode::deserialize(bytes).map_err(invalid)
}

fn encode<T: Serialize>(value: &T) -> io::Result<Vec<u8>> {
    bincode::serialize(value).map_err(invalid)
}

fn invalid(error: bincode::Error) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

fn length(bytes: usize) -> io::Result<[u8; 4]> {
    u32::try_from(bytes)
        .map(u32::to_be_bytes)
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, "a block is too long"))
}

async fn read_block<R: AsyncRead + Unpin>(stream: &mut R, limit: usize) -> io::Result<Vec<u8>> {
    let length = stream.read_u32().await? as usize;
    if length > limit {
        let message = match length >> 16 {
            TLS_ALERT => "it speaks TLS at this port, and this node does not: check listener.security.protocol.map".to_owned(),
            _ => format!("a block claims {length} bytes"),
        };
        return Err(io::Error::new(io::ErrorKind::InvalidData, message));
    }
    read_bytes(stream, length).await
}

/// Reads `length` bytes. Memory grows with the bytes that arrive, not with the claimed length.
async fn read_bytes<R: AsyncRead + Unpin>(stream: &mut R, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length.min(64 << 10));
    let read = stream.take(length as u64).read_to_end(&mut bytes).await?;
    if read < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]
    use super::*;

    fn hello() -> Hello {
        Hello {
            node_id: NodeId(1),
            directory_id: DirectoryId(uuid::Uuid::from_u128(7)),
            cluster_id: Some("c".to_owned()),
            expected_directory: None,
            kind: Kind::Raft,
        }
    }

    #[tokio::test]
    async fn hello_and_greeting_round_trip() {
        let today = Introduction {
            build: Build::this(),
            process: IncarnationId(uuid::Uuid::from_u128(9)),
            is_controller: true,
        };
        for introduction in [today.clone(), Introduction::first_release()] {
            let mut bytes = Vec::new();
            write_hello(&mut bytes, &hello(), &introduction).await.unwrap();
            let read = read_hello(&mut bytes.as_slice()).await.unwrap();
            assert_eq!(read, (hello(), introduction));
        }
        let welcome = Greeting::Welcome { node_id: NodeId(1), directory_id: DirectoryId::from(7) };
        let terms = Terms { version: 6, introduction: today };
        let first = Terms { version: 5, introduction: Introduction::first_release() };
        for (sent, read) in [(Some(&terms), &terms), (None, &first)] {
            let mut bytes = Vec::new();
            write_greeting(&mut bytes, &welcome, sent).await.unwrap();
            let found = read_greeting(&mut bytes.as_slice()).await.unwrap();
            assert_eq!(found, (welcome.clone(), read.clone()));
        }
    }

    /// In the form in which release 0.1.0 reads and writes them.
    #[tokio::test]
    async fn previous_release_reads_hello_and_greeting() {
        let mut bytes = Vec::new();
        let today = Introduction {
            build: Build::this(),
            process: IncarnationId::ZERO,
            is_controller: false,
        };
        write_hello(&mut bytes, &hello(), &today).await.unwrap();
        assert_eq!(bytes[..6], [0xFF, b'O', b'T', b'T', 0, 5]);
        let length = u32::from_be_bytes(bytes[6..10].try_into().unwrap()) as usize;
        assert_eq!(length, bytes.len() - 10);
        assert_eq!(bincode::deserialize::<Hello>(&bytes[10..]).unwrap(), hello());

        let mut unheard = Vec::new();
        write_hello(&mut unheard, &hello(), &Introduction::first_release()).await.unwrap();
        unheard[5] = 4;
        let error = read_hello(&mut unheard.as_slice()).await.unwrap_err();
        assert!(error.to_string().contains("version 4"), "{error}");
    }

    #[tokio::test]
    async fn hostile_frames_are_errors_and_reserve_nothing() {
        for bytes in [
            &b""[..],
            &[0xFF, 0xFF, 0xFF, 0xFF, 0, 0][..],
            &[0, 0, 0, 7, 1, 2, 3, 4, 5, 6, 7][..],
            &[0, 0xF0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 9][..],
        ] {
            assert!(read_frame(&mut &bytes[..]).await.is_err(), "{bytes:?}");
        }
        assert!(read_hello(&mut &b"GET / HTTP/1.1\r\n"[..]).await.is_err());
        assert!(decode::<Vec<u64>>(&u64::MAX.to_le_bytes()).is_err());
    }

    #[tokio::test]
    async fn a_frame_round_trips() {
        let bytes = frame(42, &"hello").unwrap();
        let (id, body) = read_frame(&mut bytes.as_slice()).await.unwrap();
        assert_eq!((id, decode::<String>(&body).unwrap().as_str()), (42, "hello"));
    }
}
