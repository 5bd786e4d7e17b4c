"""Describes the stored structures of whichever nodedb is imported, and their versions.

Each line is ``FORMAT: structure``, or ``version: NAME NUMBER``. As a script it prints the lines.
It imports nothing from ``tests``, so that it also runs on an unpacked release.

A structure counts as stored unless ``NOT_STORED`` has its module, so a new one cannot be forgotten.
All that a stored structure contains is stored too, such as the syntax trees in a descriptor.
"""

import ast
import enum
import importlib
import importlib.util
import inspect
import pkgutil
import re
import types
import typing
from collections.abc import Iterator
from pathlib import Path

import msgspec

from cluster.metadata.settings import WRITTEN_BY_NODES
from nodedb.storage.key_codec import KeyColumn, is_key_type, key_encoder
from nodedb.storage.row_codec import row_codec
from sql.types.catalog import type_by_name
from sql.types.io import text_input

VERSIONS = {
    "store": "nodedb.storage.store:STORE_FORMAT_VERSION",
    "cluster": "cluster.transport.config:WIRE_VERSION",
    "snapshot": "nodedb.storage.snapshot_format:SNAPSHOT_FORMAT_VERSION",
    "backup": "nodedb.backup.stream:FORMAT_VERSION",
    "repository": "nodedb.backup.repository:REPOSITORY_FORMAT",
    "archive": "nodedb.backup.log_stream:LOG_FORMAT_VERSION",
}
REPLICATED = "store+cluster"
"""The default. Other nodes get it by logs and snapshots, and backups carry the cluster version."""
FORMATS = {
    r"nodedb\.storage\.snapshot_format": "snapshot",
    r"nodedb\.storage\.(files\.|lmdb\.)?(store|wal[_.]|snapshot_|data_file|page_check)": "store",
    r"nodedb\.runtime\.health|cluster\.membership\.(catalog|lineage)": "store",
    r"nodedb\.backup\.catalog": "cluster",
    r"nodedb\.backup\.log": "archive",
    r"nodedb\.backup\.(stream|manifest|backups|chunks)|nodedb\.cli\.backup\.files": "backup",
    r"nodedb\.backup": "repository",
}
"""The versions that guard a module's structures, by the first pattern that begins its name."""
NOT_STORED = re.compile(
    r"""sql\.(ast|binder|executor|extensions|functions|parser|planner|span)
    | sql\.types\.(?!json[_.]directory)
    | cluster\.(follower_read|multiraft|swim|transport)
    | cluster\.membership\.(fitness|gossiped_status|marks|message)
    | nodedb\.(pgwire|parquet|server|session|cli(?!\.backup\.files))
    | nodedb\.backup\.(scheduled|status)
    | nodedb\.derived\.(checks\.(calls|message)|columns|fill|vectors)
    | nodedb\.kv\.(leader|locks|requests|verification|replication\.(proposal|write_throttle))
    | nodedb\.kv\.reads\.row_xmins
    | nodedb\.runtime\.(system|workers|health\.(alerts|vitals))
    | nodedb\.txn\.(global_locks|liveness|locking|participants)""",
    re.VERBOSE,
)
"""Modules whose structures are only messages, or live no longer than their process."""
ALSO_STORED = ("nodedb.session.peers.message:Recorded",)
SETTING_NAME = re.compile(r'\bSetting\(\s*[\w.]+,\s*(?:f"\{)?([A-Z_]+)\b')
"""Finds the constant that names an internal setting of the metadata group, or begins its name."""
SAMPLES = {
    "-12": "int2 int4 int8 money",
    "12": "oid xid8",
    "-1.50": "float4 float8 numeric",
    "t": "bool char",
    "aé ": "text varchar bpchar name bytea xml",
    "2020-02-03 04:05:06.7+08": "date time timetz timestamp timestamptz",
    "1 month 2 days 3 seconds": "interval",
    "0123456789abcdef0123456789abcdef": "uuid",
    '{"b": [1.0, null], "a": "x"}': "json jsonb",
    "$.a[1]": "jsonpath",
    "10.1.0.0/16": "inet cidr",
    "01:02:03:04:05:06": "macaddr macaddr8",
    "101": "bit varbit",
    "1/A": "pg_lsn",
    "(1,2)": "point tid",
    "((1,2),(3,4))": "lseg box path polygon line",
    "<(1,2),3>": "circle",
    "a:1A b": "tsvector",
    "a & !b": "tsquery",
    "[1,5)": "int4range numrange",
    "{[1,2),[4,)}": "int8multirange",
    "[0:0][1:2]={{1,NULL}}": "_int4 _text _numeric",
}
"""Values, and the types under which their bytes in a row and in a key are recorded."""


def spelled(kind: object, within: set[type]) -> str:
    """Spell an annotation alike in every Python, and add the classes in it to ``within``."""
    origin, parts = typing.get_origin(kind), typing.get_args(kind)
    if origin is typing.Literal:
        return "|".join(sorted(map(repr, parts)))
    if origin is typing.Annotated:
        return spelled(parts[0], within)
    names = [spelled(part, within) for part in parts]
    if origin in (typing.Union, types.UnionType):
        return "|".join(sorted(names))
    if origin is not None:
        return f"{origin.__name__}[{','.join(names)}]"
    if isinstance(kind, type) and kind.__module__.startswith(("nodedb.", "sql.", "cluster.")):
        within.add(kind)
    return "..." if kind is ... else kind.__name__


def class_lines(kind: type, within: set[type]) -> Iterator[str]:
    """Yield a line for a class, and one for each field. A default says what older data means."""
    name = kind.__name__
    if issubclass(kind, enum.Enum):
        yield f"{name} is one of {[member.value for member in kind]}"
    elif issubclass(kind, msgspec.Struct):
        config = kind.__struct_config__
        yield f"{name} is {'an array' if config.array_like else 'a map'}, tag {config.tag}"
        for place, field in enumerate(msgspec.structs.fields(kind)):
            default = "" if field.default is msgspec.NODEFAULT else f" = {field.default!r}"
            yield f"{name}.{place:02} {field.encode_name} {spelled(field.type, within)}{default}"
    else:
        for place, (field, hint) in enumerate(typing.get_type_hints(kind).items()):
            yield f"{name}.{place:02} {field} {spelled(hint, within)}"


def module_lines(module: types.ModuleType, within: set[type]) -> Iterator[str]:
    """Yield the layouts that have no class: packed bytes, and what decoders expect."""
    for value in list(vars(module).values()):
        owner = value.__self__ if inspect.isbuiltin(value) else value
        if isinstance(owner, msgspec.msgpack.Decoder):
            yield f"decoded {spelled(owner.type, within)}"
        elif isinstance(value, type(msgspec.Struct)) and value.__module__ == module.__name__:
            within.add(value)
    if not {"struct", "msgspec"} & vars(module).keys():
        return
    for node in ast.walk(ast.parse(inspect.getsource(module))):
        match node:
            case ast.Call(ast.Attribute(ast.Name("struct")), [ast.Constant(layout), *_]):
                yield f"packed {layout} in {module.__name__.rpartition('.')[2]}"
            case ast.Call(ast.Attribute(attr="decode"), _, [ast.keyword("type", ast.Subscript())]):
                yield f"decoded {ast.unparse(node.keywords[0].value)}"
            case ast.IfExp(_, ast.Tuple(), ast.Call(ast.Attribute(attr="decode"), _, [])):
                yield f"decoded like {ast.unparse(node.body)}"


def value_lines() -> Iterator[str]:
    for text, names in SAMPLES.items():
        for name in names.split():
            sql_type = type_by_name(name)
            row = (text_input(sql_type)(text, -1),)
            yield f"row of {name} {row_codec([sql_type], [None]).encode(row).hex()}"
            if is_key_type(sql_type):
                columns = [KeyColumn(sql_type, down, down) for down in (False, True)]
                yield f"key of {name} {key_encoder(columns)(row * 2).hex()}"


def name_lines(module_name: str) -> Iterator[str]:
    """Yield the names under which a module stores texts: internal settings and outside inputs."""
    source = Path(importlib.util.find_spec(module_name).origin).read_text(encoding="utf-8")
    for name in SETTING_NAME.findall(source):
        yield f"setting {pkgutil.resolve_name(f'{module_name}:{name}')}"
    if "\nOUTSIDE_INPUTS" in source:
        yield from (
            f"input {e.name}" for e in pkgutil.resolve_name(f"{module_name}:OUTSIDE_INPUTS")
        )


def module_names() -> Iterator[str]:
    for package in map(importlib.import_module, ("nodedb", "sql", "cluster")):
        found = pkgutil.walk_packages(package.__path__, f"{package.__name__}.")
        yield from (each.name for each in found if not each.name.endswith("__main__"))


def described() -> set[str]:
    lines = {f"version: {name} {pkgutil.resolve_name(at)}" for name, at in VERSIONS.items()}
    lines.update(f"{REPLICATED}: {line}" for line in value_lines())
    classes = {REPLICATED: set(map(pkgutil.resolve_name, ALSO_STORED))}
    lines.update(f"{REPLICATED}: setting {name}" for name in WRITTEN_BY_NODES)
    for name in module_names():
        lines.update(f"{REPLICATED}: {line}" for line in name_lines(name))
        if NOT_STORED.match(name):
            continue
        module = importlib.import_module(name)
        guard = next((f for at, f in FORMATS.items() if re.match(at, module.__name__)), REPLICATED)
        within = classes.setdefault(guard, set())
        lines.update(f"{guard}: {line}" for line in module_lines(module, within))
    for guard, within in classes.items():
        done: set[type] = set()
        while pending := within - done:
            done |= pending
            lines.update(f"{guard}: {line}" for k in pending for line in class_lines(k, within))
    # The union of all expressions stands in many fields, and gets a line of its own.
    union = spelled(pkgutil.resolve_name("sql.ast.query:Expression"), set())
    optional = "|".join(sorted([*union.split("|"), "NoneType"]))
    lines = {n.replace(union, "Expression").replace(optional, "Expression|NoneType") for n in lines}
    return lines | {f"{REPLICATED}: Expression is {union}"}


if __name__ == "__main__":
    print(*sorted(described()), sep="\n")
