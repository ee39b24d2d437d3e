#!/usr/bin/env python3
"""What `ottla::` exported in the last release is still there. rustc resolves each path. Signatures, fields and variants are
compared as text, by the name of their type: most types have moved to other files since. So a type of the same name can hide a change.

It does not see trait implementations, bounds, constants' types, new required methods, inline modules, the members that a macro
declares, or what only the feature `testing` exports. tests/tidy/released.rs holds the fields of messages.

    tests/upgrade/exports.py
"""

import json
import re
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
ITEM = re.compile(
    r"^(?:impl(?:<[^{]*?>)? (?:dyn )?(?P<impl>\w+)(?:<[^{]*>)?\s*(?:where[^{]*)?|pub (?P<kind>struct|enum|trait) (?P<type>\w+)[^{;]*)"
    r"\{\n(?P<body>.*?)^\}",
    re.MULTILINE | re.DOTALL,
)
SIGNATURE = r"(?:const |async )*fn (?:[^{;]|; \w+\])*"
MEMBERS = {
    None: rf"^    pub {SIGNATURE}",
    "trait": rf"^    {SIGNATURE}",
    "struct": r"^    pub \w+: (?:.|\n {5,}|\n    >)*",
    "enum": r"^    [A-Z]\w*(?:\(.*\))?",
}


def code_of(file: Path) -> str:
    """The source without comments and tests."""
    code = re.sub(r"^\s*//.*\n", "", file.read_text(), flags=re.MULTILINE)
    return re.sub(r"^#\[cfg\(test\)\]\n(?:.*;\n|(?:.*\n)*?\}\n)", "", code, flags=re.MULTILINE)


def plain(member: str) -> str:
    """Leaves out what no caller sees: paths, layout, and whether a public function's future is boxed."""
    member = re.sub(r"\b[a-z_0-9]+::", "", member)
    if "fn " in member:
        member = re.sub(r"\b(?:mut )?\w+: ", "", member)
    member = re.sub(r"(?<=[(<]) |,? ?(?=[)>]|$)", "", " ".join(member.split()))
    return re.sub(r"^pub (fn .*) -> BoxFuture<'static, (.*)>$", r"pub async \1 -> \2", member)


def members(file: Path) -> Iterator[tuple[str, str]]:
    """Each public function, field and variant, after the name of what has it."""
    code = code_of(file)
    for function in re.finditer(rf"^pub {SIGNATURE}", code, re.MULTILINE):
        yield re.findall(r"fn (\w+)", function[0])[0], plain(function[0])
    for item in ITEM.finditer(code):
        for member in re.findall(MEMBERS[item["kind"]], item["body"], re.MULTILINE):
            yield item["impl"] or item["type"], plain(member)


def exports(file: Path, path: str) -> Iterator[tuple[str, list[Path]]]:
    """Each public path in the module of `file`, with the files that may define it."""
    code = code_of(file)
    folder = file.parent if file.stem in ("lib", "mod") else file.with_suffix("")
    for name in re.findall(r"^pub mod (\w+);", code, re.MULTILINE):
        yield f"{path}::{name}", []
        own = folder / f"{name}.rs"
        yield from exports(own if own.exists() else folder / name / "mod.rs", f"{path}::{name}")
    # What is indented is declared in a macro.
    declaration = r"^(?:pub (?:\w+ )*?(?:fn|trait|type|const|static)|(?:    )?pub (?:struct|enum|request|message)) (?!fn )(\w+)"
    for name in re.findall(declaration, code, re.MULTILINE):
        yield f"{path}::{name}", [file, *folder.rglob("*.rs")]
    for used in re.findall(r"^pub use ([^;]*);", code, re.MULTILINE):
        for name in re.findall(r"\b(?!self\b)(\w+)\s*(?:,|\}|$)", used):
            yield f"{path}::{name}", [file, *folder.rglob("*.rs")]


def libraries() -> list[Path]:
    """Today's library and its dependencies, as the tests have built them."""
    command = ["cargo", "test", "--locked", "--quiet", "--no-run", "--test", "protocol", "--message-format", "json"]
    built = map(json.loads, subprocess.check_output(command, cwd=ROOT).splitlines())
    return [Path(file) for message in built for file in message.get("filenames", [])]


def resolve(paths: Iterable[str], folder: Path) -> bool:
    """False if today's library lacks one of the paths. rustc names it."""
    program, built = folder / "program.rs", libraries()
    # Cargo gives each crate a folder of its own, and keeps the metadata beside the library.
    today = next(file for file in built if file.match("libottla-*.rlib")).with_suffix(".rmeta")
    folders = {f"-Ldependency={file.parent}" for file in built}
    program.write_text("".join(f"use {path} as _;\n" for path in paths))
    rustc = ["rustc", "--edition=2024", "--crate-type=lib", "--emit=metadata", "--allow=unused_imports", f"--out-dir={folder}"]
    return subprocess.call([*rustc, f"--extern=ottla={today}", *folders, program], cwd=ROOT) == 0


def main() -> int:
    [archive] = Path(__file__).parent.glob("*.tar.xz")
    with tempfile.TemporaryDirectory() as temporary, tarfile.open(archive) as source:
        released = Path(temporary)
        source.extractall(released)
        paths = dict(exports(released / "src" / "lib.rs", "ottla"))
        members_of = {file: set(members(file)) for file in released.rglob("*.rs")}
        are_resolved = resolve(paths, released)
    promised = {
        (name, member) for path, files in paths.items() for file in files for name, member in members_of[file] if path.endswith(f"::{name}")
    }
    shipped = (file for file in (ROOT / "src").rglob("*.rs") if "tests" not in str(file.relative_to(ROOT)))
    today = {member for file in shipped for member in members(file)}
    gone = promised - today - {(name, member.replace("const fn", "fn")) for name, member in today}
    for name, member in sorted(gone):
        print(f"{name} was released with `{member}`: keep that, and give what is new another name")
    print(f"{len(paths)} released paths; {len(gone)} of {len(promised)} functions, fields and variants have changed")
    return 0 if are_resolved and promised and not gone else 1


if __name__ == "__main__":
    sys.exit(main())
