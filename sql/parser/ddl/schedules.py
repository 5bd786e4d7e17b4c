"""The statements about schedules."""

from typing import Final

from msgspec.structs import replace

from sql.ast.indexes import StorageOption
from sql.ast.schedules import AlterSchedule, CreateSchedule, DropSchedule
from sql.ast.utility import ShowCluster
from sql.parser.cursor import Productions
from sql.parser.ddl.cluster import ClusterParser


class ScheduleParser(ClusterParser):
    """CREATE, ALTER and DROP SCHEDULE, SHOW SCHEDULE HISTORY."""

    __slots__ = ()

    def parse_create_schedule(self, start: int) -> CreateSchedule:
        """Parse what follows CREATE SCHEDULE."""
        if_not_exists = self.accept_if_not_exists()
        name = self.parse_name()
        if self.word_at(self.pos) != "cron":
            raise self.unexpected()
        options = self._schedule_clauses()
        self.expect("as")
        options += (self._schedule_body(),)
        return CreateSchedule(name, options, if_not_exists, self.span(start))

    def parse_alter_schedule(self, start: int) -> AlterSchedule:
        """Parse what follows ALTER SCHEDULE."""
        if_exists = self.accept_if_exists()
        statement = AlterSchedule(self.parse_name(), if_exists)
        if self.accept_words("rename", "to"):
            statement = replace(statement, new_name=self.parse_name())
        elif self.accept_words("owner", "to"):
            statement = replace(statement, owner=self.parse_role_spec())
        elif self.accept("delete"):
            if not self.accept_word("run"):
                raise self.unexpected()
            run_id = self.parse_number()
            if not (isinstance(run_id, int) and 0 <= run_id < 1 << 63):
                raise self.unexpected(self.pos - 1)
            statement = replace(statement, deleted_run=run_id)
        else:
            self.accept("set")
            options = self._schedule_clauses()
            if self.accept("as"):
                options += (self._schedule_body(),)
            if not options:
                raise self.unexpected()
            statement = replace(statement, options=options)
        return replace(statement, span=self.span(start))

    def parse_drop_schedule(self, start: int) -> DropSchedule:
        """Parse what follows DROP SCHEDULE."""
        if_exists = self.accept_if_exists()
        names = self.parse_name_list()
        self.parse_behavior()
        return DropSchedule(names, if_exists, self.span(start))

    def parse_show_history(self, start: int) -> ShowCluster:
        """Parse what follows SHOW SCHEDULE HISTORY."""
        names = () if self.at_end() else (self.parse_name(),)
        return ShowCluster("schedule history", names, self.span(start))

    def _schedule_clauses(self) -> tuple[StorageOption, ...]:
        options: list[StorageOption] = []
        while True:
            at = self.pos
            if self.accept_word("cron"):
                options.append(StorageOption("cron", self.parse_string(), self.span(at)))
            elif self.accept_words("time", "zone"):
                options.append(StorageOption("time_zone", self.parse_string(), self.span(at)))
            elif word := self.accept_any(("enable", "disable")):
                options.append(StorageOption("enabled", word == "enable", self.span(at)))
            elif self.accept("with") or self.kinds[at] == "(":
                options += self.parse_storage_options()
            else:
                return tuple(options)

    def _schedule_body(self) -> StorageOption:
        """Read a string, ``BEGIN ... END``, or one statement; what is in them is parsed later."""
        start = self.pos
        if self.kinds[start] == "SCONST":
            return StorageOption("command", self.parse_string(), self.span(start))
        if self.at_end():
            raise self.unexpected()
        is_block = self.kinds[start] == "begin"
        if is_block:
            self._skip_schedule_block()
        else:
            self.skip_statement("", start)
        span = self.span(start)
        text = self.text[span.start : span.end]
        return StorageOption("block" if is_block else "command", text, span)

    def _skip_schedule_block(self) -> None:
        """Go behind the END of the BEGIN that stands here."""
        kinds, depth = self.kinds, 1
        self.pos += 1
        while depth:
            kind, before = kinds[self.pos], kinds[self.pos - 1]
            if kind in ("EOF", "ERROR"):
                raise self.unexpected()
            self.pos += 1
            if before in (".", "as"):
                continue
            if kind in ("begin", "case") and before != "end":
                depth += 1
            elif kind == "end" and self.word_at(self.pos) not in ("if", "loop"):
                depth -= 1


PRODUCTIONS: Final[Productions] = {
    "create schedule": ScheduleParser.parse_create_schedule,
    "alter schedule": ScheduleParser.parse_alter_schedule,
    "drop schedule": ScheduleParser.parse_drop_schedule,
    "show schedules": ScheduleParser.parse_show_objects,
    "show schedule history": ScheduleParser.parse_show_history,
}
