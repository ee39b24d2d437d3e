"""Runs command lines with Kafka's tools and with Ottla's against one cluster, and tells where they differ.

`command_lines.txt` has the lines. Each begins with what differs there and why: `=` for nothing, else letters (x: the
exit code, o: stdout, e: stderr), a colon and the name of a row in the table of docs/compatibility.md. A difference that
is not named is a failure, and so is a named one that is gone.

Environment: OTTLA (the binary), BOOTSTRAP (the cluster), WORK (a folder for files), CLASSPATH (Kafka's tools and the
compiled KafkaTools). Arguments: words that a line must have to be run; --show prints the output of every line.
"""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).parent
PAGE = HERE.parent.parent / "docs" / "compatibility.md"
PATIENCE_S = 30
PACKAGE = "org.apache.kafka.tools."
TOOLS = {
    "acls": "AclCommand",
    "broker-api-versions": "BrokerApiVersionsCommand",
    "cluster": "ClusterTool",
    "configs": "ConfigCommand",
    "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer",
    "console-share-consumer": "consumer.ConsoleShareConsumer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand",
    "consumer-perf-test": "ConsumerPerformance",
    "delete-records": "DeleteRecordsCommand",
    "dump-log": "DumpLogSegments",
    "features": "FeatureCommand",
    "get-offsets": "GetOffsetShell",
    "groups": "GroupsCommand",
    "leader-election": "LeaderElectionCommand",
    "log-dirs": "LogDirsCommand",
    "metadata-quorum": "MetadataQuorumCommand",
    "producer-perf-test": "ProducerPerformance",
    "share-groups": "consumer.group.ShareGroupCommand",
    "streams-groups": "streams.StreamsGroupCommand",
    "topics": "TopicCommand",
}
# Each side has topics and groups of its own. Their names are equally long, so that tables are equally wide.
KAFKAS, OTTLAS = "ka-", "ot-"


class Line(NamedTuple):
    """A command line, and what is known to differ."""

    differs: dict[str, str]
    command: str
    stdin: str

    def words(self, side: str) -> list[str]:
        """The words after the tool's name."""
        text = self.command.replace("localhost:9092", os.environ["BOOTSTRAP"]).replace("%", side)
        return [word.replace("WORK/", os.environ["WORK"] + "/") for word in shlex.split(text)[1:]]

    def tool(self) -> str:
        """`topics` of `kafka-topics.sh`."""
        return self.command.split()[0].removeprefix("kafka-").removesuffix(".sh")


class Outcome(NamedTuple):
    """What a tool did."""

    code: int
    stdout: str
    stderr: str


class KafkaTools:
    """One JVM in which Kafka's tools run one after another."""

    def __init__(self) -> None:
        command = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "KafkaTools"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def run(self, line: Line) -> Outcome:
        """Runs one line."""
        assert self.process.stdin and self.process.stdout
        question = {"tool": PACKAGE + TOOLS[line.tool()], "args": line.words(KAFKAS), "stdin": line.stdin}
        self.process.stdin.write(json.dumps({**question, "patience": PATIENCE_S}) + "\n")
        self.process.stdin.flush()
        answer = self.process.stdout.readline()
        if not answer:
            sys.exit(f"the JVM has ended at: {line.command}")
        return Outcome(**json.loads(answer))


def run_ottla(line: Line) -> Outcome:
    """Runs one line by the name that Kafka's tool has."""
    command = [os.environ["OTTLA"], f"kafka-{line.tool()}", *line.words(OTTLAS)]
    try:
        environment = {**os.environ, "OTTLA_BOOTSTRAP_SERVER": os.environ["BOOTSTRAP"]}
        done = subprocess.run(command, input=line.stdin, env=environment, capture_output=True, text=True,
                              timeout=PATIENCE_S, check=False)
    except subprocess.TimeoutExpired:
        return Outcome(-1, "", "")
    return Outcome(done.returncode, done.stdout, done.stderr)


# What differs from run to run, and what stands in its place.
VOLATILE = [
    (re.compile(rf"\b({KAFKAS}|{OTTLAS})"), "%"),
    (re.compile(r"(TopicId: )\S+"), r"\1ID"),
    (re.compile(r"(Leader|Replicas|Isr): [\d,]+"), r"\1: N"),
    (re.compile(r"\b1[0-9]{12}\b"), "TIME"),
    (re.compile(r"\b\d+ ms ago *"), "AGO "),
    (re.compile(r"\bconsole-consumer-\d+"), "console-consumer-N"),
    (re.compile(r"\S+:\d+ +\(\d+\)"), "COORDINATOR"),
    (re.compile(r'(HighWatermark: +|MaxFollowerLagTimeMs: +|"size": )\d+'), r"\1N"),
    (re.compile(r"^(\d+\s+[\w-]{22}\s+)\d+", re.MULTILINE), r"\1N"),
    # Kafka's tool indents the first rule more, and has no order.
    (re.compile(r"^ (?=\t\()", re.MULTILINE), ""),
    # What the performance tests measure.
    (re.compile(r"^\d+ records sent, .*|^\d{4}-\d\d-\d\d .*", re.MULTILINE), "MEASURED"),
]


def steady(text: str) -> str:
    """The text without what changes from run to run."""
    for pattern, replacement in VOLATILE:
        text = pattern.sub(replacement, text)
    # Kafka's order of them changes with each start of a JVM.
    return re.sub(r"(?<=Valid states are: ).*", lambda found: ", ".join(sorted(found[0].split(", "))), text)


def in_order(text: str) -> list[str]:
    """The lines without what makes no difference: Kafka's tools print many things in the order of a hash table."""
    lines = []
    for line in text.splitlines():
        if line.startswith("{"):
            line = json.dumps(json.loads(line), sort_keys=True)
        line = re.sub(r"(?<=Configs: )\S+", lambda found: ",".join(sorted(found[0].split(","))), steady(line))
        lines.append(line.rstrip())
    return sorted(filter(None, lines))


# Lines on stderr that tell a script nothing: stack traces, and an advertisement.
NOISE = re.compile(
    r"\s+at |\s+\.\.\. |Caused by: |\s+Suppressed: |Error while executing config |The consumer rebalance protocol "
)
# How Kafka's tools begin and end the lines that they log.
LOGGED = re.compile(r"^(\[[^]]*\] (ERROR|WARN)|ERROR:|Error occurred:) | ?\(org\.[\w.]+\)$")
EXCEPTION = re.compile(r"\b(?:[a-z]+\.)+([A-Z]\w+Exception)(?:: )?")


def phrases(stderr: str) -> list[str]:
    """What a script may look for in the stderr of Kafka's tool: names of Kafka's exceptions, and sentences."""
    found = []
    # After what is wrong with the flags follows a table of all flags.
    for line in re.split(r"^(?:Option |usage: )", stderr, maxsplit=1, flags=re.MULTILINE)[0].splitlines():
        if NOISE.match(line):
            continue
        line = LOGGED.sub("", line)
        found += [name for name in EXCEPTION.findall(line) if f"errors.{name}" in line]
        found.append(EXCEPTION.sub("", line).strip())
    return [phrase for phrase in dict.fromkeys(found) if phrase]


def differences(kafka: Outcome, ottla: Outcome) -> set[str]:
    """x, o, e: what a script would notice."""
    differing = set()
    if kafka.code != ottla.code:
        differing.add("x")
    if in_order(kafka.stdout) != in_order(ottla.stdout):
        differing.add("o")
    wanted, said = phrases(steady(kafka.stderr)), steady(ottla.stderr)
    # What Kafka's tool writes to both streams is looked for on one.
    missing = [phrase for phrase in wanted if phrase not in said and phrase not in steady(kafka.stdout)]
    if missing or bool(wanted) != bool(said.strip()):
        differing.add("e")
    return differing


def read_lines() -> list[Line]:
    """The table of command lines."""
    lines = []
    for text in (HERE / "command_lines.txt").read_text().splitlines():
        if not text or text.startswith("#"):
            continue
        marks, command = text.split(maxsplit=1)
        command, _, stdin = command.partition(" <<< ")
        differs = {}
        for mark in marks.split(",") if marks != "=" else []:
            letters, reason = mark.split(":")
            differs |= dict.fromkeys(letters, reason)
        lines.append(Line(differs, command, stdin.encode().decode("unicode_escape")))
    return lines


def known_reasons() -> set[str]:
    """The names of the rows in the page's table of what differs."""
    section = PAGE.read_text().partition("## Kafka's tools")[2].partition("\n## ")[0]
    return set(re.findall(r"^\| ([a-z-]+) \|", section, re.MULTILINE)) - {"what"}


def show(line: Line, outcomes: dict[str, Outcome]) -> None:
    """Prints what both did."""
    print(f"\n$ {line.command}")
    for name, outcome in outcomes.items():
        print(f"  {name}: exit code {outcome.code}")
        for stream, text in (("stdout", outcome.stdout), ("stderr", outcome.stderr)):
            rows = [row for row in text.splitlines() if stream == "stdout" or not re.match(r"\s+at ", row)]
            for row in rows[:12]:
                print(f"    {stream}| {row[:300]}")
            if len(rows) > 12:
                print(f"    {stream}| ({len(rows)} lines)")


def prepare_files() -> None:
    """The files that the lines name."""
    work = Path(os.environ["WORK"])
    for side in (KAFKAS, OTTLAS):
        (work / f"{side}plan.csv").write_text(f"{side}orders,0,1\n")
        for name, topic, offset in (("offsets", "orders", 1), ("unknown", "none", 1)):
            place = {"topic": side + topic, "partition": 0, "offset": offset}
            (work / f"{side}{name}.json").write_text(json.dumps({"partitions": [place], "version": 1}))
    (work / "no.json").write_text("topic,partition,offset\n")
    (work / "topic.properties").write_text("retention.ms=3600000\n")


def main() -> int:
    """Runs all lines, or those with the words given; gives the exit code."""
    wanted = [word for word in sys.argv[1:] if word != "--show"]
    lines = [line for line in read_lines() if all(word in line.command for word in wanted)]
    named = {reason for line in lines for reason in line.differs.values()}
    failures = [f"docs/compatibility.md does not explain '{reason}'" for reason in sorted(named - known_reasons())]
    if not wanted:
        failures += [f"no line shows '{reason}' of docs/compatibility.md" for reason in sorted(known_reasons() - named)]
    prepare_files()
    kafka_tools = KafkaTools()
    for line in lines:
        outcomes = {"Kafka": kafka_tools.run(line), "Ottla": run_ottla(line)}
        found = differences(*outcomes.values())
        if found != set(line.differs):
            what = " ".join(sorted(found)) or "nothing"
            failures.append(f"{line.command}: differs in {what}, not in {' '.join(sorted(line.differs)) or 'nothing'}")
        if found != set(line.differs) or "--show" in sys.argv:
            show(line, outcomes)
    print(f"\n{len(lines)} command lines, {sum(not line.differs for line in lines)} of them the same with both")
    for failure in failures:
        print(f"FAILED {failure}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
