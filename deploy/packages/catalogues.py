"""What only names other packages: the Helm chart, and Homebrew's formula."""

from __future__ import annotations

import argparse
import shutil
import tempfile
from pathlib import Path

from payload import write
from project import CHART, TARGETS, VERSION, PackagingError, filled, need, run, sha256


def chart(given: argparse.Namespace, out: Path) -> Path:
    need("helm", "install Helm 3 or later")
    with tempfile.TemporaryDirectory() as work:
        folder = Path(shutil.copytree(CHART, Path(work, "ottla")))
        if given.image:
            registry, _, repository = given.image.rpartition("/")
            values = (folder / "values.yaml").read_text()
            published = f'  registry: "{registry}"\n  repository: {repository}\n'
            write(folder / "values.yaml", values.replace('  registry: ""\n  repository: ottla\n', published))
        run("helm", "package", folder, "--destination", work)
        return Path(shutil.copyfile(next(Path(work).glob("*.tgz")), out / f"ottla-chart-{VERSION}.tgz"))


def formula(given: argparse.Namespace, out: Path) -> Path:
    if not given.repository:
        raise PackagingError("the formula says where the archives are published: give --repository URL")
    repository, values = given.repository.rstrip("/"), {}
    for target in TARGETS.values():
        file = out / f"ottla-{VERSION}-{target.triple}.tar.gz"
        if not file.exists():
            raise PackagingError(f"the formula needs the checksum of {file}: make the format tar on Linux and on a Mac")
        values[f"{target.os}_{target.cpu}"] = f'url "{repository}/releases/download/v{VERSION}/{file.name}"\n      sha256 "{sha256(file)}"'
    return write(out / "ottla.rb", filled("ottla.rb", repository=repository, version=VERSION, **values))
