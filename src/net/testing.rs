//! An HTTP server with prepared responses, for tests.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

use std::time::Duration;

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::task::JoinHandle;

use crate::transport::{HostPort, Network, TcpNetwork};

/// Returns the address of a server that gives these responses, one to each connection. Its task
/// returns the requests.
pub async fn responding(responses: Vec<String>) -> (String, JoinHandle<Vec<String>>) {
    let listener = TcpNetwork.bind(&HostPort::new("127.0.0.1", 0)).await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let serving = async move {
        let mut requests = Vec::new();
        for response in responses {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                assert_ne!(stream.read_line(&mut head).await.unwrap(), 0, "{head}");
            }
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
            let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
            stream.read_exact(&mut body).await.unwrap();
            requests.push(head + &String::from_utf8(body).unwrap());
            // A client may leave amid a response that it does not take.
            let _ = stream.write_all(response.as_bytes()).await;
        }
        requests
    };
    // Tests move the clock on by some minutes.
    let limited = tokio::time::timeout(Duration::from_secs(400), serving);
    (url, tokio::spawn(async { limited.await.expect("waited for requests") }))
}
