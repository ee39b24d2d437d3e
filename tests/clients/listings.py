"""Each command that lists or describes, and a part of its JSON for a `Populated` node."""

import json
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor

from populated import Populated

ORDERS = {"topic": "orders", "partition": 0}
MEMBER = {"client_id": "{client}", "assignment": [ORDERS]}
STATIC_MEMBER = MEMBER | {"instance_id": "{instance}"}
APIS = [{"apis": [{"key": 0, "name": "Produce"}]}]
QUORUM = {"leader_id": 1, "voters": [{"id": 1}]}
LETTER = {
    "dead_letter": "0:0",
    "source": ORDERS | {"group": "{share}", "offset": 0},
    "record": {"key": {"text": "{key}"}, "value": {"text": "{value}"}, "headers": [["{header}", {"text": "{header-value}"}]]},
}
LISTINGS: dict[str, object] = {
    "acls --list": [{"principal": "User:{user}", "resource_type": "GROUP", "name": "{classic}", "permission": "ALLOW"}],
    "acls --explain --principal User:{user} --group {classic} --operation Read": [{"allowed": True}],
    "audit": [{"actor": {"app_name": "ottla-topics"}, "api": {"operation": "CreateTopics"}}],
    "balance": {"copied_bytes": 0},
    "broker-api-versions": APIS,
    "brokers --list": [{"id": 1, "live": True}],
    "brokers --balance": {"copied_bytes": 0},
    "cluster api-versions": APIS,
    "cluster cluster-id": {"cluster_id": str},
    "cluster list-endpoints": [{"id": 1, "fenced": False}],
    "configs --describe --topic orders": [{"entity_name": "orders", "configs": [{"name": "retention.ms", "value": "-1"}]}],
    "configs --describe --broker 1 --all": [{"configs": [{"name": "delegation.token.secret.key", "sensitive": True, "value": None}]}],
    "configs --describe --entity-type groups": [{"entity_name": "{share}", "configs": [{"value": "earliest"}]}],
    "configs --describe --entity-type client-metrics": [{"entity_name": "{metrics}", "configs": [{"value": "{config-value}"}]}],
    "configs --describe --entity-type users": [{"entity": {"user": "{user}"}, "scram_credentials": [{"iterations": 4096}]}],
    "configs --describe --entity-type users --entity-type clients": [{"entity": {"user": "{user}", "client-id": "{client}"}, "quotas": {"producer_byte_rate": 1e6}}],
    "consumer-groups --list": [{"group": "{classic}", "type": "classic"}, {"group": "{consumer}", "type": "consumer"}],
    "consumer-groups --list --state --type": [{"group": "{classic}", "state": "Stable"}, {"group": "{mirrored}", "state": "Empty"}],
    "consumer-groups --describe --all-groups --lag-seconds": [{"group": "{classic}", "offsets": [ORDERS | {"current_offset": 1, "lag": 4, "lag_seconds": float}]}],
    "consumer-groups --describe --all-groups --members --verbose": [{"group": it, "members": [STATIC_MEMBER]} for it in ("{classic}", "{consumer}")],
    "consumer-groups --describe --group {consumer} --state": [{"group": "{consumer}", "state": "Stable", "coordinator": {"id": 1}}],
    "consumer-groups --describe --group {classic} --history --verbose": [{"group": "{classic}", "members": 1, "moved": [ORDERS]}],
    "delegation-tokens --describe {root}": [{"owner": "User:{user}", "renewers": ["User:{user}"]}],
    "dlq list --group {share}": [LETTER],
    "dlq show --group {share} --dead-letter 0:0": LETTER,
    "features describe": [{"feature": "group.version", "level": 1}],
    "get-offsets --topic orders": [ORDERS | {"offset": 5}],
    "groups --list": [{"group": f"{{{kind}}}", "type": kind} for kind in ("classic", "consumer", "share", "streams")],
    "health --security": [{"broker": 1, "problem": str}],
    "log-dirs --describe": {"brokers": [{"logDirs": [{"partitions": [{"partition": "orders-0"}]}]}]},
    "metadata-quorum describe --status": QUORUM,
    "metadata-quorum describe --replication": QUORUM,
    "mirror status": {"sources": [{"groups": [{"group_id": "{mirrored}"}]}], "topics": [{"name": "mirrored", "writable": False}]},
    "reassign-partitions --list": [],
    "remote --describe --topic orders": {"partitions": [ORDERS | {"log_end_offset": 5}]},
    "remote --describe --topic orders --objects": [],
    "schemas list": [{"subject": "{subject}", "version": 2, "type": "AVRO"}],
    "schemas show --subject {subject} --version 1": {"subject": "{subject}", "version": 1, "schema": str},
    "share-groups --list": [{"group": "{share}", "state": "Stable"}],
    "share-groups --describe --all-groups": [{"group": "{share}", "offsets": [ORDERS]}],
    "share-groups --describe --group {share} --members": [{"members": [MEMBER]}],
    "share-groups --describe --group {share} --state": [{"group": "{share}", "state": "Stable"}],
    "share-groups --describe --group {share} --queue --verbose": [{"dead_letters": {"records": 1}, "partitions": [ORDERS | {"delayed": 1}]}],
    "share-groups --describe --group {share} --delayed --topic orders": [{"next": [ORDERS | {"offset": 1}]}],
    "storage info {config}": {"node_id": 1, "problems": []},
    "streams-groups --list": [{"group": "{streams}", "type": "streams"}],
    "streams-groups --describe --all-groups": [{"group": "{streams}", "offsets": [ORDERS | {"current_offset": 1}]}],
    "streams-groups --describe --group {streams} --members --verbose": [{"members": [{"member_id": "{member}", "process_id": "{member}"}]}],
    "streams-groups --describe --group {streams} --state": [{"group": "{streams}", "topology_epoch": 0}],
    "streams-groups --describe --group {streams} --topology": [{"group": "{streams}"}],
    "streams-groups --describe --group {streams} --history": [{"group": "{streams}", "members": 1}],
    "timeline": [{"id": int, "text": str}],
    "topics --list": [{"topic": "orders"}, {"topic": "mirrored"}],
    "topics --describe": [{"topic": "orders", "configs": {"retention.ms": "-1"}, "partitions": [{"leader": 1, "isr": [1]}]}],
    "transactions list": [{"transactional_id": "{transaction}", "transaction_state": "Ongoing"}],
    "transactions describe --transactional-id {transaction}": [{"transactional_id": "{transaction}", "topic_partitions": ["orders-0"]}],
    "transactions describe-producers --topic orders --partition 0": [{"current_transaction_start_offset": 4}],
    "transactions find-hanging --broker-id 1": [],
    "transactions timeline --transactional-id {transaction}": [{"transactional_id": "{transaction}"}],
    "transactions waiting": [ORDERS | {"first_offset": 4, "transactional_id": "{transaction}"}],
}
# They can follow what happens, so each event is a line.
JSON_LINES = {"audit", "timeline"}
STATUS = {
    # The node has listeners without TLS.
    "health --security": 1,
    # This member has sent no description of its topology.
    "streams-groups --describe --group {streams} --topology": 1,
}


def has(found: object, part: object, named: Callable[[str], str]) -> bool:
    """Objects may have more fields, and lists more items unless `part` is empty. A type stands for any of its values."""
    match part:
        case dict():
            return isinstance(found, dict) and all(key in found and has(found[key], it, named) for key, it in part.items())
        case [_, *_]:
            return isinstance(found, list) and all(any(has(item, it, named) for item in found) for it in part)
        case type():
            return isinstance(found, part)
        case str():
            return found == named(part)
    return found == part and type(found) is type(part)


def check_json(node: Populated, command: str) -> str:
    """Gives all that the command has printed."""
    done = node.attempt(*node.words(command), "--json")
    assert done.returncode == STATUS.get(command, 0), done
    found = [json.loads(line) for line in done.stdout.splitlines()] if command in JSON_LINES else json.loads(done.stdout)
    assert has(found, LISTINGS[command], node.named), f"{LISTINGS[command]} is not in {found}"
    return done.stdout + done.stderr


def check_each(commands: Iterable[str], check: Callable[[str], object], at_once: int = 4) -> None:
    """Names all commands that fail."""
    with ThreadPoolExecutor(at_once) as pool:
        outcomes = {command: pool.submit(check, command) for command in commands}
    failures = [f"{command}: {str(it.exception())[:1500]}" for command, it in outcomes.items() if it.exception()]
    assert not failures, "\n".join(["", *failures])
