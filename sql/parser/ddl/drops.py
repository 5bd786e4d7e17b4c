"""DROP of every kind of object that PostgreSQL has, those that nodedb has not included.

Source: PostgreSQL docs, "SQL Commands", the DROP statements.
"""

from typing import Final

from sql.ast.ddl import Drop
from sql.ast.drops import DropDetail, ForeignKind, ObjectKind
from sql.ast.query import QualifiedName
from sql.ast.utility import Statement
from sql.parser.ddl.enums import EnumParser

_KINDS: Final[tuple[tuple[str, ObjectKind | ForeignKind, str], ...]] = (
    ("table", "table", "names"),
    ("sequence", "sequence", "names"),
    ("view", "view", "names"),
    ("materialized view", "materialized view", "names"),
    ("index", "index", "names"),
    ("foreign table", "foreign table", "names"),
    ("collation", "collation", "names"),
    ("conversion", "conversion", "names"),
    ("statistics", "statistics", "names"),
    ("text search parser", "text search parser", "names"),
    ("text search dictionary", "text search dictionary", "names"),
    ("text search template", "text search template", "names"),
    ("text search configuration", "text search configuration", "names"),
    ("schema", "schema", "plain names"),
    ("extension", "extension", "plain names"),
    ("language", "language", "plain names"),
    ("procedural language", "language", "plain names"),
    ("access method", "access method", "plain names"),
    ("event trigger", "event trigger", "plain names"),
    ("foreign data wrapper", "foreign data wrapper", "plain names"),
    ("publication", "publication", "plain names"),
    ("server", "server", "plain names"),
    ("subscription", "subscription", "plain name"),
    ("tablespace", "tablespace", "name alone"),
    ("type", "type", "types"),
    ("domain", "domain", "types"),
    ("trigger", "trigger", "on relation"),
    ("rule", "rule", "on relation"),
    ("policy", "policy", "on relation"),
    ("function", "function", "routines"),
    ("procedure", "procedure", "routines"),
    ("routine", "routine", "routines"),
    ("aggregate", "aggregate", "aggregates"),
    ("operator class", "operator class", "using method"),
    ("operator family", "operator family", "using method"),
    ("operator", "operator", "operators"),
    ("cast", "cast", "cast"),
    ("transform", "transform", "transform"),
)
"""(words, kind, what follows)."""
_LISTED: Final = frozenset(("types", "routines", "aggregates", "operators"))


class DropParser(EnumParser):
    """DROP, and what names an object in it and in COMMENT."""

    __slots__ = ()

    def parse_drop(self) -> Statement:
        """DROP of anything."""
        start = self.pos
        self.pos += 1
        word = self.kinds[self.pos]
        following = self.kinds[self.pos + 1]
        if word in ("role", "group", "user"):
            self.pos += 1
            return self.parse_drop_role(start)
        if word == "owned":
            self.pos += 1
            return self.parse_drop_owned(start)
        if word == "database":
            return self._drop_database(start)
        for words, kind, form in _KINDS:
            if self.accept_all(*words.split()):
                return self._drop_kind(start, kind, form)
        if word in ("text", "foreign", "event", "access", "materialized", "procedural"):
            self.pos += 2 if word == "text" and following == "search" else 1
        raise self.unexpected()

    def _drop_kind(self, start: int, kind: ObjectKind | ForeignKind, form: str) -> Drop:
        concurrently = kind == "index" and self.accept("concurrently")
        if_exists = self.accept_if_exists()
        details: tuple[DropDetail, ...] = ()
        if form == "names":
            names = self.parse_list(self.parse_dotted_name)
        elif form == "plain names":
            names = self.parse_list(self.parse_single_name)
        elif form in ("plain name", "name alone"):
            names = (self.parse_single_name(),)
        else:
            items = (
                self.parse_list(lambda: self.parse_object(form))
                if form in _LISTED
                else (self.parse_object(form),)
            )
            names, details = tuple(n for n, _ in items), tuple(d for _, d in items)
        behavior = "restrict" if form == "name alone" else self.parse_behavior()
        return Drop(
            kind,
            names,
            if_exists,
            behavior,
            concurrently=concurrently,
            span=self.span(start),
            details=details,
        )

    def parse_any_object(self) -> tuple[str, QualifiedName, DropDetail]:
        """Parse a kind of object, and what names one of them."""
        for words, kind, form in _KINDS:
            if not self.accept_all(*words.split()):
                continue
            if form == "names":
                return kind, self.parse_dotted_name(), DropDetail()
            if "name" in form:
                return kind, self.parse_single_name(), DropDetail()
            return kind, *self.parse_object(form)
        raise self.unexpected()

    def parse_object(self, form: str) -> tuple[QualifiedName, DropDetail]:
        """Parse what names one object, in a form of ``_KINDS``."""
        match form:
            case "types":
                return self._dropped_type()
            case "routines":
                return self.parse_routine_signature()
            case "aggregates":
                return self.parse_aggregate_signature()
            case "operators":
                return self.parse_operator_signature()
            case "on relation":
                return self._on_relation()
            case "using method":
                return self._using_method()
            case "cast":
                return (QualifiedName("cast"), DropDetail(self.parse_cast_types()))
            case _:
                return self._transform()

    def _drop_database(self, start: int) -> Drop:
        self.pos += 1
        if_exists = self.accept_if_exists()
        name = self.parse_single_name()
        force = False
        has_with = self.accept("with")
        if has_with or self.kinds[self.pos] == "(":
            self.expect("(")
            self.expect("force")
            while self.accept(","):
                self.expect("force")
            self.expect(")")
            force = True
        return Drop("database", (name,), if_exists, force=force, span=self.span(start))

    # --- what names one object ---

    def _dropped_type(self) -> tuple[QualifiedName, DropDetail]:
        node = self.parse_shown_type()
        name = node.name + "[]" * node.array_dimensions
        return QualifiedName(name, node.schema, span=node.span), DropDetail((node,))

    def _on_relation(self) -> tuple[QualifiedName, DropDetail]:
        name = self.parse_single_name()
        self.expect("on")
        return name, DropDetail(relation=self.parse_dotted_name())

    def _using_method(self) -> tuple[QualifiedName, DropDetail]:
        name = self.parse_dotted_name()
        self.expect("using")
        return name, DropDetail(method=self.parse_name())

    def _transform(self) -> tuple[QualifiedName, DropDetail]:
        self.expect("for")
        node = self.parse_shown_type()
        self.expect("language")
        return QualifiedName("transform"), DropDetail((node,), method=self.parse_name())
