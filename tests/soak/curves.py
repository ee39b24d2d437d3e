"""Draws the soak's samples as an SVG: a chart for each measure, with a line for each node."""

from pathlib import Path

WIDTH, HEIGHT, LEFT, GAP = 900, 120, 70, 50
COLOURS = ["#0072b2", "#d55e00", "#009e73"]


def draw(file: Path, samples, minutes: float):
    """`samples` has, by measure and node, pairs of a minute and a value."""
    parts = []
    for row, (measure, nodes) in enumerate(samples.items()):
        bottom = (row + 1) * (HEIGHT + GAP)
        most = max(value for line in nodes.values() for _, value in line) or 1
        parts.append(f'<text x="{LEFT}" y="{bottom - HEIGHT - 8}" font-weight="bold">{measure}</text>')
        parts += [f'<text x="{LEFT - 6}" y="{y}" text-anchor="end">{value:.4g}</text>' for y, value in [(bottom - HEIGHT + 10, most), (bottom, 0)]]
        for third in range(3):
            x = LEFT + WIDTH * third / 3
            parts.append(f'<rect x="{x}" y="{bottom - HEIGHT}" width="{WIDTH / 3}" height="{HEIGHT}" fill="none" stroke="#bbb"/>')
            parts.append(f'<text x="{x}" y="{bottom + 14}">{minutes * third / 3:g} min</text>')
        for index, (node, line) in enumerate(nodes.items()):
            points = " ".join(f"{LEFT + WIDTH * minute / minutes:.0f},{bottom - HEIGHT * value / most:.0f}" for minute, value in line)
            parts.append(f'<polyline points="{points}" fill="none" stroke="{COLOURS[index]}"/>')
            parts.append(f'<text x="{WIDTH - 110 + 60 * index}" y="{bottom - HEIGHT - 8}" fill="{COLOURS[index]}">node {node}</text>')
    size = f'width="{LEFT + WIDTH + 20}" height="{len(samples) * (HEIGHT + GAP) + 30}"'
    file.write_text(f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12" style="background:white">{"".join(parts)}</svg>\n')
