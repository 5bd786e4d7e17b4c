"""pg_depend: what goes, or stands in the way, when an object is dropped. pg_dump sorts by it.

Source: PostgreSQL docs, "pg_depend".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import ColumnRef
from sql.ast.walk import walk
from sql.catalog.base import InSchema, TypeDescriptor
from sql.catalog.descriptor import Sequence, Table, View
from sql.catalog.descriptors.foreign import (
    SERVER_CATALOG_OID,
    ForeignDataWrapper,
    ForeignServer,
    UserMapping,
)
from sql.catalog.descriptors.hash_classes import HashClass
from sql.catalog.descriptors.publications import PublicationMember, PublishedTable
from sql.catalog.descriptors.routines import EventTrigger, Routine, UserCast, UserOperator
from sql.catalog.descriptors.text_search import TextSearchObject, built_in_objects
from sql.catalog.descriptors.user_types import Composite, Domain, Multirange, Range
from sql.catalog.inheritance.partitioned_indexes import all_indexes, find_index
from sql.catalog.listed.key_triggers import trigger_oids
from sql.catalog.listed.not_nulls import listed_not_nulls, oid_of_not_null
from sql.catalog.listed.system_oids import (
    LANGUAGE_OIDS,
    PG_AM,
    PG_AMOP,
    PG_AMPROC,
    PG_ATTRDEF,
    PG_CLASS,
    PG_COLLATION,
    PG_CONSTRAINT,
    PG_DEFAULT_ACL,
    PG_EXTENSION,
    PG_LANGUAGE,
    PG_NAMESPACE,
    PG_OPCLASS,
    PG_POLICY,
    PG_PROC,
    PG_REWRITE,
    PG_STATISTIC_EXT,
    PG_TRIGGER,
    PG_TYPE,
    catalog_of,
    default_oid,
    rule_oid,
)
from sql.catalog.lookup.row_types import attributes_in
from sql.catalog.packaging.extensions import Extension
from sql.functions.naming.listed import cast_of, routines_of
from sql.system_catalogs.producers.index_classes import (
    extension_class_oid,
    members_of,
    support_functions,
)
from sql.system_catalogs.producers.older_operators import with_implied_operators
from sql.system_catalogs.producers.references import (
    Reference,
    column_references,
    distinct,
    routine_references,
    tree_references,
    users_collations,
    users_objects,
)
from sql.system_catalogs.producers.relations import attribute_numbers, key_collation_of
from sql.system_catalogs.registry import Record, system_table
from sql.types.catalog import ROW_ARRAY_OFFSET
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from sql.ast.query import Expression
    from sql.catalog.base import Descriptor
    from sql.catalog.descriptor import ForeignKey, Index
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.system_catalogs.catalog_view import CatalogView

    Edges = Iterator[tuple[Reference, str, Iterable[Reference]]]
    """(an object, deptype, what it depends on in that way)"""

_COLUMNS: Final = (
    "classid",
    "objid",
    "objsubid",
    "refclassid",
    "refobjid",
    "refobjsubid",
    "deptype",
)
_FIRST_UNPINNED_ID: Final = 12000
"""PostgreSQL records what depends on the built-in objects from here on, such as its stemmers."""


@system_table("pg_depend")
def pg_depend(view: CatalogView) -> Iterator[Record]:
    """Dependencies between objects of the database."""
    for dependent, kind, references in _all_edges(view):
        for reference in distinct(references):
            yield dict(zip(_COLUMNS, (*dependent, *reference, kind), strict=True))


def _all_edges(view: CatalogView) -> Edges:
    for subject in view.subjects:
        yield from _edges(view.snapshot, with_implied_operators(view, subject))
        is_view = isinstance(subject, View) or (isinstance(subject, Table) and subject.stored_query)
        if is_view and Change.VIEW_RULE_DEPENDENCY not in view.postgres.changes:
            yield (
                Reference(PG_REWRITE, rule_oid(subject.id)),
                "n",
                [Reference(PG_CLASS, subject.id)],
            )
        if isinstance(subject, Table | Domain):
            yield from _not_nulls(view, subject)
        elif isinstance(subject, Extension):
            own = [Reference(PG_EXTENSION, subject.id)]
            yield from ((each, "e", own) for each in _implied_members(view, subject))
    for role in () if view.is_part else view.roles:
        for entry in role.default_acls:
            if entry.database_id == view.database_id and entry.schema_id:
                schema = Reference(PG_NAMESPACE, entry.schema_id)
                yield Reference(PG_DEFAULT_ACL, entry.id), "a", [schema]


def _implied_members(view: CatalogView, extension: Extension) -> Iterator[Reference]:
    """Yield what has no descriptor, and is a member because it comes with one."""
    has_types = Change.IMPLIED_MEMBERS in view.postgres.changes
    for member in map(view.snapshot.get, extension.member_ids):
        if isinstance(member, Range | Multirange):
            yield from (Reference(PG_PROC, each) for each in member.constructor_ids)
        if has_types and isinstance(member, TypeDescriptor):
            yield Reference(PG_TYPE, member.array_id)
        elif has_types and isinstance(member, Table | View):
            yield from (Reference(PG_TYPE, member.id + each) for each in (0, ROW_ARRAY_OFFSET))


def _not_nulls(view: CatalogView, owner: Table | Domain) -> Edges:
    for position in listed_not_nulls(owner, view.postgres):
        is_table = isinstance(owner, Table)
        holder = _columns(owner, [position]) if is_table else [Reference(PG_TYPE, owner.id)]
        yield Reference(PG_CONSTRAINT, oid_of_not_null(owner, position)), "a", holder


def _edges(snapshot: CatalogSnapshot, subject: Descriptor) -> Edges:
    own = Reference(catalog_of(subject), subject.id)
    if isinstance(subject, InSchema):
        yield own, "n", [Reference(PG_NAMESPACE, subject.schema_id)]
    for position, attribute in enumerate(attributes_in(subject) or ()):
        if types := users_objects(PG_TYPE, attribute.type_oid):
            yield _columns(subject, [position])[0], "n", types
    match subject:
        case Table() | View():
            yield from _relation(snapshot, subject)
        case Sequence(owned_by=(table_id, position)):
            kind = "i" if subject.identity else "a"
            yield own, kind, column_references(snapshot, [(table_id, position)])
        case TypeDescriptor():
            yield from _type(snapshot, subject)
        case Routine():
            yield own, "n", routine_references(snapshot, subject)
            if subject.language not in ("internal", "c", "sql"):
                yield own, "n", [Reference(PG_LANGUAGE, LANGUAGE_OIDS[subject.language])]
        case UserOperator():
            yield own, "n", users_objects(PG_TYPE, *subject.signature, subject.result_oid)
            functions = subject.function_id, subject.restrict_id, subject.join_id
            yield own, "n", users_objects(PG_PROC, *functions)
        case UserCast() | EventTrigger():
            yield own, "n", users_objects(PG_TYPE, *subject.signature)
            yield own, "n", users_objects(PG_PROC, subject.function_id)
        case PublicationMember():
            ends = filter(None, map(snapshot.get, subject.signature))
            yield own, "a", [Reference(catalog_of(each), each.id) for each in ends]
            if isinstance(subject, PublishedTable):  # A column in both has two rows.
                for places in (subject.columns, [at for _, at in subject.condition_columns]):
                    columns = [(subject.member_id, at) for at in places]
                    yield own, "n", column_references(snapshot, columns)
        case HashClass():
            yield own, "n", users_objects(PG_TYPE, subject.type_oid)
            if subject.operator_id:
                yield Reference(PG_AMOP, subject.id), "i", [own]
            for row in support_functions(subject):
                yield Reference(PG_AMPROC, row["oid"]), "i", [own]
                yield Reference(PG_AMPROC, row["oid"]), "n", users_objects(PG_PROC, row["amproc"])
        case TextSearchObject() | ForeignDataWrapper() | ForeignServer() | UserMapping():
            oids = [need.on for need in subject.needed]
            if isinstance(subject, TextSearchObject):
                oids += (need.on for need in subject.needs() if need.on >= _FIRST_UNPINNED_ID)
            needed = filter(None, (snapshot.get(on) or built_in_objects().get(on) for on in oids))
            yield own, "n", [Reference(catalog_of(each), each.id) for each in needed]
        case Extension():
            for member in filter(None, map(snapshot.get, subject.member_ids)):
                yield Reference(catalog_of(member), member.id), "e", [own]
            yield from ((Reference(*member), "e", [own]) for member in members_of(subject))
            if subject.home_id:
                yield own, "n", [Reference(PG_NAMESPACE, subject.home_id)]
            yield own, "n", [Reference(PG_EXTENSION, each) for each in subject.required_ids]
        case _:
            pass


def _columns(owner: Descriptor, positions: Iterable[int]) -> list[Reference]:
    return [Reference(PG_CLASS, owner.id, each) for each in attribute_numbers(owner, positions)]


def _columns_in(relation: Table | View, *trees: Expression | None) -> list[Reference]:
    """Refer to the columns that expressions over one relation read."""
    nodes = (node for tree in trees if tree is not None for node in walk(tree))
    names = {node.parts[-1] for node in nodes if isinstance(node, ColumnRef)}
    if isinstance(relation, Table):
        named = filter(None, map(relation.column_by_name.get, names))
        return _columns(relation, sorted(column.position for column in named))
    return _columns(relation, (at for at, c in enumerate(relation.columns) if c.name in names))


def _type(snapshot: CatalogSnapshot, subject: TypeDescriptor) -> Edges:
    own = Reference(PG_TYPE, subject.id)
    yield Reference(PG_TYPE, subject.array_id), "i", [own]
    if isinstance(subject, Domain | Range):
        yield own, "n", users_collations(subject.collation)
    if isinstance(subject, Composite):
        yield Reference(PG_CLASS, subject.id), "i", [own]
        yield from _collated_columns(subject)
    elif isinstance(subject, Domain):
        yield (
            own,
            "n",
            (
                *users_objects(PG_TYPE, subject.base_oid),
                *tree_references(snapshot, subject.default),
            ),
        )
        for check in subject.checks:
            yield Reference(PG_CONSTRAINT, check.id), "a", [own]
            yield (
                Reference(PG_CONSTRAINT, check.id),
                "n",
                tree_references(snapshot, check.expression),
            )
    elif isinstance(subject, Range):
        yield own, "n", users_objects(PG_TYPE, subject.subtype_oid)
        yield own, "n", users_objects(PG_PROC, subject.difference_oid)
    elif isinstance(subject, Multirange):
        yield own, "i", [Reference(PG_TYPE, subject.range_id)]
    for constructor in routines_of(snapshot, subject):
        yield from _edges(snapshot, constructor)
        yield Reference(PG_PROC, constructor.id), "i", [own]
    if cast := cast_of(subject):
        yield from ((dependent, "i", on) for dependent, _, on in _edges(snapshot, cast))


def _collated_columns(owner: Table | View | Composite) -> Edges:
    for position, attribute in enumerate(attributes_in(owner) or ()):
        if attribute.collation and (used := users_collations(attribute.collation)):
            yield _columns(owner, [position])[0], "n", used


def _relation(snapshot: CatalogSnapshot, relation: Table | View) -> Edges:
    own, row = Reference(PG_CLASS, relation.id), Reference(PG_TYPE, relation.id)
    yield row, "i", [own]
    yield from _collated_columns(relation)
    yield Reference(PG_TYPE, relation.id + ROW_ARRAY_OFFSET), "i", [row]
    if isinstance(relation, Table):
        yield from _table(snapshot, relation)
    else:
        for position, column in enumerate(relation.columns):
            yield from _default(snapshot, relation, position, column.default, "a")
    if stored := relation if isinstance(relation, View) else relation.stored_query:
        rule = Reference(PG_REWRITE, rule_oid(relation.id))
        yield rule, "i", [own]
        yield rule, "n", column_references(snapshot, stored.depends_on)
        yield rule, "n", tree_references(snapshot, stored.query)
    for each in relation.rules:
        rule = Reference(PG_REWRITE, each.id)
        yield rule, "a", [own]
        yield rule, "n", column_references(snapshot, each.depends_on)
        yield rule, "n", tree_references(snapshot, each.condition, *each.actions)
    yield from _triggers(snapshot, relation)


def _triggers(snapshot: CatalogSnapshot, relation: Table | View) -> Edges:
    for each in relation.triggers:
        trigger = Reference(PG_TRIGGER, each.id)
        yield trigger, "a", users_objects(PG_CLASS, relation.id, each.referenced_table_id)
        yield trigger, "n", users_objects(PG_PROC, each.function_id)
        yield trigger, "n", _columns(relation, each.columns)
        yield (
            trigger,
            "n",
            (*_columns_in(relation, each.condition), *tree_references(snapshot, each.condition)),
        )
        if each.parent_id:
            yield trigger, "P", [Reference(PG_TRIGGER, each.parent_id)]
            yield trigger, "S", [Reference(PG_CLASS, relation.id)]
        if each.constraint_id:
            constraint = Reference(PG_CONSTRAINT, each.constraint_id)
            yield constraint, "i", [trigger]
            yield constraint, "a", [Reference(PG_CLASS, relation.id)]


def _default(
    snapshot: CatalogSnapshot,
    relation: Table | View,
    position: int,
    tree: Expression | None,
    kind: str,
) -> Edges:
    if tree is not None:
        [column] = _columns(relation, [position])
        default = Reference(PG_ATTRDEF, default_oid(relation.id, column.number))
        yield default, kind, [column]
        yield default, "n", (*tree_references(snapshot, tree), *_columns_in(relation, tree))


def _table(snapshot: CatalogSnapshot, table: Table) -> Edges:
    own = Reference(PG_CLASS, table.id)
    yield own, "n", users_objects(PG_TYPE, table.of_type)
    if table.foreign is not None:
        yield own, "n", [Reference(SERVER_CATALOG_OID, table.foreign.server_id)]
    yield own, "n", users_objects(PG_AM, table.method_id)
    for each in table.policies:
        policy = Reference(PG_POLICY, each.id)
        yield policy, "a", [own]
        for condition in each.conditions:
            yield policy, "n", column_references(snapshot, condition.depends_on)
            yield policy, "n", tree_references(snapshot, condition.expression)
    yield own, "a" if table.is_partition else "n", users_objects(PG_CLASS, *table.parent_ids)
    if table.partitioning is not None:
        chosen = filter(None, (key.chosen_class for key in table.partitioning.keys))
        classes = users_objects(PG_OPCLASS, *(each.class_id for each in chosen))
        yield Reference(PG_CLASS, table.id), "n", classes
        trees = [key.expression for key in table.partitioning.keys]
        yield own, "n", tree_references(snapshot, *trees)
        keys = _columns(table, (k.position for k in table.partitioning.keys if k.position >= 0))
        yield from ((each, "i", [own]) for each in distinct(keys + _columns_in(table, *trees)))
    for column in table.visible_columns:
        yield from _default(snapshot, table, column.position, column.default, "a")
        yield from _default(snapshot, table, column.position, column.generated, "i")
    for index in all_indexes(table):
        yield from _index(snapshot, table, index)
    for statistics in table.statistics_objects:
        part, trees = (
            Reference(PG_STATISTIC_EXT, statistics.id),
            [k.expression for k in statistics.keys],
        )
        plain = _columns(table, (key.position for key in statistics.keys if key.position >= 0))
        yield part, "a", (*(plain or [own]), *_columns_in(table, *trees))
        yield (
            part,
            "n",
            (Reference(PG_NAMESPACE, table.schema_id), *tree_references(snapshot, *trees)),
        )
    for check in table.checks:
        columns = _columns_in(table, check.expression)
        yield Reference(PG_CONSTRAINT, check.id), "a", columns or [own]
        yield (
            Reference(PG_CONSTRAINT, check.id),
            "n",
            (*columns, *tree_references(snapshot, check.expression)),
        )
    for key in table.foreign_keys:
        yield Reference(PG_CONSTRAINT, key.id), "a", _columns(table, key.columns)
        yield Reference(PG_CONSTRAINT, key.id), "n", _referenced_by_key(snapshot, key)
        for oid in trigger_oids(key):
            yield Reference(PG_TRIGGER, oid), "i", [Reference(PG_CONSTRAINT, key.id)]
        origin = users_objects(PG_CONSTRAINT, key.parent_key_id)
        yield Reference(PG_CONSTRAINT, key.id), "i" if key.only_acts else "P", origin
        if not key.acts:
            yield Reference(PG_CONSTRAINT, key.id), "S", [own]


def _index(snapshot: CatalogSnapshot, table: Table, index: Index) -> Edges:
    own = Reference(PG_CLASS, index.id)
    columns = _columns(table, (key.position for key in index.keys if key.position >= 0))
    columns += _columns(table, index.include)
    classes = filter(None, (extension_class_oid(key, index.method) for key in index.keys))
    yield own, "n", [Reference(PG_OPCLASS, oid) for oid in classes]
    collations = (key_collation_of(table, key) for key in index.keys)
    yield own, "n", users_objects(PG_COLLATION, *collations)
    if (whole := find_index(snapshot, index.parent_oid)) is not None:
        parts = [(own, index.parent_oid)]
        if whole[1].constraint:
            parts.append((Reference(PG_CONSTRAINT, index.constraint_id), whole[1].constraint_id))
        for part, oid in parts:
            yield part, "P", [Reference(part[0], oid)]
            yield part, "S", [Reference(PG_CLASS, table.id)]
    if index.constraint:
        constraint = Reference(PG_CONSTRAINT, index.constraint_id)
        yield own, "i", [constraint]
        yield constraint, "a", columns
        return
    trees = *(key.expression for key in index.keys), index.predicate
    if not columns:
        yield own, "a", [Reference(PG_CLASS, table.id)]
    # As in PostgreSQL, where all that an index reads directly goes when a column goes.
    yield own, "a", sorted(columns + _columns_in(table, *trees))
    yield own, "n", tree_references(snapshot, *trees)


def _referenced_by_key(snapshot: CatalogSnapshot, key: ForeignKey) -> Iterator[Reference]:
    """Yield what a foreign key needs of the other table: columns, and the key they are."""
    referenced = snapshot.table(key.referenced_table_id)
    if referenced is None:
        return
    yield from _columns(referenced, key.referenced_columns)
    for index in all_indexes(referenced):
        if index.index_id == key.referenced_index_id:
            yield Reference(PG_CLASS, index.id)
