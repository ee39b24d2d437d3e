//! An HTTP server on the loopback address that gives prepared responses, and keeps the heads of the requests.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

use crate::threads::OwnedTask;
use ottla_net::BoxStream;

pub struct Scripted {
    pub endpoint: String,
    script: Arc<Mutex<Script>>,
    _accepting: OwnedTask<()>,
}

#[derive(Default)]
struct Script {
    responses: VecDeque<String>,
    requests: Vec<String>,
    connections: usize,
}

impl Scripted {
    pub async fn start(tls: Option<TlsAcceptor>) -> Scripted {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let endpoint = format!("{scheme}://{}", listener.local_addr().unwrap());
        let script = Arc::new(Mutex::new(Script::default()));
        let shared = Arc::clone(&script);
        let accepting = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                shared.lock().connections += 1;
                let stream: BoxStream = match &tls {
                    None => Box::new(stream),
                    Some(tls) => match tls.accept(stream).await {
                        Ok(stream) => Box::new(stream),
                        Err(_) => continue,
                    },
                };
                tokio::spawn(serve(stream, Arc::clone(&shared)));
            }
        });
        Scripted { endpoint, script, _accepting: OwnedTask(accepting) }
    }

    /// Adds a response. Each of `headers` ends with CR LF.
    pub fn respond(&self, status: u16, headers: &str, body: &str) {
        let length = body.len();
        self.send(&format!(
            "HTTP/1.1 {status} X\r\n{headers}content-length: {length}\r\n\r\n{body}"
        ));
    }

    /// Adds any text. If it ends with `|`, the connection is closed there.
    pub fn send(&self, text: &str) {
        self.script.lock().responses.push_back(text.to_owned());
    }

    pub fn requests(&self) -> Vec<String> {
        self.script.lock().requests.clone()
    }

    pub fn connections(&self) -> usize {
        self.script.lock().connections
    }
}

async fn serve(stream: BoxStream, script: Arc<Mutex<Script>>) -> Option<()> {
    let mut stream = BufReader::new(stream);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            stream.read_line(&mut head).await.ok().filter(|read| *read > 0)?;
        }
        let length = head.lines().find_map(|it| it.strip_prefix("content-length: ")?.parse().ok());
        stream.read_exact(&mut vec![0; length.unwrap_or(0)]).await.ok()?;
        script.lock().requests.push(head);
        let response = script.lock().responses.pop_front()?;
        stream.write_all(response.trim_end_matches('|').as_bytes()).await.ok()?;
        stream.flush().await.ok()?;
        if response.ends_with('|') {
            return None;
        }
    }
}
