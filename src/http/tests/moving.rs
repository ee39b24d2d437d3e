//! The routes that move partitions, on a cluster of one broker: what it can do, and what it must refuse. How
//! partitions move between brokers is tested in a browser (`tests/console`).

use serde_json::{Value, json};

use super::{Served, talk};

fn moves(partition: i32, from: &[i32], to: &[i32]) -> Value {
    json!({"moves": [{"topic": "t", "partition": partition, "from": from, "to": to}]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impossible_reassignments_are_refused_with_the_reason() {
    let served = Served::start().await;
    let nothing = || Value::Null;
    let begin = "POST /api/v1/reassignments";
    talk(
        &served,
        &[
            ("GET /api/v1/plans/without-broker/1", nothing(), 200, "\"moves\":[]"),
            ("POST /api/v1/topics", json!({"name": "t", "partitions": 2}), 201, "t"),
            ("GET /api/v1/brokers", nothing(), 200, "\"preferred\":2,\"size_bytes\":0"),
            ("GET /api/v1/brokers", nothing(), 200, "\"is_controller\":true"),
            ("GET /api/v1/plans/balance", nothing(), 200, "{\"moves\":[],\"copied_bytes\":0"),
            ("GET /api/v1/plans/without-broker/1", nothing(), 400, "start another"),
            ("GET /api/v1/plans/without-broker/1?successor=1", nothing(), 400, "its own place"),
            ("GET /api/v1/plans/without-broker/7", nothing(), 404, "broker 7 is not registered"),
            ("GET /api/v1/plans/topics/t?replicas=1", nothing(), 200, "{\"moves\":[]"),
            ("GET /api/v1/plans/topics/t?replicas=3", nothing(), 400, "3 replicas need 3 brokers"),
            ("GET /api/v1/plans/topics/t?replicas=0", nothing(), 400, "at least one replica"),
            ("GET /api/v1/plans/topics/u?replicas=1", nothing(), 404, "'u' does not exist"),
            ("GET /api/v1/reassignments", nothing(), 200, "{\"partitions\":0"),
            (begin, json!({"moves": []}), 400, "the plan moves nothing"),
            (begin, moves(0, &[2], &[1]), 409, "t-0 has got other replicas since"),
            (begin, moves(0, &[1], &[1, 2]), 409, "broker 2 has gone out of service since"),
            (begin, moves(7, &[1], &[1]), 409, "t-7 was deleted since"),
            (begin, moves(0, &[1], &[]), 202, "{\"changed\":0,\"refused\":[{\"topic\":\"t\""),
            ("DELETE /api/v1/reassignments", nothing(), 409, "NO_REASSIGNMENT_IN_PROGRESS"),
            ("PATCH /api/v1/reassignments", json!({"throttle": 9}), 409, "NO_REASSIGNMENT"),
            ("PATCH /api/v1/reassignments", json!({"throttle": 0}), 400, "at least 1 byte"),
            ("PATCH /api/v1/reassignments", json!({"throttle": null}), 204, ""),
            ("DELETE /api/v1/brokers/1", nothing(), 409, "switch it off first"),
            ("DELETE /api/v1/brokers/7", nothing(), 404, "there is no broker 7"),
            ("PATCH /api/v1/brokers/configs", json!({"set": {"ottla.balance": "off"}}), 200, ""),
            ("GET /api/v1/plans/balance", nothing(), 403, "ottla.balance is off"),
        ],
    )
    .await;
    served.stop().await;
}
