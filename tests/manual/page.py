"""The pages of the manual and their fenced blocks. This is how a block says what is done with it.

The first word after the fence is the kind:

``sh``       commands, run one after the other by the page's bash; each must succeed. One that ends
             with ``&``, and any ``nodedb start``, runs on in the background. The block's next
             command follows at once, as when the lines are pasted; the next block waits for the
             ready lines of the nodes. A last ``&`` sets ``$!`` as it would.
``console``  ``$ command`` and what it prints. ``...`` stands for anything, blanks for any blanks.
``sql``      statements, run by one psql. None may fail, but for those that are followed by a
             comment ``-- ERROR: part of the message``.
``psql``     ``nodedb=# statement`` (continued by ``nodedb-#``) and what psql prints, errors too.
``python``   a program.
any other    not run: ``text`` for output, ``toml``, ``ini`` and so on for files.

Further words are marks:

``file=NAME``             write the block to this file instead.
``test=PATH::NAME``       do not run it here: that test does (docker, systemd, make, benchmarks).
``before=FUNCTION``       first call this function of the page's prelude.
``fails``                 its commands may end with another status than 0.
``retry``                 repeat each command until it does as shown: it waits for something.

A page runs in an empty directory. Its prelude is ``tests/manual/pages/NAME.sh`` (``sql_search.sh``
for ``docs/reference/sql/search.md``), sourced first: it sets up what the page takes for granted, with
``$REPOSITORY`` and ``$PYTHON`` at hand, and may have the lines ``# slow`` and ``# needs: PROGRAM
...``. Unless page or prelude have a ``nodedb start``, a node with ``--insecure`` runs at the
default addresses. SQL blocks go to ``$NODEDB_URL``, or there. The ports of ``reader.PORTS`` are
replaced by free ones wherever they stand, defaults included; ``$MANUAL_PORT`` is one more.
"""

import functools
import re
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).parents[2]
PRELUDES = ROOT / "tests/manual/pages"
# Pages that a program writes, each with the test that fails when it is not current.
GENERATED = {
    "docs/reference/compatibility.md": "tests/oracle/test_oracle.py",
    "docs/reference/commands.md": "tests/manual/test_reference.py",
    "docs/reference/internal_views.md": "tests/manual/test_reference.py",
    "docs/reference/metrics.md": "tests/e2e/test_metrics.py",
    "docs/reference/settings.md": "tests/manual/test_reference.py",
}
RUN_KINDS = ("sh", "console", "sql", "psql", "python")
MARKS = ("file", "test", "before", "fails", "retry")
FENCE = re.compile(r"^( *)```([^\n`]*)\n(.*?)^\1```$", re.M | re.S)
_PSQL_PROMPT = re.compile(r"^\w+([=\-('$])[*!]?[#>](?: |$)")


class Step(NamedTuple):
    """What is typed, and what the page shows in answer; None if it shows nothing."""

    typed: str
    shown: str | None


class Block(NamedTuple):
    page: str
    line: int
    kind: str
    marks: dict[str, str]
    text: str

    @property
    def place(self) -> str:
        return f"{self.page}:{self.line}"

    @property
    def is_run(self) -> bool:
        return "file" in self.marks or (self.kind in RUN_KINDS and "test" not in self.marks)

    def steps(self) -> list[Step]:
        """Return the commands of a shell block; of any other, all that is typed as one."""
        if self.kind == "psql":
            lines = self.text.splitlines()
            typed = [_PSQL_PROMPT.sub("", line) for line in lines if _PSQL_PROMPT.match(line)]
            shown = [line for line in lines if not _PSQL_PROMPT.match(line)]
            return [Step("\n".join(typed), "\n".join(shown))]
        if self.kind in {"sh", "console"}:
            return _shell_steps(self.text, has_prompts=self.kind == "console")
        return [Step(self.text, None)]


def _shell_steps(text: str, *, has_prompts: bool) -> list[Step]:
    steps: list[Step] = []
    for line in text.splitlines():
        if steps and _is_unfinished(steps[-1].typed):
            steps[-1] = steps[-1]._replace(typed=f"{steps[-1].typed}\n{line}")
        elif has_prompts and line.startswith("$ "):
            steps.append(Step(line[2:], ""))
        elif has_prompts:
            steps[-1] = steps[-1]._replace(shown=f"{steps[-1].shown}{line}\n")
        elif line.strip() and not line.startswith("#"):
            steps.append(Step(line, None))
    return [step._replace(typed=_without_comment(step.typed)) for step in steps]


def _unquoted(command: str) -> str:
    """Return the command with what is quoted blotted out."""
    quoted = r"""(?<!\S)#.*|'[^']*'|"(?:[^"\\]|\\.)*\""""
    return re.sub(
        quoted, lambda found: ("#" if found[0][0] == "#" else "_") * len(found[0]), command
    )


def _without_comment(command: str) -> str:
    comment = re.search(r"\s+#+$", _unquoted(command))
    return command[: comment.start()] if comment else command


def _is_unfinished(command: str) -> bool:
    if document := re.search(r"<<-? ?['\"]?(\w+)", command):
        return command.splitlines()[-1].strip() != document[1]
    bare = _unquoted(command).rstrip("# ")
    opened = len(re.findall(r"(?:^|;)\s*(?:for|while|until|if) ", bare, re.M))
    closed = len(re.findall(r"(?:^|[;&])\s*(?:done|fi)\b", bare, re.M))
    return bare.endswith(("\\", "|", "&&")) or "'" in bare or '"' in bare or opened > closed


@functools.cache
def text_of(page: str) -> str:
    return (ROOT / page).read_text(encoding="utf-8")


def pages() -> list[str]:
    """Return the README and the pages of ``docs/`` but for the decision records."""
    found = (path.relative_to(ROOT).as_posix() for path in (ROOT / "docs").rglob("*.md"))
    return ["README.md", *sorted(page for page in found if not page.startswith("docs/adr/"))]


def blocks_of(page: str) -> list[Block]:
    text = text_of(page)
    blocks = []
    for found in FENCE.finditer(text):
        kind, *marks = found[2].split() or [""]
        blocks.append(
            Block(
                page,
                text.count("\n", 0, found.start()) + 1,
                kind,
                {mark.partition("=")[0]: mark.partition("=")[2] for mark in marks},
                re.sub(rf"^{found[1]}", "", found[3], flags=re.M),
            )
        )
    return blocks


def prose_of(page: str) -> str:
    """Return a page without its blocks; lines keep their numbers."""
    return FENCE.sub(lambda found: "\n" * found[0].count("\n"), text_of(page))


def prelude_name(page: str) -> str:
    within_part = re.sub(r"^docs/(?:\w+/)?", "", page)
    return within_part.removesuffix(".md").replace("/", "_").lower() + ".sh"


def prelude_of(page: str) -> str:
    path = PRELUDES / prelude_name(page)
    return path.read_text(encoding="utf-8") if path.exists() else ""
