//! A broker of the source: its connections, and the versions that it speaks.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ottla_net::transport::BoxStream;
use ottla_net::{HostPort, Network};
use ottla_protocol::header::{
    RequestHeader, decode_request_header, encode_response_header, encode_unsupported_api_versions,
};
use ottla_protocol::messages::api_versions::{ApiVersion, ApiVersionsRequest, ApiVersionsResponse};
use ottla_protocol::messages::fetch::{FetchRequest, FetchResponse};
use ottla_protocol::{ApiKey, Message, Part, Reader, Request, Writer};
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, timeout_at};

use super::responses::Responder;
use super::{Source, port};
use crate::mirror::plan::Release;
use crate::world::network::SimNetwork;

/// The newest version of each API, by release. -1: the release lacks it.
const VERSIONS: [(ApiKey, [i16; 3]); 10] = [
    (ApiKey::ApiVersions, [2, 3, 4]),
    (ApiKey::Metadata, [6, 9, 13]),
    (ApiKey::Fetch, [8, 12, 18]),
    (ApiKey::ListOffsets, [3, 5, 10]),
    (ApiKey::FindCoordinator, [2, 3, 6]),
    (ApiKey::ListGroups, [2, 4, 5]),
    (ApiKey::DescribeGroups, [2, 5, 6]),
    (ApiKey::OffsetFetch, [4, 7, 9]),
    (ApiKey::DescribeConfigs, [2, 3, 4]),
    (ApiKey::DescribeCluster, [-1, -1, 2]),
];

/// Accepts connections for ever.
pub async fn run(source: Arc<Mutex<Source>>, broker: i32, network: SimNetwork) -> turmoil::Result {
    let listener = network.bind(&HostPort::new("", port(broker))).await?;
    loop {
        let (stream, _) = listener.accept().await?;
        let Some(process) = source.lock().process(broker) else { continue };
        tokio::spawn(Connection { source: Arc::clone(&source), broker, process }.serve(stream));
    }
}

struct Connection {
    source: Arc<Mutex<Source>>,
    broker: i32,
    /// The connection ends with this process of the broker.
    process: u64,
}

impl Connection {
    /// Answers one request after the other. Returns none once the connection has ended.
    async fn serve(self, mut stream: BoxStream) -> Option<()> {
        loop {
            let mut frame = vec![0; usize::try_from(stream.read_u32().await.ok()?).ok()?];
            stream.read_exact(&mut frame).await.ok()?;
            let response = self.respond(Reader::new(frame.into())).await?;
            let length = u32::try_from(response.len()).ok()?.to_be_bytes();
            stream.write_all(&[&length[..], &response[..]].concat()).await.ok()?;
        }
    }

    async fn respond(&self, mut reader: Reader) -> Option<Bytes> {
        let header = decode_request_header(&mut reader).unwrap();
        let (release, version) = (self.source.lock().plan.release, header.api_version);
        let api = ApiKey::from_i16(header.api_key)?;
        let served = api_versions(release);
        let is_it = |row: &ApiVersion| row.api_key == header.api_key && version <= row.max_version;
        if !served.api_keys.iter().any(is_it) {
            let refusal = encode_unsupported_api_versions(header.correlation_id, served).unwrap();
            return (api == ApiKey::ApiVersions).then(|| Part::join(&refusal));
        }
        if api == ApiKey::Fetch {
            let request = FetchRequest::decode(&mut reader, version).unwrap();
            return Some(encoded::<FetchRequest>(&header, &self.fetch(&request, version).await?));
        }
        let request = (&header, reader);
        self.with(version, |it| match api {
            ApiKey::ApiVersions => answer(request, |_: &ApiVersionsRequest| served),
            ApiKey::Metadata => answer(request, |request| it.metadata(request)),
            ApiKey::ListOffsets => answer(request, |request| it.list_offsets(request)),
            ApiKey::FindCoordinator => answer(request, |request| it.find_coordinator(request)),
            ApiKey::ListGroups => answer(request, |request| it.list_groups(request)),
            ApiKey::DescribeGroups => answer(request, |request| it.describe_groups(request)),
            ApiKey::OffsetFetch => answer(request, |request| it.offset_fetch(request)),
            ApiKey::DescribeConfigs => answer(request, |request| it.describe_configs(request)),
            ApiKey::DescribeCluster => answer(request, |request| it.describe_cluster(request)),
            other => panic!("the source offers {other:?}, and has no response"),
        })
    }

    /// Waits for records or an error, as long as the request allows.
    async fn fetch(&self, request: &FetchRequest, version: i16) -> Option<FetchResponse> {
        let wait_ms = if request.min_bytes > 0 { request.max_wait_ms.unsigned_abs() } else { 0 };
        let deadline = Instant::now() + Duration::from_millis(wait_ms.into());
        let changed = Arc::clone(&self.source.lock().changed);
        loop {
            let response = self.with(version, |it| it.fetch(request))?;
            let has_news =
                response.responses.iter().flat_map(|topic| &topic.partitions).any(|it| {
                    it.error_code != 0 || it.records.as_ref().is_some_and(|it| !it.is_empty())
                });
            if has_news || Instant::now() >= deadline {
                return Some(response);
            }
            _ = timeout_at(deadline, changed.notified()).await;
        }
    }

    /// Makes a response, unless the process has died.
    fn with<T>(&self, version: i16, respond: impl FnOnce(&Responder<'_>) -> T) -> Option<T> {
        let source = self.source.lock();
        let is_alive = source.process(self.broker) == Some(self.process);
        is_alive.then(|| respond(&Responder { source: &source, broker: self.broker, version }))
    }
}

fn api_versions(release: Release) -> ApiVersionsResponse {
    let rows = VERSIONS.iter().map(|(api, newest)| ApiVersion {
        api_key: api.code(),
        min_version: 0,
        max_version: newest[release as usize],
    });
    let api_keys = rows.filter(|row| row.max_version >= 0).collect();
    ApiVersionsResponse { api_keys, ..Default::default() }
}

fn answer<R: Request>(
    (header, mut reader): (&RequestHeader, Reader),
    respond: impl FnOnce(&R) -> R::Response,
) -> Bytes {
    encoded::<R>(header, &respond(&R::decode(&mut reader, header.api_version).unwrap()))
}

fn encoded<R: Request>(header: &RequestHeader, response: &R::Response) -> Bytes {
    let mut writer = Writer::new();
    encode_response_header(R::API, header.api_version, header.correlation_id, &mut writer);
    response.encode(&mut writer, header.api_version).unwrap();
    writer.into_bytes()
}
