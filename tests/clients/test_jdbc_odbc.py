"""PostgreSQL's JDBC and ODBC drivers: text beyond ASCII, parameters, calls with an escape."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.lib.node_process import NodeProcess

JAR = Path("/usr/share/java/postgresql.jar")
ODBC_DRIVERS = Path("/etc/odbcinst.ini")
TEXT = "Grüße, 日本語, 🐘"
PROGRAM = """
import java.sql.*;

public class Program {
    static final String QUERY = "SELECT ?::text, length(?), ARRAY[?]::text[]";

    public static void main(String[] given) throws Exception {
        try (Connection c = DriverManager.getConnection(given[0])) {
            String text = given[1];
            try (PreparedStatement s = c.prepareStatement(QUERY)) {
                for (int n = 0; n < 8; n++) {  // A server-side statement from the fifth on.
                    for (int i = 1; i <= 3; i++) s.setString(i, text);
                    ResultSet r = s.executeQuery();
                    r.next();
                    check(text.equals(r.getString(1)), "text");
                    check(r.getInt(2) == text.codePointCount(0, text.length()), "length");
                    check(text.equals(((String[]) r.getArray(3).getArray())[0]), "array");
                }
            }
            try (CallableStatement s = c.prepareCall("{? = call lower(?)}")) {
                s.registerOutParameter(1, Types.VARCHAR);
                s.setString(2, text);
                s.execute();
                check(text.toLowerCase().equals(s.getString(1)), "call");
            }
            c.setAutoCommit(false);
            try (Statement s = c.createStatement()) {
                s.setFetchSize(3);
                ResultSet r = s.executeQuery("SELECT g FROM generate_series(1, 10) g");
                int sum = 0;
                while (r.next()) sum += r.getInt(1);
                check(sum == 55, "read in parts");
                s.executeUpdate("CREATE TEMP TABLE t (id int)");
                s.executeUpdate("SELECT 1 FROM \\"" + text + "\\"");
            } catch (SQLException e) {
                check(e.getSQLState().equals("42P01"), e.toString());
                check(e.getMessage().contains(text), e.getMessage());
            }
            c.rollback();
            System.out.println("passed");
        }
    }

    static void check(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }
}
"""


@pytest.mark.skipif(
    not JAR.exists() or shutil.which("javac") is None, reason=f"no Java compiler, or no {JAR}"
)
def test_jdbc(client_node: NodeProcess, tmp_path: Path) -> None:
    source = tmp_path / "Program.java"
    source.write_text(PROGRAM, encoding="utf-8")
    url = f"jdbc:postgresql://127.0.0.1:{client_node.port}/nodedb?user=nodedb"
    command = ["java", "-Dfile.encoding=UTF-8", "-Dsun.jnu.encoding=UTF-8", "-cp", str(JAR)]
    done = subprocess.run(
        [*command, str(source), url, TEXT],
        capture_output=True,
        check=False,
        env=os.environ | {"LC_ALL": "C.UTF-8"},
    )
    assert done.stdout == b"passed\n", done.stderr.decode()


@pytest.mark.skipif(
    shutil.which("isql") is None
    or not ODBC_DRIVERS.exists()
    or "PostgreSQL Unicode" not in ODBC_DRIVERS.read_text(),
    reason="no unixODBC, or no driver for PostgreSQL",
)
@pytest.mark.parametrize("driver", ["PostgreSQL Unicode", "PostgreSQL ANSI"])
def test_odbc(client_node: NodeProcess, driver: str) -> None:
    server = f"Server=127.0.0.1;Port={client_node.port};Database=nodedb;Uid=nodedb;Pwd=x"
    script = f"SELECT '{TEXT}' AS t, length('{TEXT}') AS n\nSELECT 1 FROM \"nö\"\n"
    done = subprocess.run(
        [
            "isql",
            "-b",
            "-k",
            "-d|",
            "-v",
            f"Driver={{{driver}}};{server};ConnSettings=SET NAMES UTF8",
        ],
        input=script.encode(),
        capture_output=True,
        check=False,
        env=os.environ | {"LC_ALL": "C.UTF-8"},
    )
    shown = done.stdout.decode() + done.stderr.decode()
    assert f"{TEXT}|{len(TEXT)}" in shown
    assert 'relation "nö" does not exist' in shown
