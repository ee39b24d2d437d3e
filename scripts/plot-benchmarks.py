#!/usr/bin/env python3
"""Draws docs/benchmarks.svg from the tables of docs/benchmarks.md. Run it after you change one of these figures."""

import pathlib
import re

DOCS = pathlib.Path(__file__).resolve().parent.parent / "docs"
COLOURS = {"Ottla": "#0b6e99", "Kafka": "#9a9a9a"}
PANEL_WIDTH, PANEL_HEIGHT, LONGEST_BAR, COLUMNS = 290, 88, 170, 3

# A title, the beginning of a row whose next cells are Ottla's and Kafka's, and which number of those cells counts.
PANELS = [
    ("Produced, one replica: MB/s ↑", "one replica, acks=1", 0),
    ("Produced, three replicas: MB/s ↑", "three replicas, acks=all", 0),
    ("Consumed: MB/s ↑", "consumed from it", 0),
    ("CPU time, three replicas: s/GB ↓", "three replicas, acks=all", 1),
    ("Latency, one replica: p50 in ms ↓", "one replica: p50", 0),
    ("Transactions/s of 50 producers ↑", "50 producers: transactions/s", 0),
]


def figures(page: str, row: str, index: int) -> list[str]:
    rows = [line.split("|") for line in page.splitlines() if line.startswith(f"| {row}")]
    if len(rows) != 1:
        raise ValueError(f"benchmarks.md has {len(rows)} rows that begin with '{row}'")
    return [re.findall(r"\d+(?:[,.]\d+)*", cell)[index] for cell in rows[0][2:4]]


def panel(title: str, labels: list[str]) -> str:
    values = [float(label.replace(",", "")) for label in labels]
    lines = [f'<text y="14" font-weight="bold">{title}</text>']
    for top, (name, colour), label, value in zip((24, 46), COLOURS.items(), labels, values, strict=True):
        length = round(LONGEST_BAR * value / max(values))
        lines.append(f'<text y="{top + 13}">{name}</text><rect x="44" y="{top}" width="{length}" height="17" fill="{colour}"/>')
        lines.append(f'<text x="{length + 50}" y="{top + 13}">{label}</text>')
    return "\n".join(lines)


def plot(page: str) -> str:
    width, height = COLUMNS * PANEL_WIDTH + 16, -(-len(PANELS) // COLUMNS) * PANEL_HEIGHT + 36
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" font-family="sans-serif" font-size="13">',
        f'<rect width="{width}" height="{height}" fill="white"/>',
    ]
    for number, (title, row, index) in enumerate(PANELS):
        left, top = 16 + number % COLUMNS * PANEL_WIDTH, 12 + number // COLUMNS * PANEL_HEIGHT
        lines.append(f'<g transform="translate({left} {top})">\n{panel(title, figures(page, row, index))}\n</g>')
    lines.append(f'<text x="16" y="{height - 14}" fill="#555">↑ more is better, ↓ less is better</text>')
    return "\n".join(lines) + "\n</svg>\n"


if __name__ == "__main__":
    (DOCS / "benchmarks.svg").write_text(plot((DOCS / "benchmarks.md").read_text()))
