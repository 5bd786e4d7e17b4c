"""The grammar of DECLARE, and the variables that a body has without it."""

from typing import Final

from sql.ast.query import TypeName
from sql.errors import (
    DatatypeMismatch,
    DuplicateAlias,
    FeatureNotSupported,
    InvalidFunctionDefinition,
    NullValueNotAllowed,
    SqlError,
    UndefinedObject,
)
from sql.functions.texts.collated import collatable
from sql.parser import parse_type_name
from sql.plpgsql.declared_types import DeclaredType, is_pseudo_type
from sql.plpgsql.frame import FIRST_VARIABLE, FOUND
from sql.plpgsql.reader import BodyReader
from sql.plpgsql.syntax import CursorDeclaration, JumpLabel, PlVariable
from sql.types.catalog import BOOL, INT4, NAME, OID, RECORD, REFCURSOR, TEXT, is_row

assert TEXT.array is not None
_SPECIAL_VARIABLES: Final = {
    "trigger": {
        "new": RECORD,
        "old": RECORD,
        "tg_name": NAME,
        "tg_when": TEXT,
        "tg_level": TEXT,
        "tg_op": TEXT,
        "tg_relid": OID,
        "tg_relname": NAME,
        "tg_table_name": NAME,
        "tg_table_schema": NAME,
        "tg_nargs": INT4,
        "tg_argv": TEXT.array,
    },
    "event_trigger": {"tg_event": TEXT, "tg_tag": TEXT},
}
_AFTER_TYPE: Final = (";", "collate", "not", "=", ":=", "default")


class DeclarationParser(BodyReader):
    """Variables, aliases and cursors."""

    def next_slot(self) -> int:
        """Return the first slot that no variable has."""
        if not self.variables:
            return FIRST_VARIABLE
        last = self.variables[-1]
        return last.slot + (1 if last.kind == "scalar" else 2)

    def declare(self, name: str, declared: DeclaredType) -> PlVariable:
        """Make a variable that is visible from here on."""
        sql_type, typmod, collation = declared
        if is_pseudo_type(sql_type):
            raise FeatureNotSupported(f'variable "{name}" has pseudo-type {sql_type.display_name}')
        variable = PlVariable(name, self.next_slot(), sql_type, typmod, line=self.line)
        if is_row(sql_type):
            variable.kind = "record"
        elif collatable(sql_type):
            variable.collation = collation or self.source.collation
        self.variables.append(variable)
        self.names = self.names.with_name(name, variable)
        return variable

    def declare_outermost(self) -> list[PlVariable]:
        """Make the special variables and the parameters; return those."""
        source, parameters = self.source, []
        for number, parameter in enumerate(source.parameters, 1):
            if parameter.name in self.names.variables:
                message = f'parameter name "{parameter.name}" used more than once'
                raise InvalidFunctionDefinition(message)
            variable = self.declare(parameter.name or f"${number}", DeclaredType(parameter.type))
            self.names = self.names.with_name(f"${number}", variable)
            parameters.append(variable)
        if self.types.has_polymorphic_result and not self.has_outputs:
            self.declare("$0", DeclaredType(source.result_type))
        for name, sql_type in _SPECIAL_VARIABLES.get(source.kind, {}).items():
            self.declare(name, DeclaredType(sql_type))
        self.names = self.names.with_name("found", PlVariable("found", FOUND, BOOL))
        return parameters

    @property
    def has_outputs(self) -> bool:
        """Tell whether the result consists of parameters."""
        return any(parameter.is_output for parameter in self.source.parameters)

    def declarations(self) -> tuple[PlVariable, ...]:
        """Parse what stands between DECLARE and BEGIN."""
        first = len(self.variables)
        while self.word() != "begin":
            if self.word() == "<<":
                message = "block label must be placed before DECLARE, not after"
                raise self.error_at(message, self.pos)
            if self.take("declare"):
                continue
            self.note_line()
            name = self._new_name()
            if self.take("alias"):
                self._alias(name)
            elif self.word() in ("no", "scroll", "cursor"):
                self._cursor(name)
            else:
                self._variable(name)
            self.need(";")
        return tuple(self.variables[first:])

    def _new_name(self) -> str:
        start = self.pos
        name = self.identifier()
        if name in self.names.variables:
            raise self.error_near("duplicate declaration", start)
        if self.on_shadowing is not None and self.names.find((name,)) is not None:
            message = f'variable "{name}" shadows a previously defined variable'
            self.on_shadowing(DuplicateAlias(message, span=self.token_span(start)))
        return name

    def _alias(self, name: str) -> None:
        self.need("for")
        start = self.pos
        parts = self.dotted_name()
        found = self.names.find(parts)
        if found is None:
            message = f'variable "{".".join(parts)}" does not exist'
            raise UndefinedObject(message, span=self.span(start))
        self.names = self.names.with_name(name, found[0])

    def _variable(self, name: str) -> None:
        is_constant = bool(self.take("constant"))
        declared = self._collated(self._type())
        span = self.token_span(self.pos)
        is_not_null = bool(self.take("not") and self.need("null"))
        default = self.sql(";") if self.take(":=", "=", "default") else None
        variable = self.declare(name, declared)
        if is_not_null and default is None:
            raise NullValueNotAllowed(
                f'variable "{name}" must have a default value, since it\'s declared NOT NULL',
                span=span,
            )
        variable.is_constant, variable.is_not_null = is_constant, is_not_null
        variable.default = default

    def _collated(self, declared: DeclaredType) -> DeclaredType:
        span = self.token_span(self.pos)
        if not self.take("collate"):
            return declared
        collation = self.types.collation(self.dotted_name())
        if not collatable(declared.type):
            message = f"collations are not supported by type {declared.type.display_name}"
            raise DatatypeMismatch(message, span=span)
        return declared._replace(collation=collation)

    def scroll_option(self) -> bool | None:
        """Parse ``[[NO] SCROLL]``."""
        if self.take("no"):
            self.need("scroll")
            return False
        return True if self.take("scroll") else None

    def _cursor(self, name: str) -> None:
        scroll = self.scroll_option()
        self.need("cursor")
        outer = self.open_scope(JumpLabel(name))
        parameters: tuple[PlVariable, ...] = ()
        if self.take("("):
            parameters = self.parse_list(lambda: self.declare(self._new_name(), self._type()))
            self.need(")")
        self.need("for", "is")
        query = self.sql(";", kind="SQL statement")
        self.names = outer
        variable = self.declare(name, DeclaredType(REFCURSOR))
        variable.cursor = CursorDeclaration(query, parameters, scroll)

    def _type(self) -> DeclaredType:
        start, depth = self.pos, 0
        copied = self._copied_type() if self.is_identifier() else None
        if copied is not None:
            return _array_of(copied) if self._takes_array_bounds() else copied
        self.pos = start
        while (word := self.word()) not in _AFTER_TYPE and (depth or word not in (",", ")")):
            if word in ("EOF", "ERROR"):
                message = "mismatched parentheses" if depth else "incomplete data type declaration"
                raise self.fault(message)
            depth += (word == "(") - (word == ")")
            self.pos += 1
        if self.pos == start:
            raise self.fault("missing data type declaration")
        text = self.text[self.starts[start] : self.starts[self.pos]]
        try:
            return self.types.named(_type_name(text))
        except SqlError as error:
            error.position = self.starts[start] + max(error.position, 1)
            raise

    def _takes_array_bounds(self) -> bool:
        """Parse ``[ARRAY] [[n]] ...``, and tell whether any of that was there."""
        is_array = bool(self.take("array"))
        while self.take("["):
            self.take("ICONST")
            self.need("]", message='syntax error, expected "]"')
            is_array = True
        return is_array

    def _copied_type(self) -> DeclaredType | None:
        """Parse ``name%TYPE`` or ``name%ROWTYPE``."""
        parts = self.dotted_name()
        attribute = self.take("%") and self.take("type", "rowtype")
        if not attribute:
            return None
        if attribute == "rowtype":
            return self.types.of_relation(parts)
        found = self.names.find(parts)
        if found is None or found[1]:
            return self.types.of_column(parts)
        variable = found[0]
        return DeclaredType(variable.type, variable.typmod, variable.collation)


def _array_of(element: DeclaredType) -> DeclaredType:
    sql_type = element.type
    if sql_type.base.is_array:
        return element
    if sql_type.array is None:
        raise UndefinedObject(f"could not find array type for data type {sql_type.display_name}")
    return element._replace(type=sql_type.array)


def _type_name(text: str) -> TypeName:
    try:
        return parse_type_name(text)
    except SqlError as error:
        raise error.add_context(f'invalid type name "{text}"') from None
