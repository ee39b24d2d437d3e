"""What a binary is made of: the list in CycloneDX's form, and the licences' texts."""

from __future__ import annotations

import json
import re
from pathlib import Path

from project import DESCRIPTION, LICENCE, ROOT, VERSION, Target, run

LICENCE_FILE = re.compile(r"(licen[cs]e|copying|copyright|notice)", re.IGNORECASE)


def crates(target: Target) -> list[dict]:
    """Cargo's description of each library in the binary. `cargo metadata` alone would add those that only tests enable."""
    tree = run("cargo", "tree", "--locked", "--package", "ottla", "--target", target.triple, "--edges", "normal,no-proc-macro", "--prefix", "none")
    used = {tuple(line.split()[:2]) for line in tree.splitlines()[1:]}
    known = json.loads(run("cargo", "metadata", "--locked", "--format-version", "1", "--filter-platform", target.triple))
    libraries = (it for it in known["packages"] if it["source"])
    return sorted((it for it in libraries if (it["name"], f"v{it['version']}") in used), key=lambda it: it["id"])


def sbom(target: Target, parts: list[dict]) -> str:
    locked = re.findall(r'name = "(.*)"\nversion = "(.*)"\nsource = .*\nchecksum = "(.*)"', (ROOT / "Cargo.lock").read_text())
    checksums = {(name, version): checksum for name, version, checksum in locked}

    def component(crate: dict) -> dict:
        name, version = crate["name"], crate["version"]
        return {
            "type": "library",
            "name": name,
            "version": version,
            "purl": f"pkg:cargo/{name}@{version.replace('+', '%2B')}",
            # Old manifests write MIT/Apache-2.0.
            "licenses": [{"expression": re.sub(" */ *", " OR ", crate["license"])}],
            "hashes": [{"alg": "SHA-256", "content": checksums[name, version]}],
        }

    runtime = [{"type": "library", "name": "rust-std", "version": run("rustc", "--version").split()[1]}]
    if target.os == "linux":
        runtime.append({"type": "library", "name": "musl", "licenses": [{"expression": "MIT"}]})
    product = {"type": "application", "name": "ottla", "version": VERSION, "description": DESCRIPTION}
    product |= {"licenses": [{"expression": LICENCE}], "properties": [{"name": "target", "value": target.triple}]}
    document = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1, "metadata": {"component": product}}
    return json.dumps(document | {"components": [*map(component, parts), *runtime]}, indent=1) + "\n"


def notices(parts: list[dict], others: dict[str, Path]) -> str:
    """Each text once, below the names of all that come with it. Sources in C lie deeper in their crates."""
    owners: dict[str, dict[str, None]] = {}
    for crate in parts:
        folder = Path(crate["manifest_path"]).parent
        files = folder.rglob("*") if crate["links"] else folder.iterdir()
        texts = [file.read_text(errors="replace") for file in sorted(files) if LICENCE_FILE.match(file.name) and file.is_file()]
        for text in texts or [f"Licensed under {crate['license']}."]:
            owners.setdefault(text.strip(), {})[f"{crate['name']} {crate['version']}"] = None
    for name, file in others.items():
        owners.setdefault(file.read_text().strip(), {})[name] = None
    return "".join(f"{'=' * 80}\n{', '.join(names)}\n\n{text}\n\n" for text, names in owners.items())
