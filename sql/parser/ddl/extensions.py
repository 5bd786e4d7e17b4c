"""CREATE and ALTER EXTENSION."""

from typing import Final

from sql.ast.ddl import CreateExtension
from sql.ast.extensions import ChangeMember, MoveExtension, UpdateExtension
from sql.errors import SqlSyntaxError
from sql.parser.cursor import Productions
from sql.parser.ddl.drops import DropParser


class ExtensionParser(DropParser):
    """The statements about extensions, but for DROP and COMMENT."""

    __slots__ = ()

    def parse_create_extension(self, start: int) -> CreateExtension:
        """Parse what follows CREATE EXTENSION."""
        if_not_exists = self.accept_if_not_exists()
        name = self.parse_name()
        self.accept("with")
        options: dict[str, str] = {}
        while not self.at_end():
            at = self.pos
            word = self.expect_any(("schema", "version", "cascade", "from"))
            if word == "from":
                raise self.not_supported_text(
                    "CREATE EXTENSION ... FROM is no longer supported", at
                )
            self._refuse_repeated(at, is_repeated=word in options)
            parse = {"schema": self.parse_name, "version": self.parse_word_or_string}.get(word)
            options[word] = parse() if parse else ""
        return CreateExtension(
            name,
            if_not_exists,
            self.span(start),
            options.get("schema", ""),
            options.get("version"),
            "cascade" in options,
        )

    def parse_alter_extension(self, start: int) -> UpdateExtension | MoveExtension | ChangeMember:
        """Parse what follows ALTER EXTENSION."""
        name = self.parse_name()
        word = self.expect_any(("update", "set", "add", "drop"))
        if word == "set":
            self.expect("schema")
            return MoveExtension(name, self.parse_name(), self.span(start))
        if word != "update":
            return ChangeMember(name, word == "add", *self.parse_any_object(), self.span(start))
        version = None
        while self.accept("to"):
            self._refuse_repeated(self.pos - 1, is_repeated=version is not None)
            version = self.parse_word_or_string()
        return UpdateExtension(name, version, self.span(start))

    def _refuse_repeated(self, at: int, *, is_repeated: bool) -> None:
        if is_repeated:
            raise SqlSyntaxError("conflicting or redundant options", span=self.token_span(at))


PRODUCTIONS: Final[Productions] = {
    "create extension": ExtensionParser.parse_create_extension,
    "alter extension": ExtensionParser.parse_alter_extension,
}
