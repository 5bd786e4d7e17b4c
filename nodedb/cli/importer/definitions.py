"""Tables, keys and views as a source defines them. Expressions are texts in its dialect."""

from __future__ import annotations

from dataclasses import dataclass, field

from nodedb.cli.importer.findings import SourcePlace
from nodedb.cli.importer.quoting import source_column_name
from sql.ast.deparse_names import quoted_name


def path_sql(path: list[str]) -> str:
    """Return a name with its schema as SQL."""
    return ".".join(map(quoted_name, path))


@dataclass(slots=True)
class SourceColumn:
    """A column; the source's module fills in ``type`` and what follows it."""

    name: str
    place: SourcePlace
    declared: str = ""
    """The type as it is written."""
    base: str = ""
    """Its words in lower case, without arguments."""
    arguments: list[str] = field(default_factory=list)
    is_unsigned: bool = False
    charset: str = ""
    collation: str = ""
    is_not_null: bool = False
    is_counter: bool = False
    is_hidden: bool = False
    has_zero_dates: bool = False
    default: str = ""
    on_update: str = ""
    generated: str = ""
    comment: str = ""
    span: tuple[int, int] = (0, 0)
    """Of the definition in the statement's text."""
    type: str = ""
    labels: list[str] = field(default_factory=list)
    """Of an enum that has to be made for it."""
    default_sql: str = ""
    """A default that needs no translation."""
    check_sql: str = ""
    """What the source's type allows, where ours allows more."""
    spelling: str = ""
    """How SQLite has written all its dates or times, if in one way."""

    @property
    def source_name(self) -> str:
        """Its name in MySQL or SQLite."""
        return source_column_name(self.name)


@dataclass(slots=True)
class SourceKeyPart:
    """A column or an expression of an index."""

    column: str = ""
    expression: str = ""
    prefix_length: int = 0
    collation: str = ""
    operator_class: str = ""
    is_descending: bool = False


@dataclass(slots=True)
class SourceIndex:
    """``kind``: PRIMARY, UNIQUE, INDEX, FULLTEXT, SPATIAL, VECTOR or INVERTED."""

    kind: str
    name: str
    place: SourcePlace
    parts: list[SourceKeyPart] = field(default_factory=list)
    included: list[str] = field(default_factory=list)
    where: str = ""
    comment: str = ""


@dataclass(slots=True)
class SourceReference:
    """A foreign key; ``actions`` are SQL that all dialects share."""

    name: str
    place: SourcePlace
    columns: list[str]
    parent: list[str]
    parent_columns: list[str]
    actions: str


@dataclass(slots=True)
class SourceCheck:
    """A CHECK constraint."""

    name: str
    place: SourcePlace
    condition: str


@dataclass(slots=True)
class SourceTable:
    """A table. ``remarks``: what of its definition has no counterpart here."""

    path: list[str]
    place: SourcePlace
    columns: list[SourceColumn] = field(default_factory=list)
    indexes: list[SourceIndex] = field(default_factory=list)
    references: list[SourceReference] = field(default_factory=list)
    checks: list[SourceCheck] = field(default_factory=list)
    options: dict[str, str] = field(default_factory=dict)
    remarks: list[str] = field(default_factory=list)
    comment: str = ""
    next_number: int = 1

    @property
    def name(self) -> str:
        """Its name without the schema."""
        return self.path[-1]

    @property
    def sql(self) -> str:
        """Its name as SQL."""
        return path_sql(self.path)

    @property
    def primary_key(self) -> SourceIndex | None:
        """Its primary key."""
        return next((index for index in self.indexes if index.kind == "PRIMARY"), None)

    def column(self, name: str) -> SourceColumn | None:
        """Return a column by its name."""
        return next((column for column in self.columns if column.name == name), None)


@dataclass(slots=True)
class SourceView:
    """A view. ``options`` stand before AS, ``ending`` behind the query."""

    name: str
    place: SourcePlace
    columns: list[str]
    query: str
    options: str = ""
    ending: str = ""
    comment: str = ""
