#!/usr/bin/env python3
"""Every link of the manual leads somewhere, and a search in an operator's words finds a heading above the answer."""

import collections
import pathlib
import re
import runpy
import subprocess
import unittest

PROJECT = pathlib.Path(__file__).resolve().parents[2]
FENCED = re.compile(r"^ *```.*?^ *```", re.DOTALL | re.MULTILINE)
HEADING = re.compile(r"^(#+) (.*)$", re.MULTILINE)
LINK = re.compile(r"\]\(([^)\s]+)\)")


def sections(page):
    """Each heading with its text, which includes that of the lower headings."""
    # A comment in a block of shell is no heading.
    masked = FENCED.sub(lambda block: block[0].replace("#", " "), page)
    headings = list(HEADING.finditer(masked))
    for index, heading in enumerate(headings):
        ends = (later.start() for later in headings[index + 1:] if len(later[1]) <= len(heading[1]))
        yield heading[2], page[heading.end():next(ends, len(page))]


def anchors(page):
    """As GitHub makes them."""
    seen = collections.Counter()
    for heading, _ in sections(page):
        anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        yield f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor
        seen[anchor] += 1


def broken_links(path, page):
    for link in LINK.findall(re.sub(r"`[^`\n]*`", "", FENCED.sub("", page))):
        if re.match(r"[a-z]+:", link):
            continue
        file, _, anchor = link.partition("#")
        target = path.parent / file
        if not target.exists() or (anchor and anchor not in anchors(target.read_text() if file else page)):
            yield link


def is_answered(words, piece, pages):
    wanted = words.lower().split()
    return any(piece in " ".join(text.split()) and all(word in heading.lower() for word in wanted)
               for page in pages for heading, text in sections(page))


class Manual(unittest.TestCase):
    def test_links_and_anchors_exist(self):
        files = subprocess.check_output(["git", "ls-files", "*.md"], cwd=PROJECT, text=True).splitlines()
        self.assertIn("README.md", files)
        broken = [f"{file}: {link}" for file in files for link in broken_links(PROJECT / file, (PROJECT / file).read_text())]
        self.assertFalse(broken, "\n" + "\n".join(broken))

    def test_the_index_lists_every_page(self):
        listed = {link.partition("#")[0] for link in LINK.findall((PROJECT / "docs/README.md").read_text())}
        self.assertEqual({path.name for path in PROJECT.glob("docs/*.md")} - listed, {"README.md"})

    def test_one_search_answers_each_question(self):
        pages = [path.read_text() for path in PROJECT.glob("docs/*.md")]
        lines = (PROJECT / "tests/docs/questions.tsv").read_text().splitlines()
        questions = [line.split("\t") for line in lines if not line.startswith("#")]
        unanswered = [question for question, words, piece in questions if not is_answered(words, piece, pages)]
        self.assertFalse(unanswered, "\n" + "\n".join(unanswered))

    def test_the_plot_has_the_figures_of_the_tables(self):
        plot = runpy.run_path(str(PROJECT / "scripts/plot-benchmarks.py"))["plot"]
        drawn = plot((PROJECT / "docs/benchmarks.md").read_text())
        self.assertTrue(drawn == (PROJECT / "docs/benchmarks.svg").read_text(), "run scripts/plot-benchmarks.py")


class Checks(unittest.TestCase):
    PAGE = "# Top\n\n## A `key.name`, twice\n\nfirst\n\n```\n# comment\n```\n\n### Below\n\nsecond\n\n## A key.name twice\n\nthird\n"

    def test_missing_files_and_anchors_are_found(self):
        good = ["#a-keyname-twice", "#a-keyname-twice-1", "LICENSE", "README.md#ottla", "https://example.com/#nothing"]
        bad = ["#comment", "#a-keyname-twice-2", "nothing.md", "README.md#nothing"]
        page = self.PAGE + " ".join(f"[text]({link})" for link in good + bad)
        self.assertEqual(list(broken_links(PROJECT / "page.md", page)), bad)

    def test_an_answer_counts_only_below_its_heading(self):
        self.assertTrue(is_answered("twice KEY", "second", [self.PAGE]))
        self.assertFalse(is_answered("below", "third", [self.PAGE]))
        self.assertFalse(is_answered("first", "first", [self.PAGE]))


if __name__ == "__main__":
    unittest.main()
