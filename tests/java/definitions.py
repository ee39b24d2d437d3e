"""Compares the messages in src/protocol/messages with Kafka's own definitions, which the jar of its client carries.

    definitions.py JAR

For each version that Ottla speaks: which fields there are, their tags, types and defaults, where they may be null, and
which may be dropped from a version that lacks them. Where these differ, an answer is misread, or cannot be sent.
"""

import json
import re
import sys
import zipfile
from collections import namedtuple
from pathlib import Path

# `versions` and `nullable` are sets; `type` is a field's type without its list, `fields` those of a struct.
Field = namedtuple("Field", "versions nullable tag type is_list ignorable is_emptied default fields")
TYPES = {"i8": "int8", "i16": "int16", "i32": "int32", "i64": "int64", "u16": "uint16", "u32": "uint32",
         "f64": "float64", "bool": "bool", "Str": "string", "Uuid": "uuid", "Bytes": "bytes", "Records": "bytes"}
NUMBERS = {"int8", "int16", "int32", "int64", "uint16", "uint32", "float64", "bool"}
CONSTANTS = {"i32::MIN": -2**31, "i32::MAX": 2**31 - 1, "i64::MAX": 2**63 - 1}
# `match` is a word of Rust.
RENAMED = {"matchname": "match"}
# Two fields of requests that Ottla's own client leaves out for old brokers.
LEFT_OUT = {"MetadataRequest.allowautotopiccreation", "UpdateFeaturesRequest.featureupdates.allowdowngrade"}
# Fields of answers that others replace in some versions: without them the answer would say something else. That each
# version is answered nevertheless, `src/broker/tests/versions.rs` shows.
REPLACED = {
    "AddPartitionsToTxnResponse.resultsbytopicv3andbelow", "AddPartitionsToTxnResponse.resultsbytransaction",
    "FindCoordinatorResponse.coordinators", "FindCoordinatorResponse.errorcode", "FindCoordinatorResponse.host",
    "FindCoordinatorResponse.nodeid", "FindCoordinatorResponse.port", "LeaveGroupResponse.members",
    "OffsetFetchResponse.groups", "OffsetFetchResponse.topics",
}
# From this tag on they are Ottla's own.
OWN_TAGS = 10_000


def span(text: str, known: range) -> set:
    """The known versions among Kafka's `1-3`, `4`, `5+` and `none`, or Rust's `1..=3` and `5..`."""
    if text == "none":
        return set()
    first, has_end, last = re.fullmatch(r"(\d+)(?:(\.\.=|-)(\d+)|\+|\.\.)?", text).groups()
    last = int(last) if has_end else int(first) if text.isdigit() else known[-1]
    return {version for version in known if int(first) <= version <= last}


def number(text) -> int:
    text = str(text).replace("_", "")
    return {"true": 1, "false": 0, "": 0}.get(text.lower(), CONSTANTS.get(text)) if not re.fullmatch(
        r"-?(0x)?[0-9a-f]+", text) else int(text, 0)


class Ours:
    """The `message!` blocks of src/protocol/messages."""

    def __init__(self, file: Path):
        source = re.sub(r"//.*", "", file.read_text())
        self.requests = re.findall(
            r"pub request (\w+)\s*:\s*ApiKey::\w+,\s*\((\d+)\.\.=(\d+), flexible [\w:]+\)\s*=>\s*(\w+)", source)
        self.flexible = dict(re.findall(r"pub (?:request|message) (\w+)[^(]*\([^)]*flexible ([\w:]+)\)", source))
        self.structs = dict(re.findall(r"pub (?:request|message|struct) (\w+)[^{]*\{([^}]*)\}", source))
        # Some messages share structs.
        for other in re.findall(r"^use (?:super|crate::messages)::(\w+)::", source, re.M):
            self.structs = Ours(file.with_name(f"{other}.rs")).structs | self.structs
        for own in re.findall(r"^use crate::own::(\w+)::", source, re.M):
            self.structs = Ours(file.parent.with_name("own") / f"{own}.rs").structs | self.structs

    def fields(self, name: str, known: range) -> dict:
        found = {}
        for text in filter(None, map(str.strip, self.structs[name].split(";\n"))):
            field, kind, facts, default = re.fullmatch(
                r"(\w+):\s*(.+?)\s*\[([^]]*)\](?:\s*=\s*(.*?))?;?", text, re.S).groups()
            facts, _, flag = facts.partition(";")
            facts = dict(part.strip().partition(" ")[::2] for part in facts.split(","))
            versions = span(next(iter(facts)), known)
            kind, is_option = re.subn(r"^Option<(.*)>$", r"\1", kind)
            kind, is_list = re.subn(r"^Vec<(.*)>$", r"\1", kind)
            nullable = span(facts["nullable"], known) if "nullable" in facts else versions if is_option else set()
            field = field.replace("_", "")
            found[RENAMED.get(field, field)] = Field(
                versions, nullable & versions, int(facts.get("tag", "-1").replace("_", "")), TYPES.get(kind), bool(is_list),
                flag.strip() == "ignorable", flag.strip() == "emptied", default, None if kind in TYPES else self.fields(kind, known))
        return found


def kafkas(message: dict, fields: list, known: range) -> dict:
    structs = {struct["name"]: struct["fields"] for struct in message.get("commonStructs", [])}
    found = {}
    for field in fields:
        versions = span(field["versions"], known)
        kind = field["type"].removeprefix("[]")
        inner = field.get("fields") or structs.get(kind)
        found[field["name"].lower()] = Field(
            versions, span(field.get("nullableVersions", "none"), known) & versions, field.get("tag", -1),
            None if inner else "bytes" if kind == "records" else kind, field["type"].startswith("[]"),
            field.get("ignorable", False), False, field.get("default"), inner and kafkas(message, inner, known))
    return found


def differences(path: str, ours: dict, theirs: dict, known: set):
    """What differs in a message or struct that is there in the known versions."""
    is_answer = path.split(".")[0].endswith("Response")
    for name in sorted(ours.keys() | theirs.keys()):
        our, their, place = ours.get(name), theirs.get(name), f"{path}.{name}"
        if our is None or their is None:
            if (our or their).versions & known and (their or our.tag < OWN_TAGS):
                yield f"{place} is {'there' if our else 'missing'}"
            continue
        # A struct that messages share may name versions in which this one does not have it.
        our, their = (it._replace(versions=it.versions & known, nullable=it.nullable & known) for it in (our, their))
        for fact in ("versions", "tag", "type", "is_list", "nullable"):
            if getattr(our, fact) != getattr(their, fact):
                yield f"{place}: {fact} {getattr(our, fact)}, in Kafka {getattr(their, fact)}"
        if our.type in NUMBERS and not our.is_list and number(our.default or 0) != number(their.default or 0):
            yield f"{place}: default {our.default}, in Kafka {their.default}"
        missing, without_null = known - our.versions, our.versions - our.nullable if our.nullable else set()
        if missing and their.ignorable and not our.ignorable:
            yield f"{place} is ignorable in Kafka"
        elif missing and is_answer and not our.ignorable and place not in REPLACED:
            yield f"{place}: an answer with it cannot be sent in versions {missing}; make it ignorable"
        elif missing and not is_answer and our.ignorable and not their.ignorable and place not in LEFT_OUT:
            yield f"{place} is not ignorable in Kafka"
        if is_answer and without_null and not our.is_emptied:
            yield f"{place}: an answer without it cannot be sent in versions {without_null}; make it emptied"
        if our.fields and their.fields:
            yield from differences(place, our.fields, their.fields, our.versions & known)


def main() -> None:
    compared, failed = 0, 0
    with zipfile.ZipFile(sys.argv[1]) as jar:
        for path in sorted(Path("src/protocol/messages").glob("*.rs")):
            ours = Ours(path)
            for request, first, last, response in ours.requests:
                known = range(int(first), int(last) + 1)
                for name in (request, response):
                    text = jar.read(f"common/message/{name}.json").decode()
                    message = json.loads(re.sub(r"^\s*//.*$", "", text, flags=re.M))
                    theirs = kafkas(message, message["fields"], known)
                    found = list(differences(name, ours.fields(name, known), theirs, set(known)))
                    flexible = ours.flexible[name] + "+" if ours.flexible[name].isdigit() else "none"
                    if span(flexible, known) != span(message["flexibleVersions"], known):
                        found.append(f"{name}: flexible {flexible}, in Kafka {message['flexibleVersions']}")
                    print(*found, sep="\n", end="\n" if found else "")
                    failed += len(found)
                    compared += 1
    assert compared > 100, f"only {compared} messages were found"
    sys.exit(f"{failed} differences" if failed else None)


main()
