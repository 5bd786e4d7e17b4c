"""The variables that a piece of SQL names: as the binder sees them, and as generated code does.

Each becomes a parameter. A record's field is one of its own, so that ``WHERE id = NEW.id`` is
planned like any lookup by key, and no row is made to read one value.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Any

from sql.ast.query import ColumnRef, CurrentOf, Parameter, Star
from sql.ast.walk import walk
from sql.binder.scopes.names import Conflict, ProgramVariable
from sql.errors import SqlError
from sql.functions.collated_fields import CollatedField
from sql.plpgsql.arrays import settled
from sql.plpgsql.records import assigned
from sql.plpgsql.syntax import PlVariable, VariableRef, VisibleNames
from sql.types.catalog import OID, RECORD, TEXT, UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from sql.ast.node import Node
    from sql.planner.compiler.codegen import Writer


def mentioned_in(tree: Node, names: VisibleNames) -> Iterator[VariableRef]:
    """Yield what the names of a tree would mean as variables."""
    for node in walk(tree):
        match node:
            case ColumnRef():
                found = names.find(node.parts)
            case Star():
                found = names.find((*node.qualifier, "*"))
            case Parameter():
                found = names.find((f"${node.number}",))
            case CurrentOf():
                found = names.find((node.cursor,))
            case _:
                continue
        if found is not None:
            yield _reference(*found)


def _reference(variable: PlVariable, rest: Sequence[str]) -> VariableRef:
    return VariableRef(variable, rest[0] if rest and rest[0] != "*" else "")


class Mentions:
    """A ``VariableResolver`` for one set of ``shapes``: layouts of records, types of operands.

    All parameters are numbered beforehand, since a utility statement is bound only when it runs.
    """

    def __init__(
        self,
        names: VisibleNames,
        references: Sequence[VariableRef],
        shapes: dict[PlVariable, Any],
        conflict: Conflict,
    ) -> None:
        self.conflict = conflict
        self.shapes = shapes
        self.parameters: dict[VariableRef, ProgramVariable] = {}
        self.columns: list[ProgramVariable] = []
        """Results of a query, which a tree made by the compiler names as $-1, $-2..."""
        self._names = names
        for reference in references:
            # What a record lacks may be a table's column; the binder asks again if it is not.
            with suppress(SqlError):
                self.parameters[reference] = self.parameter(reference)

    def named(self, parts: tuple[str, ...]) -> tuple[ProgramVariable, int] | None:
        """Find the variable that a dotted name begins with, and how many parts name it."""
        found = self._names.find(parts)
        if found is None or len(found[1]) > 1:
            return None
        reference = _reference(*found)
        parameter = self.parameter(reference)
        if reference in self.parameters:
            return parameter, len(parts) - (parts[-1] == "*")
        # The name is not in the program's text: the binder has spelled out ``record.*``.
        whole = self.parameters.get(VariableRef(reference.variable))
        return None if whole is None else (whole, len(parts) - 1)

    def numbered(self, number: int) -> ProgramVariable | None:
        """Find ``$number``."""
        if number < 0:
            return self.columns[-number - 1]
        found = self.named((f"${number}",))
        return None if found is None else found[0]

    def parameter(self, reference: VariableRef) -> ProgramVariable:
        """Describe a variable or field; 55000 and 42703 for a field that is not there."""
        if reference in self.parameters:
            return self.parameters[reference]
        (variable, field), index = reference, len(self.parameters)
        if variable.kind == "scalar":
            return ProgramVariable(
                index, variable.type, variable.typmod, collation=variable.collation
            )
        shape = self.shapes.get(variable)
        if variable.kind == "operand":
            return ProgramVariable(index, self.shapes[variable])
        if not field:
            sql_type, fields = (RECORD, None) if shape is None else (shape.type, shape.fields)
            return ProgramVariable(index, sql_type, fields=fields, record_name=variable.name)
        layout = assigned(variable, shape)
        if field == "tableoid" and field not in layout.names and layout.type is not RECORD:
            return ProgramVariable(index, OID)
        position = layout.position(variable, field)
        _, sql_type, typmod = found = layout.fields[position]
        return ProgramVariable(
            index,
            TEXT if sql_type is UNKNOWN else sql_type,
            typmod,
            collation=found.collation if isinstance(found, CollatedField) else "",
            attribute=None if layout.type is RECORD else (layout.type, position),
        )

    def code(self, writer: Writer, reference: VariableRef) -> str:
        """Return the source that reads a parameter from the frame ``v``."""
        variable, field = reference
        value = f"v[{variable.slot:d}]"
        if variable.type.is_array:
            return f"{writer.constant(settled)}(v, {variable.slot:d})"
        layout = self.shapes[variable] if variable.is_record else None
        if layout is None:
            return value
        if not field:
            return f"{writer.constant(layout)}.datum({value})"
        if field not in layout.names:
            return writer.constant(layout.type.base.oid)
        return f"({value} and {value}[{layout.names.index(field):d}])"

    def tuple_code(self, writer: Writer) -> str:
        """Return the source that makes a tuple of all parameters."""
        return f"({''.join(f'{self.code(writer, each)}, ' for each in self.parameters)})"
