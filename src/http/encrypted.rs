//! A connection that speaks TLS. Its handshake is part of the first read or write, so that a slow client
//! does not keep others from being accepted.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, ready};

use futures::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use ottla_net::secure::ServerTls;
use ottla_net::secure::entrance::refused_certificate;
use ottla_net::transport::BoxStream;

pub(super) enum Encrypted {
    Beginning(BoxFuture<'static, io::Result<BoxStream>>),
    Open(BoxStream),
    Failed,
}

impl Encrypted {
    /// Puts the user into `user` whose certificate the client shows, if it does. Tells `refused` why a certificate is not taken.
    pub(super) fn begin(
        tls: Arc<ServerTls>,
        stream: BoxStream,
        user: Arc<OnceLock<String>>,
        refused: impl Fn(&str) + Send + Sync + 'static,
    ) -> Encrypted {
        let handshake = async move {
            let guest = tls.accept(stream).await.inspect_err(|error| {
                refused_certificate(error).inspect(|why| refused(why));
            })?;
            if let Some(subject) = guest.subject {
                let name = tls.mapping_rules().name(&subject).map_err(|error| {
                    refused(&format!("no user can be made of its certificate: {error}"));
                    io::Error::other(error.to_string())
                })?;
                user.get_or_init(|| name);
            }
            Ok(guest.stream)
        };
        Encrypted::Beginning(Box::pin(handshake))
    }

    fn open(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Pin<&mut BoxStream>>> {
        if let Encrypted::Beginning(handshake) = self {
            match ready!(handshake.as_mut().poll(context)) {
                Ok(stream) => *self = Encrypted::Open(stream),
                Err(error) => {
                    *self = Encrypted::Failed;
                    return Poll::Ready(Err(error));
                }
            }
        }
        match self {
            Encrypted::Open(stream) => Poll::Ready(Ok(Pin::new(stream))),
            Encrypted::Beginning(_) | Encrypted::Failed => {
                Poll::Ready(Err(io::ErrorKind::NotConnected.into()))
            }
        }
    }
}

impl AsyncRead for Encrypted {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.open(context))?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Encrypted {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        ready!(self.open(context))?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.open(context))?.poll_write_vectored(context, parts)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.open(context))?.poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut *self {
            Encrypted::Open(stream) => Pin::new(stream).poll_shutdown(context),
            Encrypted::Beginning(_) | Encrypted::Failed => Poll::Ready(Ok(())),
        }
    }
}
