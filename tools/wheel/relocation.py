"""Moves ``sql`` and ``cluster`` below ``nodedb`` in a copy of the source, for a wheel (ADR 0167).

Only import statements are rewritten, and each stays on its line, so a traceback's line numbers are
those of the checkout. Any other way to name the two packages is refused.
"""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

MOVED = ("sql", "cluster")
PREFIX = "nodedb._"

_OLD = f"(?:{'|'.join(MOVED)})"
_FROM = re.compile(rf"^( *from )(?={_OLD}\b[\w.]* import )", re.MULTILINE)
_IMPORT = re.compile(rf"^( *import )({_OLD})(?= *(?:#|$))", re.MULTILINE)
_NAMING = re.compile(rf"^{_OLD}(?:\.[a-z_]|\.$|/)|\bimport {_OLD}\b|\bfrom {_OLD}\b[\w.]* import\b")
"""A string that is a module's name or path, or a program that imports one."""
_BY_NAME = ("import_module", "__import__", "find_spec", "import_in_one_block", "files", "modules")
"""What takes a module's name, so that a bare "sql" is one too."""
_SUSPECT = re.compile(
    rf"""(?:(?:import|from) +|import .*, *){_OLD}\b|["']{_OLD}[./]"""
    rf"""|(?:{"|".join(_BY_NAME)})[(\[]\s*["']{_OLD}["']"""
)
"""Only the few files that match are parsed."""


def relocate(root: Path) -> None:
    """Move the folders and rewrite the imports; ends the build if a reference is left over."""
    faults = []
    for package in ("nodedb", *MOVED):
        for file in sorted((root / package).rglob("*.py")):
            source = rewritten(file.read_text(encoding="utf-8"))
            file.write_text(source, encoding="utf-8")
            faults += [f"{file.relative_to(root)}:{line}" for line in left_over(source)]
    if faults:
        raise SystemExit(
            "a wheel has sql and cluster under other names, and these lines use the old ones; "
            f"write `from sql.x import y`, or take a name from `__name__`: {', '.join(faults)}"
        )
    for package in MOVED:
        (root / package).rename(root / moved_path(package))


def moved_path(path: str) -> str:
    """Return where a file or folder of the checkout is in a wheel."""
    return PREFIX.replace(".", "/") + path if path.partition("/")[0] in MOVED else path


def rewritten(source: str) -> str:
    """Return a module's source with the new names in its imports."""
    return _IMPORT.sub(rf"\1{PREFIX}\2 as \2", _FROM.sub(rf"\1{PREFIX}", source))


def left_over(source: str) -> list[int]:
    """Return the lines of a rewritten source that still name a moved package."""
    if not _SUSPECT.search(source):
        return []
    return sorted(set(_references(ast.parse(source))))


def _references(node: ast.AST) -> Iterator[int]:
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant):
        return  # A docstring.
    if isinstance(node, ast.Call) and ast.unparse(node.func).endswith("getLogger"):
        return  # Users know the loggers by names like "cluster.transport".
    names = []
    if isinstance(node, ast.Import):
        names = [alias.name for alias in node.names]
    elif isinstance(node, ast.ImportFrom) and not node.level:
        names = [node.module or ""]
    elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith(_BY_NAME):
        names = [str(each.value) for each in node.args if isinstance(each, ast.Constant)]
    elif isinstance(node, ast.Subscript) and ast.unparse(node.value).endswith(_BY_NAME):
        names = [str(node.slice.value)] if isinstance(node.slice, ast.Constant) else []
    is_text = isinstance(node, ast.Constant) and isinstance(node.value, str)
    if (is_text and _NAMING.search(node.value)) or any(n.split(".")[0] in MOVED for n in names):
        yield node.lineno
    for child in ast.iter_child_nodes(node):
        yield from _references(child)
