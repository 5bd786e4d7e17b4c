"""plpy's exceptions, and how errors of SQL and of Python become each other."""

from __future__ import annotations

from types import ModuleType
from typing import Any, Final

from nodedb.session.programs.plpython.message import REPORT_FIELDS, ErrorReport
from sql.programs.condition_table import CONDITIONS

_CODES: Final = {name.title().replace("_", ""): code for code, name in CONDITIONS}
_NAMES: Final = {code: name.title().replace("_", "") for code, name in CONDITIONS}
_SPI_DATA: Final = (
    "detail",
    "hint",
    "query",
    "position",
    "schema_name",
    "table_name",
    "column_name",
    "datatype_name",
    "constraint_name",
)


def _exception(module: str, name: str, base: type, **attributes: object) -> type[Exception]:
    return type(name, (base,), {"__module__": module, **attributes})


_NO_FIELDS: Final = dict.fromkeys(("sqlstate", *REPORT_FIELDS))
Error: Final = _exception("plpy", "Error", Exception, **_NO_FIELDS)
Fatal: Final = _exception("plpy", "Fatal", Exception, **_NO_FIELDS)
SPIError: Final = _exception("plpy", "SPIError", Exception, **_NO_FIELDS)


class _ConditionModule(ModuleType):
    """Has a class for each condition, made when it is first asked for: there are hundreds."""

    def __getattr__(self, name: str) -> type[Exception]:
        if name not in _CODES:
            raise AttributeError(f"module 'spiexceptions' has no attribute '{name}'")
        made = _exception("spiexceptions", name, SPIError, sqlstate=_CODES[name])
        setattr(self, name, made)
        return made

    def __dir__(self) -> list[str]:
        return list(_CODES)


spiexceptions: Final = _ConditionModule("spiexceptions")


class CallRefused(Exception):
    """An error that the language finds in what a function does; it has no traceback."""

    def __init__(self, condition: str, message: str, **fields: str) -> None:
        super().__init__(message)
        self.report: ErrorReport = {"sqlstate": _CODES[condition], "message": message, **fields}


def exception_of(report: ErrorReport) -> Exception:
    """Return what a failed statement raises in the function."""
    code = report["sqlstate"]
    kind = getattr(spiexceptions, _NAMES[code]) if code in _NAMES else SPIError
    error: Exception = kind(report["message"])
    fields = {name: report.get(key) or None for name, key in REPORT_FIELDS.items()}
    fields["position"] = fields["position"] or 0
    # PostgreSQL keeps a SQLSTATE as a number, six bits for each character.
    packed = sum((ord(char) - ord("0")) << 6 * at for at, char in enumerate(code or ""))
    vars(error).update(fields, sqlstate=code, spidata=(packed, *map(fields.get, _SPI_DATA)))
    return error


def report_of(error: BaseException) -> ErrorReport:
    """Return the error that an exception is for the function's caller."""
    report: ErrorReport = {"sqlstate": _CODES["ExternalRoutineException"]}
    if isinstance(error, (Error, Fatal, SPIError)):
        report |= report_fields({name: getattr(error, name) for name in _NO_FIELDS})
    return {**report, "message": describe(error), "is_fatal": isinstance(error, Fatal)}


def report_fields(given: dict[str, Any]) -> ErrorReport:
    """Return the fields that have a proper value, under their names in a report."""
    report: ErrorReport = {
        key: printable(given[name])
        for name, key in REPORT_FIELDS.items()
        if name != "position" and given.get(name) is not None
    }
    if type(given.get("position")) is int:
        report[REPORT_FIELDS["position"]] = given["position"]
    if is_sqlstate(code := printable(given.get("sqlstate"))):
        report["sqlstate"] = code
    return report


def is_sqlstate(text: str) -> bool:
    """Tell whether a text is five digits or capitals."""
    return len(text) == 5 and text.isascii() and text.isalnum() and text == text.upper()


def describe(error: BaseException) -> str:
    """Return the last line of an exception's traceback."""
    kind = type(error)
    module = "" if kind.__module__ in ("builtins", "__main__") else f"{kind.__module__}."
    return f"{module}{kind.__name__}: {printable(error)}"


def printable(value: object) -> str:
    """Return an object's text as a message to a client may have it."""
    return str(value).encode(errors="backslashreplace").decode().replace("\0", "\\x00")
