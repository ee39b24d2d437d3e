"""An export that is imported again gives the same records, also after an editor has saved it."""

import sys
from pathlib import Path

from expected import BASE_TIME_MS, new_name
from named_tests import run_tests, tests_of
from tools import Tools

tools = Tools.of_run()
PARTITIONS = 2
FORMATS = [{"format": "jsonl"}, {"format": "csv"}, {"format": "csv", "separator": "semicolon"}, {"format": "csv", "separator": "tab"}]
TEXTS = ["", " ", "Müller 🍵", 'a,b;"c"\td', "two\nlines", "two\r\n\r\nlines\r", "=1+1", "'quoted", "007", "null", "\ufeffmark", "\x1b[31m\0", "\u2028\x85"]
# The last is longer than a page shows.
DATA = [None, bytes(range(256)), *(text.encode() for text in TEXTS), b"long " * 20_000]
# Timestamps go back and forth: only offsets tell the order.
RECORDS = [
    {
        "partition": number % PARTITIONS,
        "key": DATA[number - 3],
        "value": value,
        "headers": [("twice", b"1"), ("ü,\n", DATA[number - 5]), ("twice", None)] if number % 3 else None,
        "timestamp": BASE_TIME_MS + number * 7 % 5,
    }
    for number, value in enumerate(DATA)
]
source = tools.create(new_name("exported"), partitions=PARTITIONS)
tools.send(source, *RECORDS)


def export(**query: object) -> bytes:
    return tools.http(f"api/v1/topics/{source}/export", **query)


def sizes(topic: str) -> list[int]:
    return [int(line.rsplit(":", 1)[1]) for line in tools.run("get-offsets", "--topic", topic).splitlines()]


def imported(folder: Path, content: bytes, *options: str) -> str:
    """A new topic."""
    topic, file = tools.create(new_name("imported"), partitions=PARTITIONS), folder / "export"
    file.write_bytes(content)
    tools.run("import", "--topic", topic, file, *options)
    return topic


def expect_records(topic: str, what: object, records: list[dict] = RECORDS) -> None:
    expected = [[it for it in records if it["partition"] == partition] for partition in range(PARTITIONS)]
    assert sizes(topic) == [len(it) for it in expected], (what, sizes(topic))
    for partition, wanted in enumerate(expected):
        for it, record in zip(tools.read(topic, len(wanted), partition), wanted, strict=True):
            found = {"partition": partition, "key": it.key(), "value": it.value(), "headers": it.headers(), "timestamp": it.timestamp()[1]}
            assert found == record, f"{what}: {str(found)[:500]} is not {str(record)[:500]}"


def test_every_format_keeps_records_and_their_order(folder: Path) -> None:
    # By default an export begins with the newest.
    for query in [*FORMATS, *(it | {"from": "start"} for it in FORMATS[:2])]:
        expect_records(imported(folder, export(**query)), query)


def test_api_imports_too(_: Path) -> None:
    for query in FORMATS[:2]:
        topic = tools.create(new_name("posted"), partitions=PARTITIONS)
        tools.http(f"api/v1/topics/{topic}/import", export(**query))
        expect_records(topic, query)


def test_files_as_people_save_them(folder: Path) -> None:
    bom, lines, table = "\ufeff".encode(), export(format="jsonl"), export(format="csv")
    heading, rows = table.removeprefix(bom).split(b"\r\n", 1)
    for what, content in {
        "CRLF and a BOM": bom + lines.replace(b"\n", b"\r\n"),
        "blank lines": b"\n" + lines.replace(b"\n", b"\n \n\n"),
        "no last line end": lines.rstrip(),
        "UTF-16, as PowerShell writes it": lines.decode().encode("utf-16"),
        "a table without a BOM, with blank lines": b"\r\n" + heading + b"\n\n" + rows + b"\r\n,,,,,,,,,,\r\n",
    }.items():
        expect_records(imported(folder, content), what)


def test_damaged_file_writes_nothing(folder: Path) -> None:
    topic, file = imported(folder, export(format="jsonl"), "--dry-run"), folder / "damaged"
    for last in [b'{"value": {"text": "cut', b'{"value": {"base64": "!"}}', b'{"item": "tea"}', b'{"partition": 9, "value": null}']:
        file.write_bytes(export(format="jsonl") + b"\n" + last)
        refusal = tools.refusal("import", "--topic", topic, file)
        assert f"line {len(RECORDS) + 2}" in refusal, refusal
    assert sizes(topic) == [0] * PARTITIONS


def test_new_timestamps(folder: Path) -> None:
    topic = imported(folder, export(format="jsonl"), "--new-timestamps")
    assert tools.read(topic, 1)[0].timestamp()[1] > max(it["timestamp"] for it in RECORDS)


run_tests(tests_of(sys.modules[__name__]), sys.argv[1:])
