"""The repository is as we say: what no linter checks about text, links, names and tables."""

import ast
import functools
import importlib
import inspect
import re
from pathlib import Path

from nodedb.session.variables.settings import BY_NAME as VARIABLES
from sql import errors as sql_errors
from tests.lib.repository import ROOT, markdown_files, python_files, text_of, tracked_files
from tests.manual.page import GENERATED

PACKAGES = ("nodedb", "sql", "cluster")

# Initializers with code of their own. ``nodedb.start`` imports what it needs when it is called.
INITIALIZERS_WITH_CODE = {"nodedb/__init__.py", "sql/system_catalogs/__init__.py"}
# A pattern is tried only on a file that has the first word of its name, which is much faster.
LEFTOVERS = {
    "breakpoint": re.compile(r"^\s*breakpoint\(", re.M),
    "FIXME": re.compile(r"\bFIXME\b"),
    "XXX": re.compile(r"\bXXX\b(?!\d)"),
    "TODO without an issue or ADR number": re.compile(r"\bTODO\b(?!\((?:#\d+|ADR \d{4})\))"),
}
PRINT = re.compile(r"^\s*print\(", re.M)
PRINT_ALLOWED = ("nodedb/cli/", "bench/", "tools/", "tests/")
# Paths of somebody's machine, and hosts that only exist behind somebody's proxy.
MACHINE = re.compile(
    r"/(?:home|Users|root)/[a-z]|/opt/wheels|/work/(?:main|shared)|/tmp/(?!x\b)[a-z]+_|artifactory|\.internal\b|\bnexus\."
)
LINK = re.compile(r"(?<!!)\[[^\]\n]*\]\(([^)\s]+)\)")
POINTER = re.compile(r"`((?:nodedb|sql|cluster)(?:\.[A-Za-z_][A-Za-z_0-9]*)+)`")
SKIP_TEXT = ("LICENSE", "tests/tidy/test_tidy.py")


# Text


def test_no_leftovers() -> None:
    found = []
    for name in python_files(*PACKAGES, "tests", "bench", "tools"):
        if name in SKIP_TEXT:
            continue
        found += [
            f"{name}: {what}"
            for what, pattern in LEFTOVERS.items()
            if what.split()[0] in text_of(name) and pattern.search(text_of(name))
        ]
        if not name.startswith(PRINT_ALLOWED) and PRINT.search(text_of(name)):
            found.append(f"{name}: print")
    assert not found


def test_no_machine_is_named() -> None:
    found = []
    for name in tracked_files():
        if name not in SKIP_TEXT:
            found += [f"{name}: {said}" for said in MACHINE.findall(text_of(name))]
    assert not found


def test_the_repository_holds_text_and_pictures_of_the_manual() -> None:
    """Packages, dumps and stores come from elsewhere, or are made by a command."""
    binary = [
        name
        for name in tracked_files()
        if not name.startswith("docs/images/") and b"\0" in (ROOT / name).read_bytes()
    ]
    assert not binary


def test_files_end_with_one_newline_and_have_no_tabs_in_python() -> None:
    found = []
    for name in tracked_files():
        text = text_of(name)
        is_prose_or_code = name.endswith((".py", ".md", ".toml", ".yml", ".yaml")) and text
        if is_prose_or_code and (not text.endswith("\n") or text.endswith("\n\n")):
            found.append(f"{name}: end of file")
        if name.endswith(".py") and re.search(r"^\t", text, re.M):
            found.append(f"{name}: tab")
    assert not found


# Python


def test_every_module_says_what_it_is() -> None:
    begins = re.compile(r'(?:#.*\n|\n)*r?"""\S')
    assert not [name for name in python_files(*PACKAGES) if not begins.match(text_of(name))]


def test_no_behaviour_depends_on_a_docstring() -> None:
    """``python -OO`` drops them, and people edit them as prose."""
    reads = re.compile(r"__doc__|\bgetdoc\b|\bget_docstring\b|\bpydoc\b")
    assert not [name for name in python_files(*PACKAGES) if reads.search(text_of(name))]


def test_initializers_hold_no_code() -> None:
    allowed = (ast.Import, ast.ImportFrom)
    found = []
    for name in python_files(*PACKAGES):
        if not name.endswith("/__init__.py") or name in INITIALIZERS_WITH_CODE:
            continue
        for node in ast.parse(text_of(name)).body:
            is_docstring = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
            declares = ast.unparse(node).startswith(("__all__ = ", "__suspension_class__ = "))
            if not (is_docstring or declares or isinstance(node, allowed)):
                found.append(f"{name}:{node.lineno}")
    assert not found


def test_no_package_marker_under_tests() -> None:
    """A tests/unit/sql/__init__.py would shadow the product's sql."""
    assert not [name for name in python_files("tests") if name.endswith("__init__.py")]


def test_a_class_name_has_one_meaning() -> None:
    files: dict[str, list[str]] = {}
    for name in python_files(*PACKAGES):
        for class_name in re.findall(r"^class ([A-Z]\w*)", text_of(name), re.M):
            files.setdefault(class_name, []).append(name)
    assert len(files) > 500, "the pattern finds nothing any more"
    assert not {class_name: names for class_name, names in files.items() if len(names) > 1}


# Errors and settings


def test_one_sqlstate_one_class() -> None:
    by_state: dict[str, list[str]] = {}
    for name, value in vars(sql_errors).items():
        if (
            inspect.isclass(value)
            and issubclass(value, sql_errors.SqlError)
            and value.__module__ == "sql.errors"
        ):
            state = vars(value).get("sqlstate", "")
            if state:
                assert re.fullmatch(r"[0-9A-Z]{5}", state), f"{name}: {state}"
                by_state.setdefault(state, []).append(name)
    assert len(by_state) > 50
    assert not {state: names for state, names in by_state.items() if len(names) > 1}


# Documents


def test_links_resolve() -> None:
    broken = []
    for name in markdown_files():
        for target in LINK.findall(text_of(name)):
            if re.match(r"[a-z]+:", target):
                continue
            path, _, anchor = target.partition("#")
            file = (ROOT / name).parent / path if path else ROOT / name
            if not file.exists() or (anchor and anchor not in anchors(file)):
                broken.append(f"{name}: {target}")
    assert not broken


@functools.cache
def anchors(file: Path) -> frozenset[str]:
    titles = re.findall(r"^#+ (.+)$", file.read_text(encoding="utf-8"), re.M)
    return frozenset(re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles)


def test_code_pointers_resolve() -> None:
    pointers = {
        (name, pointer) for name in markdown_files() for pointer in POINTER.findall(text_of(name))
    }
    assert len(pointers) > 30, "the pattern finds nothing any more"
    assert not [f"{name}: {pointer}" for name, pointer in sorted(pointers) if not resolves(pointer)]


@functools.cache
def resolves(pointer: str) -> bool:
    """Tell whether ``package.module.Class.member`` exists, or a session variable of that name."""
    if pointer in VARIABLES:
        return True
    parts = pointer.split(".")
    for length in range(len(parts), 0, -1):
        module_path = ROOT.joinpath(*parts[:length])
        if module_path.with_suffix(".py").exists() or (module_path / "__init__.py").exists():
            found: object = importlib.import_module(".".join(parts[:length]))
            for attribute in parts[length:]:
                found = getattr(found, attribute, None)
                if found is None:
                    return False
            return True
    return False


def test_rules_of_the_protocol_are_there_and_tested() -> None:
    """Those that the source cites by number, and the tests that the page names for them."""
    page = text_of("docs/design/protocol.md")
    rules = dict(re.findall(r"^\| (\d+) \|.*\| ([^|]+) \|$", page, re.M))
    numbers = [int(number) for number in rules]
    assert numbers == list(range(len(numbers)))
    cited = {
        number
        for name in python_files(*PACKAGES, "tests")
        for numbers in re.findall(r"PROTOCOL rules? (\d[\d, ]*(?:(?:and|to) \d+)?)", text_of(name))
        for number in re.findall(r"\d+", numbers)
    }
    assert cited
    assert cited <= rules.keys()
    for number, tests in rules.items():
        for path in re.findall(r"`([\w/]+(?:/[\w.]+))`", tests):
            file = ROOT / path if path.startswith("tests/") else ROOT / "tests" / "unit" / path
            assert file.exists(), f"rule {number}: {path}"
        assert tests in ("canary", "the same") or "`" in tests, f"rule {number}: no test"


def test_documents_keep_no_diary() -> None:
    """No dated runs, and nothing that waits for a next step. Examples may have dates."""
    diary = re.compile(
        r"\b20\d\d-\d\d-\d\d\b|\bNot (?:there )?yet:|\b(?:next step of the design|later issue)\b"
        r"|\bissue #?\d+|\(unreleased\)"
    )
    found = [
        f"{name}: {said}"
        for name in markdown_files()
        if name not in GENERATED
        for said in diary.findall(re.sub(r"(`+).*?\1", "", text_of(name), flags=re.S))
    ]
    assert not found


def test_one_title_per_page() -> None:
    wrong = []
    for name in markdown_files():
        text = re.sub(r"^```.*?^```", "", text_of(name), flags=re.M | re.S)
        if len(re.findall(r"^# ", text, re.M)) != 1:
            wrong.append(name)
    assert not wrong


def test_the_index_of_the_manual_leads_to_every_page() -> None:
    """A folder with a page of its own, ``NAME/README.md`` or ``NAME.md``, may list its pages."""

    @functools.cache
    def links_of(name: str) -> set[Path]:
        folder = (ROOT / name).parent
        return {(folder / link.partition("#")[0]).resolve() for link in LINK.findall(text_of(name))}

    index = "docs/README.md"
    pages = {name for name in markdown_files() if name.startswith("docs/")}
    assert "docs/design/commit.md" in pages
    missing = []
    for name in sorted(pages - {index}):
        folder = Path(name).parent
        indexes = {index, f"{folder}/README.md", f"{folder}.md"} & (pages - {name})
        if not any((ROOT / name).resolve() in links_of(page) for page in indexes):
            missing.append(name)
    assert not missing


def test_decision_records_are_numbered_and_linked() -> None:
    index = text_of("docs/adr/README.md")
    records = [name for name in markdown_files() if re.match(r"docs/adr/\d{4}-", name)]
    assert records
    numbers = [Path(name).name[:4] for name in records]
    assert len(set(numbers)) == len(numbers), "a number is used twice"
    for name in records:
        title = re.match(r"# (\d+)[. ]", text_of(name))
        assert title is not None, f"{name}: no number in its title"
        assert int(title[1]) == int(Path(name).name[:4]), f"{name}: another number in its title"
        assert f"({Path(name).name})" in index, f"{name} is not in docs/adr/README.md"


def test_a_changed_decision_names_its_successor() -> None:
    """A reader of the older record must learn there that a later one has changed it."""
    heads = {
        Path(name).name[:4]: re.sub(r"\]\(.*?\)", "]", text_of(name).partition("\n## ")[0])
        for name in markdown_files()
        if re.match(r"docs/adr/\d{4}-", name)
    }
    claim = re.compile(r"(?i)\b(?:amends|changes|replaces|supersedes) [^.;]*")
    changes = [
        (older, number)
        for number, head in heads.items()
        for said in claim.findall(head.partition("Status:")[2])
        for older in re.findall(r"\[(\d{4})\]", said.partition("extends")[0])
        if older < number
    ]
    assert ("0061", "0144") in changes
    assert not [(older, later) for older, later in changes if f"[{later}]" not in heads[older]]


def test_tests_named_in_documents_exist() -> None:
    """Each ``path::test_name`` of a document is a function of that file."""
    missing = [
        f"{name}: {path}::{test}"
        for name in markdown_files()
        for path, test in re.findall(r"`(tests/[\w/]+\.py)::(\w+)`", text_of(name))
        if not re.search(rf"^def {test}\(", text_of(path), re.MULTILINE)
    ]
    assert missing == []
