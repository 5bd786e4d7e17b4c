"""A DuckDB with its ``postgres`` extension. Argument: the folder in which both are installed.

Each line of the input is a statement as a JSON string. Each line of the output is its rows, or the
message of its error.
"""

import importlib
import json
import sys
from pathlib import Path


def main(folder: Path) -> None:
    sys.path.insert(0, str(folder))
    duckdb = importlib.import_module("duckdb")
    offline = {"autoinstall_known_extensions": False, "autoload_known_extensions": False}
    session = duckdb.connect(config={**offline, "threads": 3})
    (extension,) = folder.rglob("postgres_scanner.duckdb_extension")
    session.execute(f"LOAD '{extension}'")
    for line in sys.stdin:
        try:
            answer = session.execute(json.loads(line)).fetchall()
        except duckdb.Error as error:
            answer = str(error)
        sys.stdout.write(json.dumps(answer, default=str) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    main(Path(sys.argv[1]))
