"""DROP of every kind of object that PostgreSQL has, those that nodedb has not included.

Source: PostgreSQL docs, "SQL Commands", the DROP statements.
"""

from typing import Final

from msgspec.structs import replace

from sql.ast.ddl import Drop, ObjectKind
from sql.ast.drops import DropDetail, ForeignKind
from sql.ast.query import QualifiedName, TypeName
from sql.ast.utility import Statement
from sql.parser.cursor import COL_ID, TYPE_FUNCTION_NAME, qualified
from sql.parser.enums import EnumParser
from sql.parser.expressions import OPERATOR_TOKENS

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
    ("user mapping", "user mapping", "user mapping"),
)
"""(words, kind, what follows)."""
_MODES: Final = ("in", "out", "inout", "variadic")


class DropParser(EnumParser):
    """DROP, and names of functions with their arguments."""

    __slots__ = ()

    def parse_drop(self) -> Statement:
        """DROP of anything."""
        start = self.pos
        self.pos += 1
        word = self.kinds[self.pos]
        following = self.kinds[self.pos + 1]
        if word in ("role", "group") or (word == "user" and following != "mapping"):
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
            items = self._detailed(form)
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

    def _detailed(self, form: str) -> tuple[tuple[QualifiedName, DropDetail], ...]:
        match form:
            case "types":
                return self.parse_list(self._dropped_type)
            case "routines":
                return self.parse_list(self._routine)
            case "aggregates":
                return self.parse_list(self._aggregate)
            case "operators":
                return self.parse_list(self._operator)
            case "on relation":
                return (self._on_relation(),)
            case "using method":
                return (self._using_method(),)
            case "cast":
                return (self._cast_types(),)
            case "transform":
                return (self._transform(),)
            case _:
                return (self._user_mapping(),)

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
        node = self._argument_type()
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

    def _cast_types(self) -> tuple[QualifiedName, DropDetail]:
        self.expect("(")
        source = self._argument_type()
        self.expect("as")
        target = self._argument_type()
        self.expect(")")
        return QualifiedName("cast"), DropDetail((source, target))

    def _transform(self) -> tuple[QualifiedName, DropDetail]:
        self.expect("for")
        node = self._argument_type()
        self.expect("language")
        return QualifiedName("transform"), DropDetail((node,), method=self.parse_name())

    def _user_mapping(self) -> tuple[QualifiedName, DropDetail]:
        self.expect("for")
        at = self.pos
        if self.accept("user"):
            role = ""
        else:
            spec = self.parse_role_spec()
            role = spec.name if spec.kind == "name" else ""
        name = QualifiedName(role, span=self.token_span(at))
        self.expect("server")
        return name, DropDetail(method=self.parse_name())

    def _routine(self) -> tuple[QualifiedName, DropDetail]:
        """function_with_argtypes; without the list of arguments there must be one such name."""
        start = self.pos
        if self.kinds[start] in COL_ID:
            parts = list(self.parse_any_name())
        else:
            parts = [self.parse_non_reserved()]
        name = qualified(parts, self.span(start))
        if not self.accept("("):
            return name, DropDetail()
        arguments = () if self.kinds[self.pos] == ")" else self.parse_list(self._dropped_argument)
        self.expect(")")
        return name, DropDetail(tuple(a for a in arguments if a is not None))

    def _dropped_argument(self) -> TypeName | None:
        """func_arg: ``[mode] [name] [mode] type``; None for one that is only put out."""
        mode = self.accept_any(_MODES)
        at = self.pos
        node = None
        if (
            self.kinds[at] not in COL_ID
            or self.kinds[at + 1] in (",", ")", ".", "(", "[")
            or (self.kinds[at] == "double" and self.kinds[at + 1] == "precision")
        ):
            node = self._argument_type()
        elif self.kinds[at + 1] not in _MODES:
            # A word may be the argument's name, or begin a type of several words.
            node = self._argument_type()
            if self.kinds[self.pos] not in (",", ")"):
                self.pos, node = at, None
        if node is None:
            self.pos = at + 1
            mode = mode or self.accept_any(_MODES)
            node = self._argument_type()
        return None if mode == "out" else node

    def _argument_type(self) -> TypeName:
        at = self.pos
        node = self.parse_type_name()
        first = at + (self.kinds[at] == "setof")
        is_written = self.kinds[first] in TYPE_FUNCTION_NAME and self.kinds[first] != "double"
        # A type's own key words mean the catalog's, which notices say.
        return node if is_written else replace(node, schema="pg_catalog")

    def _aggregate(self) -> tuple[QualifiedName, DropDetail]:
        """aggregate_with_argtypes: ``name (* | [arguments] [ORDER BY arguments])``."""
        start = self.pos
        parts = list(self.parse_any_name())
        name = qualified(parts, self.span(start))
        self.expect("(")
        arguments: list[TypeName | None] = []
        if not self.accept("*"):
            if self.kinds[self.pos] != "order":
                arguments += self.parse_list(self._dropped_argument)
            if self.accept_all("order", "by"):
                arguments += self.parse_list(self._dropped_argument)
        self.expect(")")
        return name, DropDetail(tuple(a for a in arguments if a is not None))

    def _operator(self) -> tuple[QualifiedName, DropDetail]:
        """operator_with_argtypes: ``[schema.]operator (type | NONE, type | NONE)``."""
        start = self.pos
        parts: list[str] = []
        while self.kinds[self.pos] in COL_ID:
            parts.append(self.parse_name())
            self.expect(".")
        self.expect_any(OPERATOR_TOKENS)
        parts.append(self.values[self.pos - 1])
        name = qualified(parts, self.span(start))
        self.expect("(")
        left = None if self.accept("none") else self._argument_type()
        if self.kinds[self.pos] == ")":
            error = self.error_at("missing argument", self.pos)
            error.hint = "Use NONE to denote the missing argument of a unary operator."
            raise error
        self.expect(",")
        right = None if self.accept("none") else self._argument_type()
        self.expect(")")
        return name, DropDetail((left, right))
