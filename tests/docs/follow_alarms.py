"""The alerts and scrape configurations of docs/metrics.md, judged by Prometheus' own tool. It reads JSON as YAML."""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from page import Page

PAGE = Page("metrics.md")
# Each alert links to its section of troubleshooting.md; check_pages.py finds out whether that exists.
ALERTS = re.findall(r"^\| \[([^]]+)\]\(troubleshooting\.md#[\w-]+\) \| `([^`]+)`(?: for (\d+) minutes?)? \|$", PAGE.text, re.MULTILINE)
FREE, SIZE, GB = "ottla_log_directory_free_bytes", "ottla_log_directory_size_bytes", 10**9
FILLS_UP, NOT_READY = "Disk full within a day", "Node not ready"

# The alert, whether it fires at that minute, and one sample a minute.
CASES = [
    # A new cluster takes a first load of 5 GB.
    (FILLS_UP, False, 20, {FREE: f"{100 * GB}-{GB}x5 {95 * GB}x20", SIZE: f"0+{GB}x5 {5 * GB}x20"}),
    # The load goes on.
    (FILLS_UP, True, 70, {FREE: f"{100 * GB}-{GB}x70", SIZE: f"0+{GB}x70"}),
    # Another program takes 6 GB an hour.
    (FILLS_UP, True, 400, {FREE: f"{100 * GB}-{GB // 10}x400", SIZE: f"{GB}x400"}),
    (FILLS_UP, False, 400, {FREE: f"{10 * GB}x400", SIZE: f"{90 * GB}x400"}),
    # A restart, and a node that stays out of service.
    (NOT_READY, False, 4, {"ottla_node_ready": "1 0 0 0 0 1"}),
    (NOT_READY, True, 7, {"ottla_node_ready": "1 0x7"}),
]


def rule_test(alert: str, fires: bool, minute: int, series: dict) -> dict:
    return {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "alert_rule_test": [{"eval_time": f"{minute}m", "alertname": name_of(alert), "exp_alerts": [{}] if fires else []}],
    }


def name_of(alert: str) -> str:
    return re.sub(r"\W", "_", alert)


rows = PAGE.text.partition("## Alerts")[2].partition("\n## ")[0].count("\n| ") - 1
assert len(ALERTS) == rows and {case[0] for case in CASES} <= {alert[0] for alert in ALERTS}, ALERTS
if not shutil.which("promtool"):
    print("not checked: the alerts, as promtool is not on the PATH")
    sys.exit()

with tempfile.TemporaryDirectory() as work:
    rules = [{"alert": name_of(alert), "expr": expression, "for": f"{minutes or 0}m"} for alert, expression, minutes in ALERTS]
    pathlib.Path(work, "rules.yml").write_text(json.dumps({"groups": [{"name": "ottla", "rules": rules}]}))
    pathlib.Path(work, "tests.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [rule_test(*it) for it in CASES]}))
    subprocess.run(["promtool", "test", "rules", "tests.yml"], cwd=work, check=True)
    for configuration in re.findall(r"```yaml\n(.*?)```", PAGE.text, re.DOTALL):
        pathlib.Path(work, "prometheus.yml").write_text(configuration)
        subprocess.run(["promtool", "check", "config", "--syntax-only", "prometheus.yml"], cwd=work, check=True)
