"""Shows which panels of a Grafana dashboard for Kafka are filled: a real Prometheus scrapes three busy brokers, and answers
each panel's queries as they stand. The labels are those that Strimzi's pods have.

    OTTLA=BINARY PYTHONPATH=tests/clients python3 tests/docs/dashboard.py strimzi-kafka.json

Needs `prometheus` on the PATH. Fails if a query for a metric of Kafka's finds nothing.
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import urllib.parse
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

from waiting import until

OTTLA = os.environ["OTTLA"]
VARIABLES = {"kubernetes_namespace": "shop", "strimzi_cluster_name": "ottla"}
LABELS = {"namespace": "shop", "strimzi_io_cluster": "ottla", "strimzi_io_name": "ottla-kafka", "container": "kafka"}


def queries(panels: list[dict]) -> Iterator[tuple[str, str]]:
    for panel in panels:
        yield from ((panel["title"], target["expr"]) for target in panel.get("targets", []) if target.get("expr"))
        yield from queries(panel.get("panels", []))


def series(port: int, query: str) -> int:
    query = re.sub(r"\$(\w+)", lambda variable: VARIABLES.get(variable[1], ".*"), query)
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/v1/query?query={urllib.parse.quote(query)}", timeout=30) as response:
            return len(json.load(response)["data"]["result"])
    except OSError:
        return 0


with tempfile.TemporaryDirectory() as work, ExitStack() as running:
    def start(name: str, *command: str) -> Path:
        log = Path(work, f"{name}.log")
        process = subprocess.Popen(command, cwd=work, stdout=running.enter_context(log.open("w")), stderr=subprocess.STDOUT)
        running.callback(process.wait)
        running.callback(process.terminate)
        return log

    port = int(subprocess.check_output([sys.executable, Path(__file__).parents[1] / "clients/free_ports.py", "4"]))
    dev, brokers = start("dev", OTTLA, "dev", "--port", str(port)), ["--bootstrap-server", f"127.0.0.1:{port}", "--topic", "orders"]
    until("three brokers", lambda: "\nready" in dev.read_text())
    subprocess.check_call([OTTLA, "topics", "--create", "--partitions", "3", *brokers])
    start("producer", OTTLA, "producer-perf-test", *brokers, "--num-records", "1000000", "--record-size", "100", "--throughput", "200")
    start("consumer", OTTLA, "console-consumer", *brokers)
    consoles = re.findall(r"^broker .*http://(\S+)", dev.read_text(), re.MULTILINE)
    pods = [{"targets": [it], "labels": LABELS | {"kubernetes_pod_name": f"ottla-kafka-{pod}"}} for pod, it in enumerate(consoles)]
    job = {"job_name": "ottla", "scrape_interval": "1s", "metrics_path": "/metrics/jmx", "static_configs": pods}
    Path(work, "prometheus.yml").write_text(json.dumps({"scrape_configs": [job]}))
    start("prometheus", "prometheus", f"--web.listen-address=127.0.0.1:{port + 3}")
    until("traffic at each broker", lambda: series(port + 3, 'irate(kafka_server_brokertopicmetrics_bytesout_total{topic="orders"}[1m]) > 0') == 3)
    found = [(title, query, series(port + 3, query)) for title, query in queries(json.loads(Path(sys.argv[1]).read_text())["panels"])]
for title, query, count in found:
    print(f"{count:4} series  {title}")
sys.exit(any(count == 0 and re.search(r"kafka_\w+\{", query) for _, query, count in found))
