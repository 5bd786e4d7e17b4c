"""A printed command or name means what it meant before its control characters were escaped."""

import shlex
import subprocess

import pytest

from nodedb.cli.doctor.one_line import command_line, prose_line
from sql.ast.deparse_names import quoted_name
from tests.doctor.practice import run_doctor, shell, url

NAMES = ["a\nb", "a\\n\n1", 'it\'s\t"$(x)" %s', "\x1b[2J\r\u202eé", "last\n\n"]


@pytest.mark.parametrize("name", NAMES)
def test_a_shell_and_sql_read_the_name_back(connection, name: str) -> None:
    command, quoted = command_line(f"printf %s {shlex.quote(name)}"), prose_line(quoted_name(name))
    assert (command + quoted).isprintable()
    assert subprocess.check_output(["bash", "-c", command]).decode() == name
    assert connection.execute(f"SELECT 1 AS {quoted}").description[0].name == name


def test_the_printed_command_drops_the_index_that_it_names(node) -> None:
    with node.connect() as connection:
        connection.execute('CREATE TABLE t AS VALUES (1), (1); CREATE INDEX "a\\nb" ON t (column1)')
        with pytest.raises(connection.IntegrityError):
            connection.execute('CREATE UNIQUE INDEX CONCURRENTLY "a\nb" ON t (column1)')
        (line,) = (n for n in run_doctor("--url", url(node))[1].splitlines() if "DROP INDEX" in n)
        shell(line.removeprefix("    $ "))
        left = connection.execute("SELECT indexname FROM pg_indexes WHERE tablename = 't'")
        assert left.fetchall() == [("a\\nb",)]
