"""The additional checks that ``plpgsql.extra_errors`` and ``plpgsql.extra_warnings`` ask for."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from sql.errors import SqlError
    from sql.programs.host import ProgramHost


def setting(host: ProgramHost, name: str) -> str:
    """Return the value of ``plpgsql.name``."""
    return (host.context.session.get_setting(f"plpgsql.{name}") or "").lower()


def asked_by(host: ProgramHost, check: str) -> str:
    """Return the name of the setting that has a check on, or ""."""
    for name in ("extra_errors", "extra_warnings"):
        value = setting(host, name)
        if value == "all" or check in value:
            return name
    return ""


def report_finding(host: ProgramHost, asker: str, finding: SqlError) -> None:
    """Raise what a check has found or warn of it, as the setting that asked says."""
    if asker == "extra_errors":
        raise finding
    host.notice("WARNING", finding)
