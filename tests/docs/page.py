"""A page of docs/, which knows which of its commands and settings were followed."""

import pathlib
import re
import textwrap

DOCS = pathlib.Path(__file__).resolve().parents[2] / "docs"


def lines_of(block: str) -> list[str]:
    """A line that ends with a backslash includes the next one."""
    return re.split(r"(?<!\\)\n", block)


class Page:
    def __init__(self, name: str) -> None:
        self.name, self.text = name, (DOCS / name).read_text()
        prose = re.sub(r"```.*?```", "", self.text, flags=re.DOTALL)
        indented = re.compile(r"(?<=\n\n)(?: {4}.*\n)+")
        self.blocks = [textwrap.dedent(block).strip() for block in indented.findall(prose)]
        self.spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", indented.sub("", prose))]
        self.followed = set()

    def line(self, start: str) -> str:
        """The command or setting that is, or else begins with, `start`; in a block or amid the text."""
        every = {line for block in self.blocks for line in lines_of(block)} | set(self.spans)
        line = start if start in every else self._only(start, [it for it in every if it.startswith(start)])
        self.followed.add(line)
        return line

    def block(self, part: str) -> str:
        """The indented block that is, or else contains, `part`."""
        block = part if part in self.blocks else self._only(part, [it for it in self.blocks if part in it])
        self.followed.update(lines_of(block))
        return block

    def shows(self, part: str, output: str) -> None:
        """The page's example of an output is the real one, but for its numbers."""
        example = self.block(part)
        assert re.search(re.sub(r"\d+", r"\\d+", re.escape(example)).replace(r"\ s", r"\ m?s"), output), f"{self.name} has\n{example}\nfor\n{output}"

    def assert_all_followed(self, *exceptions: str) -> None:
        """The text may also name a command by its beginning. Exceptions are beginnings too."""
        left = [line for block in self.blocks for line in lines_of(block) if line not in self.followed]
        commands = [span for span in self.spans if span.startswith("ottla ")]
        left += [span for span in commands if not any(line.startswith(span) for line in self.followed)]
        left = [line for line in left if not line.startswith(exceptions)]
        assert not left, f"nothing in tests/docs follows this of {self.name}:\n" + "\n".join(left)

    def _only(self, wanted: str, found: list[str]) -> str:
        assert len(found) == 1, f"{self.name} has {len(found)} places with '{wanted}': {found}"
        return found[0]
