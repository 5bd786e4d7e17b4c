"""The statements about collections."""

from typing import Final

from sql.ast.collections import CreateCollection, DropCollection
from sql.ast.ddl import Drop
from sql.parser.cursor import Productions
from sql.parser.ddl.cluster import ClusterParser


class CollectionParser(ClusterParser):
    """CREATE and DROP COLLECTION."""

    __slots__ = ()

    def parse_create_collection(self, start: int) -> CreateCollection:
        """Parse what follows CREATE COLLECTION."""
        if_not_exists = self.accept_if_not_exists()
        name = self.parse_qualified_name()
        if self.accept("type") and (kind := self.parse_label()) != "document":
            raise self.not_supported(f'collection type "{kind}"', self.pos - 1)
        if self.at_end():
            return CreateCollection(name, if_not_exists, span=self.span(start))
        has_fields = not self.accept("strict") and self.accept_word("fields")
        self.expect("(")
        fields = self.parse_list(self.parse_column_definition) if has_fields else ()
        columns = () if has_fields else self.parse_list(self._table_element)
        self.expect(")")
        return CreateCollection(name, if_not_exists, fields, columns, self.span(start))

    def parse_drop_collection(self, start: int) -> DropCollection:
        """Parse what follows DROP COLLECTION. PURGE says what happens anyway."""
        if_exists = self.accept_if_exists()
        names = self.parse_list(self.parse_qualified_name)
        self.accept_word("purge")
        behavior = self.parse_behavior()
        return DropCollection(Drop("table", names, if_exists, behavior), self.span(start))


PRODUCTIONS: Final[Productions] = {
    "create collection": CollectionParser.parse_create_collection,
    "drop collection": CollectionParser.parse_drop_collection,
    "show collections": CollectionParser.parse_show_objects,
}
