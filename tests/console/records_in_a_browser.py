"""Records as people read them: shown, written and searched with their schemas, marked if their transactions are not
committed, exported and imported. Also lag without commits, and commands to copy. PICTURES names a folder for pictures."""

import json
import os
import pathlib
import subprocess
import tempfile
import time
import urllib.parse
import urllib.request
from base64 import b64decode
from datetime import datetime

import launcher
from confluent_kafka import Consumer, Producer, TopicPartition
from waiting import PATIENCE_S, until

FOLDER = pathlib.Path(tempfile.mkdtemp(dir=os.environ["WORK"]))
[NODE] = launcher.cluster(FOLDER, 1)
os.environ["CONSOLE"] = NODE.url
from browser import CONSOLE, ask, browser  # It reads the address.
from playwright.sync_api import expect

HOUR_MS = 3_600_000
NOW_MS = int(time.time()) * 1000
FIELDS = [
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
    {"name": "note", "type": ["null", "string"], "default": None},
]
PAYMENT = {"amount": "19.99", "day": "2027-01-31", "note": "rent"}
# In Avro: 1999 in two bytes, day 20849, and the union's second type.
PAYMENT_BYTES = b"\x04\x07\xcf" + b"\xe2\xc5\x02" + b"\x02\x08rent"
# The topic "drinks", oldest first: partition, age in hours, key, value and a header's value.
DRINKS = [
    (0, 72, "a", "tea", None),
    (1, 30, "b", "tea", None),
    (0, 5, "c-tea", "milk", None),
    (1, 3, "d", "milk", "tea"),
    (0, 0.5, "e", "tea", None),
    (1, 0.25, "f", "milk", None),
]


def ottla(line: str) -> None:
    launcher.ottla(*line.split(), "--bootstrap-server", NODE.address)


def create(topic: str, partitions: int = 1, configs: dict | None = None) -> None:
    ask("topics", {"name": topic, "partitions": partitions, "replication_factor": 1, "configs": configs or {}})


def write(topic: str, *records: dict, producer: Producer | None = None) -> None:
    if producer is None:
        producer = Producer({"bootstrap.servers": NODE.address})
    for record in records:
        producer.produce(topic, **record)
    assert producer.flush(PATIENCE_S) == 0


def schema(fields: list[dict]) -> str:
    return json.dumps({"type": "record", "name": "Payment", "fields": fields})


def register(topic: str) -> bytes:
    """Returns what the topic's values begin with."""
    request = urllib.request.Request(
        f"{CONSOLE}/subjects/{topic}-value/versions", json.dumps({"schema": schema(FIELDS)}).encode(),
        {"Content-Type": "application/vnd.schemaregistry.v1+json"})
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return b"\0" + json.load(answer)["id"].to_bytes(4, "big")


def stored(topic: str, offset: int) -> bytes:
    [message] = until(f"offset {offset} of {topic}", lambda: ask(f"topics/{topic}/messages?partition=0&offset={offset}&limit=1")["messages"])
    value = message["value"]
    return b64decode(value["base64"]) if "base64" in value else value["text"].encode()


def picture(one, name: str) -> None:
    for width in [400, 1280]:
        one.page.set_viewport_size({"width": width, "height": 800})
        assert one.page.evaluate("document.documentElement.scrollWidth - innerWidth") <= 0, f"{name} is too wide"
        if folder := os.environ.get("PICTURES"):
            one.page.screenshot(path=f"{folder}/records-{name}-{width}.png")


def rows(one, table: str = "Messages"):
    return one.page.get_by_role("table", name=table).locator("tbody tr")


def press(one, name: str, within: str = "main") -> None:
    one.page.locator(within).get_by_role("button", name=name, exact=True).click()


def control(one, label: str, within: str = "main"):
    return one.page.locator(within).get_by_label(label, exact=True)


def search(one, text: str, path: str = "") -> None:
    one.page.get_by_role("searchbox").fill(text)
    control(one, "JSON path").fill(path)
    press(one, "Search")


def lists_keys(one, keys: str) -> None:
    expect(rows(one).locator("td:nth-child(4)")).to_have_text(keys.split())


def sees_refusal(one, selector: str, text: str) -> None:
    one.sees(f"{selector} .notice.error", text)
    # The browser notes every refusal.
    one.troubles = [trouble for trouble in one.troubles if "status of 4" not in trouble]


def export(one, scope: str = "all", form: str = "jsonl") -> pathlib.Path:
    press(one, "Export…")
    one.page.locator("dialog select").nth(0).select_option(scope)
    one.page.locator("dialog select").nth(1).select_option(form)
    with one.page.expect_download() as download:
        press(one, "Download", "dialog")
    return download.value.path()


def lists_and_exports(one, keys: str, scope: str = "all") -> None:
    lists_keys(one, keys)
    exported = [json.loads(line)["key"]["text"] for line in export(one, scope).read_text().splitlines()]
    expected = keys.split()
    if scope == "all":
        # All that a search finds is in order only within each partition.
        partitions = {key: partition for partition, _, key, _, _ in DRINKS}
        exported, expected = (sorted(some, key=partitions.get) for some in (exported, expected))
    assert exported == expected, f"{one.page.url} lists {keys}, but exports {exported}"


def avro_is_written_and_shown_as_people_type_it(one) -> None:
    create("payments")
    framing = register("payments")
    one.open("topics/payments")
    press(one, "Write a message")
    value = control(one, "Value", "dialog")
    for name, wrong in [("amount", "19.999"), ("day", "2027-02-30")]:
        value.fill(json.dumps(PAYMENT | {name: wrong}))
        press(one, "Send", "dialog")
        sees_refusal(one, "dialog", name)
    picture(one, "refused")
    value.fill(json.dumps(PAYMENT))
    press(one, "Send", "dialog")
    one.sees(".done", "at offset 0")
    assert stored("payments", 0) == framing + PAYMENT_BYTES
    press(one, "Close", "dialog")
    rows(one).filter(has_text="19.99").click()
    one.sees(".detail pre", '"day": "2027-01-31"')
    assert json.loads(control(one, "Value", ".detail").inner_text()) == PAYMENT
    picture(one, "avro")


def avro_is_sent_again_unchanged_and_edited(one) -> None:
    original = stored("payments", 0)
    one.open("topics/payments?at=0:0")
    press(one, "Send again…")
    value = control(one, "Value", "dialog")
    assert json.loads(value.input_value()) == PAYMENT
    press(one, "Send", "dialog")
    one.sees(".done", "at offset 1")
    value.fill(value.input_value().replace("rent", "food"))
    press(one, "Send", "dialog")
    one.sees(".done", "at offset 2")
    assert [stored("payments", 1), stored("payments", 2)] == [original, original.replace(b"rent", b"food")]


def dead_letters_are_edited_with_the_schema(one) -> None:
    """The second one is JSON that somebody wrote without the schema."""
    create("bills")
    create("dlq.bills", configs={"errors.deadletterqueue.group.enable": "true"})
    original = register("bills") + PAYMENT_BYTES
    write("bills", {"value": original}, {"value": json.dumps(PAYMENT)})
    ottla("configs --alter --group billing --add-config share.auto.offset.reset=earliest,errors.deadletterqueue.topic.name=dlq.bills")
    ottla("console-share-consumer --topic bills --group billing --reject --max-messages 2")
    until("the letters", lambda: len(ask("queues/billing/letters")["letters"]) == 2)
    for offset, form in enumerate(["json", "text"]):
        one.open(f"queues/billing/letters?at=0:{offset}")
        one.sees(".detail pre", '"amount": "19.99"')
        press(one, "Edit and redrive…")
        expect(control(one, "Value as", "dialog")).to_have_value(form)
        control(one, "Value as", "dialog").select_option("json")
        value = control(one, "Value", "dialog")
        value.fill(value.input_value().replace("rent", "food"))
        picture(one, f"letter-{form}")
        press(one, "Redrive", "dialog")
        assert stored("bills", 2 + offset) == original.replace(b"rent", b"food")


def large_avro_record_is_shown_to_its_end(one) -> None:
    create("large")
    # The note's length, 80,000, as Avro writes it.
    write("large", {"value": register("large") + PAYMENT_BYTES[:7] + b"\x80\xe2\x09" + b"x" * 79_994 + b"needle"})
    one.open("topics/large")
    rows(one).filter(has_text="19.99").click()
    one.sees(".detail pre", '"day": "2027-01-31"')
    text = control(one, "Value", ".detail")
    until("the note's end", lambda: 'needle"' in text.text_content(), text.locator(".end").scroll_into_view_if_needed)
    search(one, "needle")
    expect(rows(one).locator("mark"), "the find is not beyond the end of its cell").to_be_in_viewport()
    rows(one).click()
    one.sees(".detail .found mark", "needle")
    picture(one, "large")


def coloured_log_line_is_text(one) -> None:
    create("logs")
    write("logs", {"value": "\x1b[31mERROR\x1b[0m disk full"})
    one.open("topics/logs")
    rows(one).filter(has_text=r"\e[31mERROR\e[0m disk full").click()
    one.sees(".detail pre.text", r"\e[31mERROR\e[0m disk full")
    picture(one, "log")


def search_sees_through_escapes(one) -> None:
    create("orders")
    write("orders",
          {"key": "near", "value": json.dumps({"name": "Müller", "items": [{"sku": "A1"}, {"sku": "B2"}]})},
          {"key": "other", "value": json.dumps({"name": "B2", "items": [{"sku": "C3"}]})},
          {"key": "far", "value": json.dumps({"text": "x" * 70_000, "name": "Müller"})},
          {"key": "header", "value": "{}", "headers": {"who": json.dumps({"name": "Müller"})}})
    one.open("topics/orders?from=start")
    search(one, "müller")
    lists_keys(one, "near far header")
    expect(rows(one).locator("mark")).to_have_text(["Müller"] * 2)
    for row, place in [(2, "dd"), (1, ".found"), (0, "pre")]:
        rows(one).nth(row).click()
        one.sees(f".detail {place} mark", "Müller")
    picture(one, "escapes")


def path_leads_into_lists_and_optional_fields_or_is_refused(one) -> None:
    one.open("topics/orders")
    search(one, "B2", "items[*].sku")
    lists_keys(one, "near")
    expect(control(one, "Where to search")).to_be_disabled()
    search(one, "B2", "items[?(@.sku)]")
    sees_refusal(one, "main", "items[?(@.sku)]")
    picture(one, "path")
    expect(one.page.locator(".empty"), "a search that did not run has no result").to_have_count(0)
    one.open("topics/payments")
    search(one, "food", "note")
    one.sees(".told", "1 message found")


def search_and_export_obey_every_control(one) -> None:
    create("drinks", 2)
    write("drinks", *(
        {"partition": partition, "timestamp": NOW_MS - int(hours * HOUR_MS), "key": key, "value": value, "headers": {"with": header}}
        for partition, hours, key, value, header in DRINKS))
    one.open("topics/drinks")
    search(one, "tea")
    for scope in ["shown", "all"]:
        lists_and_exports(one, "e d c-tea b a", scope)
    for label, choice, keys in [
        ("Order", "start", "a b c-tea d e"),
        ("Where to search", "key", "c-tea"),
        ("Where to search", "header", "d"),
        ("Where to search", "value", "a b e"),
        ("Partition", "0", "a e"),
        ("How old", str(HOUR_MS), "e"),
        ("Where to search", "any", "e"),
        ("How old", str(24 * HOUR_MS), "c-tea e"),
    ]:
        control(one, label).select_option(choice)
        lists_and_exports(one, keys)
    picture(one, "search")


def search_and_export_begin_at_an_offset_or_a_time(one) -> None:
    one.open("topics/drinks?q=tea")
    lists_keys(one, "e d c-tea b a")
    control(one, "Order").select_option("offset")
    control(one, "Offset").fill("1")
    one.page.keyboard.press("Enter")
    lists_and_exports(one, "c-tea e")
    expect(control(one, "Partition").locator("option").first, "an offset needs a partition").to_be_disabled()
    control(one, "How old").select_option(str(HOUR_MS))
    lists_and_exports(one, "e")
    control(one, "Order").select_option("time")
    expect(control(one, "How old")).to_be_disabled()
    control(one, "Time").fill(datetime.fromtimestamp((NOW_MS - 6 * HOUR_MS) / 1000).astimezone().strftime("%Y-%m-%dT%H:%M"))
    control(one, "Partition").select_option("")
    lists_and_exports(one, "c-tea d e")
    one.page.reload()
    lists_keys(one, "c-tea d e")
    expect(control(one, "Time")).to_be_visible()
    search(one, "")
    lists_and_exports(one, "c-tea d e f")


def controls_without_effect_are_disabled(one) -> None:
    one.open("topics/drinks?from=live")
    one.sees(".told", "Live")
    for label in ["Where to search", "How old"]:
        expect(control(one, label), "nothing is searched").to_be_disabled()
    search(one, "milk")
    lists_keys(one, "f d c-tea")
    expect(control(one, "Order")).to_have_value("end")
    expect(control(one, "Order").locator("[value=live]")).to_be_disabled()
    # The export is of the list, not of a search that has not begun.
    one.page.get_by_role("searchbox").fill("tea")
    lists_and_exports(one, "f d c-tea", "shown")


def records_of_aborted_and_open_transactions_are_marked(one) -> None:
    create("transfers")
    producer = Producer({"bootstrap.servers": NODE.address, "transactional.id": "transfers"})
    producer.init_transactions(PATIENCE_S)
    one.open("topics/transfers?from=live")
    one.sees(".told", "Live")
    for key, end, badges in [("kept", producer.commit_transaction, []), ("undone", producer.abort_transaction, ["aborted"])]:
        producer.begin_transaction()
        write("transfers", {"key": key, "value": "money"}, producer=producer)
        row = rows(one).filter(has_text=key)
        expect(row.locator(".badge")).to_have_text("uncommitted")
        row.click()
        one.sees(".detail .notice", "only after a commit")
        end(PATIENCE_S)
        expect(row.locator(".badge")).to_have_text(badges)
        expect(one.page.locator(".detail .badge")).to_have_text(badges)
    producer.begin_transaction()
    write("transfers", {"key": "open", "value": "money"}, producer=producer)
    for query in ["", "q=money&"]:
        one.open(f"topics/transfers?{query}at=0:2")
        lists_keys(one, "open undone kept")
        expect(rows(one).locator(".badge")).to_have_text(["uncommitted", "aborted"])
        one.sees(".detail .notice", "never get this message")
    picture(one, "transactions")
    choose_file(one, "transfers", export(one))
    one.sees("dialog", "1 message will be written. Left out: 2 messages")
    producer.abort_transaction(PATIENCE_S)


def lag_is_unknown_without_commits_and_has_a_time(one) -> None:
    consumer = Consumer({
        "bootstrap.servers": NODE.address, "group.id": "stuck", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
    consumer.subscribe(["drinks"])
    assert consumer.poll(PATIENCE_S).error() is None
    one.open("groups/stuck")
    one.sees(".facts", "up to 6 behind")
    expect(rows(one, "Offsets").locator("td:nth-child(5)")).to_have_text(["up to 3"] * 2)
    expect(one.page.locator(".chart"), "no chart waits for samples").to_be_hidden()
    picture(one, "group")
    one.open("groups")
    lags = rows(one, "Groups").filter(has_text="stuck").locator("td:nth-child(n+5)")
    expect(lags.first).to_have_text("unknown")
    consumer.commit(offsets=[TopicPartition("drinks", 0, 1)], asynchronous=False)
    one.page.reload()
    expect(lags.first).to_have_text("over 2")
    picture(one, "groups")
    consumer.commit(offsets=[TopicPartition("drinks", 1, 3)], asynchronous=False)
    one.page.reload()
    expect(lags).to_have_text(["2", "5 h"])
    one.open("groups/stuck")
    one.sees(".facts", ", 2 behind, the oldest unread is 5 h old")
    expect(rows(one, "Offsets").locator("td:nth-child(6)")).to_have_text(["5 h", "0 s"])
    consumer.close()


def choose_file(one, topic: str, file: pathlib.Path) -> None:
    one.open(f"topics/{topic}")
    press(one, "Import…")
    control(one, "File", "dialog").set_input_files(file)


def contents(topic: str) -> list[dict]:
    """Without the decoded values, whose subject depends on the topic."""
    return [message | {"value": message["value"] | {"decoded": None}} for message in ask(f"topics/{topic}/messages")["messages"]]


def export_is_imported_again(one) -> None:
    for topic, form in [("drinks", "jsonl"), ("drinks", "csv"), ("payments", "csv")]:
        copy = f"{topic}.{form}"
        create(copy, 2)
        originals = contents(topic)
        one.open(f"topics/{topic}")
        choose_file(one, copy, export(one, form=form))
        one.sees("dialog", f"{len(originals)} messages will be written")
        press(one, "Import", "dialog")
        expect(rows(one)).to_have_count(len(originals))
        assert contents(copy) == originals, (contents(copy), originals)


def import_refuses_a_bad_file_and_warns_of_retention(one) -> None:
    create("brief", 2, {"retention.ms": str(24 * HOUR_MS)})
    one.open("topics/drinks")
    good, bad = export(one), FOLDER / "bad.jsonl"
    bad.write_text(good.read_text() + "{oops\n")
    choose_file(one, "brief", bad)
    sees_refusal(one, "dialog", "line 7")
    expect(one.page.get_by_role("button", name="Import", exact=True)).to_be_disabled()
    picture(one, "bad-file")
    control(one, "File", "dialog").set_input_files(good)
    one.sees("dialog .notice.warn", "may soon delete 2 records")
    picture(one, "retention")
    control(one, "Give them the time of now", "dialog").check()
    one.sees("dialog", "6 messages will be written")
    expect(one.page.locator("dialog .notice")).to_have_count(0)
    press(one, "Import", "dialog")
    expect(rows(one)).to_have_count(6)
    assert all(message["timestamp_ms"] >= NOW_MS for message in ask("topics/brief/messages")["messages"])


def schema_is_registered_after_its_verdict(one) -> None:
    create("refunds")
    one.open("topics/refunds/schemas")
    text, button = one.page.locator("dialog textarea"), one.page.get_by_role("button", name="Register", exact=True)
    press(one, "Register a schema…")
    text.fill('{"type": "recrod"}')
    one.sees("dialog .notice", "Not valid")
    one.sees("dialog .notice li", "recrod")
    expect(button).to_be_disabled()
    picture(one, "invalid-schema")
    text.fill(schema(FIELDS))
    one.sees("dialog .done", "first version")
    button.click()
    one.sees("summary", "Version 1")
    press(one, "Register a schema…")
    assert json.loads(text.input_value())["fields"] == FIELDS
    reason = {"name": "reason", "type": "string"}
    text.fill(schema([*FIELDS, reason]))
    one.sees("dialog .notice", "Not compatible")
    one.sees("dialog .notice li", "reason")
    expect(button).to_be_disabled()
    picture(one, "incompatible")
    text.fill(schema([*FIELDS, reason | {"default": ""}]))
    one.sees("dialog .done", "Compatible")
    button.click()
    one.sees("pre ins", '"reason"')
    picture(one, "schemas")


def commands_keep_a_name_as_one_word(one) -> None:
    for name in ["a; echo hi", "-x", "a\x1b[31mb", "it's  $HOME", "é\nb"]:
        one.open(f"groups/{urllib.parse.quote(name)}")
        command = one.page.locator(".command code").inner_text()
        assert command.isprintable(), repr(command)
        words = subprocess.run(["bash", "-c", f"ottla() {{ printf '%s\\0' \"$@\"; }}; {command}"],
                               capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout.split("\0")
        group = [f"--group={name}"] if name.startswith("-") else ["--group", name]
        assert words == ["console-consumer", "--topic", "orders", *group, "--bootstrap-server", NODE.address, ""], command
    picture(one, "command")
    one.troubles = [trouble for trouble in one.troubles if "404" not in trouble]


NODE.configure({
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
})
with launcher.running([NODE]), browser() as window:
    one = window()
    for step in (
        avro_is_written_and_shown_as_people_type_it,
        avro_is_sent_again_unchanged_and_edited,
        dead_letters_are_edited_with_the_schema,
        large_avro_record_is_shown_to_its_end,
        coloured_log_line_is_text,
        search_sees_through_escapes,
        path_leads_into_lists_and_optional_fields_or_is_refused,
        search_and_export_obey_every_control,
        search_and_export_begin_at_an_offset_or_a_time,
        controls_without_effect_are_disabled,
        records_of_aborted_and_open_transactions_are_marked,
        lag_is_unknown_without_commits_and_has_a_time,
        export_is_imported_again,
        import_refuses_a_bad_file_and_warns_of_retention,
        schema_is_registered_after_its_verdict,
        commands_keep_a_name_as_one_word,
    ):
        step(one)
        one.expect_no_trouble(step.__name__)
        print(f"  {step.__name__}: yes")
