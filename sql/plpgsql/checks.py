"""The ``plpgsql.*`` settings, and the additional checks that they ask for."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from sql.errors import SqlError
    from sql.programs.host import ProgramHost

EXTRA_CHECKS: Final = ("shadowed_variables", "strict_multi_assignment", "too_many_rows")


def setting(host: ProgramHost, name: str) -> str:
    """Return the value of ``plpgsql.name``."""
    return (host.context.session.get_setting(f"plpgsql.{name}") or "").lower()


class RunningChecks:
    """Which checks are on. Statements ask at each turn, so the answers are kept."""

    def __init__(self, host: ProgramHost) -> None:
        self._host = host
        self._version = -1
        self._asserts = True
        self._askers: dict[str, str] = {}

    def has_asserts(self) -> bool:
        """Tell whether ASSERT does anything."""
        if self._version != self._host.settings_version:
            self._read()
        return self._asserts

    def asked_by(self, check: str) -> str:
        """Return the name of the setting that has an additional check on, or ""."""
        if self._version != self._host.settings_version:
            self._read()
        return self._askers.get(check, "")

    def _read(self) -> None:
        host = self._host
        self._version, self._askers = host.settings_version, {}
        self._asserts = setting(host, "check_asserts") == "on"
        for name in ("extra_warnings", "extra_errors"):
            value = setting(host, name)
            self._askers |= {each: name for each in EXTRA_CHECKS if value == "all" or each in value}


def report_finding(host: ProgramHost, asker: str, finding: SqlError) -> None:
    """Raise what a check has found or warn of it, as the setting that asked says."""
    if asker == "extra_errors":
        raise finding
    host.notice("WARNING", finding)
