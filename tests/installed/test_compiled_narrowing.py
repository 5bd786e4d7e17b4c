"""Compiled code relies on no narrowed attribute that a call may have changed (ADR 0063).

After ``if self.slices is None`` mypy takes the attribute for None, whatever is called meanwhile.
Compiled code checks that each time it reads it, and raises TypeError where the source would go on.
Reading it by a method, or into a local variable before the first test, narrows nothing.
"""

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest
from mypy import build, nodes, types
from mypy.modulefinder import BuildSource
from mypy.options import Options
from mypy.server.subexpr import get_subexpressions

from tests.lib.compiled_files import COMPILED

ROOT = Path(__file__).parents[2]
CHANGE_NOTHING = {"len", "min", "max", "isinstance", "bool", "int"}
STALE = """
class Applier:
    slices: list[int] | None = None

    def begin(self) -> None:
        self.slices = []

    def apply(self) -> bool:
        if self.slices is not None:
            return len(self.slices) > 1
        self.begin()
        return self.slices is None
"""

Place = tuple[int, int | None, int | None]


def narrowed_places(tree: nodes.MypyFile, known: dict[nodes.Expression, types.Type]) -> set[Place]:
    """Return where an attribute is read as less than the union that it is declared to be."""
    found = set()
    for read in get_subexpressions(tree):
        if not isinstance(read, nodes.MemberExpr) or read not in known:
            continue
        owner = types.get_proper_type(known.get(read.expr))
        if isinstance(owner, types.TupleType):
            continue  # It cannot change.
        for each in owner.items if isinstance(owner, types.UnionType) else [owner]:
            member = each.type.get(read.name) if isinstance(each, types.Instance) else None
            declared = None if member is None else types.get_proper_type(member.type)
            if isinstance(declared, types.CallableType):
                declared = types.get_proper_type(declared.ret_type)  # A property.
            seen = types.get_proper_type(known[read])
            if isinstance(declared, types.UnionType) and not isinstance(seen, types.CallableType):
                count = len(seen.items) if isinstance(seen, types.UnionType) else 1
                is_literal = all(isinstance(item, types.LiteralType) for item in declared.items)
                if count < len(declared.items) and not is_literal:
                    found.add((read.line, read.end_line, read.end_column))
    return found


def stale_reads(function: ast.FunctionDef, narrowed: set[Place]) -> Iterator[ast.Attribute]:
    """Yield narrowed reads with a call since the narrowing, in the text or in a loop around."""
    parts = list(ast.walk(function))
    attributes = [part for part in parts if isinstance(part, ast.Attribute)]
    # What is looked into fails in the source too, if it has become None.
    looked_into = {part.value for part in parts if isinstance(part, (ast.Attribute, ast.Subscript))}
    calls = [
        end_of(part)
        for part in parts
        if isinstance(part, (ast.Yield, ast.YieldFrom))
        or (isinstance(part, ast.Call) and ast.unparse(part.func) not in CHANGE_NOTHING)
    ]
    loops = [part for part in parts if isinstance(part, (ast.For, ast.While))]
    # An assignment narrows when its value is there.
    ends = {each: end_of(each) for each in attributes}
    ends |= {
        t: end_of(part) for part in parts if isinstance(part, ast.Assign) for t in part.targets
    }
    reads = [
        each
        for each in attributes
        if isinstance(each.ctx, ast.Load) and (each.lineno, *end_of(each)) in narrowed
    ]
    for read in reads:
        if read in looked_into:
            continue
        same = [a for a in attributes if a not in reads and ast.unparse(a) == ast.unparse(read)]
        since = max((ends[a] for a in same if ends[a] < end_of(read)), default=(0, 0))
        around = [end_of(loop) for loop in loops if since < (loop.lineno, 0) < end_of(read)]
        if any(since < call < max([end_of(read), *around]) for call in calls):
            yield read


def end_of(part: ast.expr | ast.stmt) -> tuple[int, int]:
    return part.end_lineno or 0, part.end_col_offset or 0


@pytest.mark.timeout(600)
def test_no_narrowing_outlives_a_call() -> None:
    texts = {file: (ROOT / file).read_text(encoding="utf-8") for file in COMPILED}
    texts["stale.py"] = STALE
    modules = {file: file.removesuffix(".py").replace("/", ".") for file in texts}
    options = Options()
    options.export_types = options.preserve_asts = True
    options.incremental = False
    options.mypy_path = [str(ROOT)]
    result = build.build([BuildSource(f, modules[f], text) for f, text in texts.items()], options)
    found = []
    for file, text in texts.items():
        narrowed = narrowed_places(result.files[modules[file]], result.types)
        found += [
            f"{file}:{read.lineno} {ast.unparse(read)}"
            for function in ast.walk(ast.parse(text))
            if isinstance(function, ast.FunctionDef)
            for read in stale_reads(function, narrowed)
        ]
    assert found == ["stale.py:12 self.slices"], "\n".join(found)
