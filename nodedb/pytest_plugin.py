"""The fixtures of ``nodedb.testing``, which pytest finds by an entry point.

Every run of pytest imports this where nodedb is installed, so the rest is imported on first use.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.testing import Databases


@pytest.fixture(scope="session")
def nodedb_migrate() -> Callable[[str], object] | None:
    """Override it to return a function that fills the template database, given its URL."""
    return None


@pytest.fixture(scope="session")
def nodedb_options() -> dict[str, Any]:
    """Override it to return ``variables`` and ``settings``, as ``nodedb.start`` takes them."""
    return {}


@pytest.fixture(scope="session")
def nodedb_databases(
    nodedb_migrate: Callable[[str], object] | None, nodedb_options: dict[str, Any]
) -> Iterator[Databases]:
    """Give the ``nodedb.testing.Databases`` of this session, or of this pytest-xdist worker."""
    from nodedb.runtime.system.support import why_unsupported  # noqa: PLC0415

    if sentence := why_unsupported():
        pytest.fail(f"nodedb: {sentence}", pytrace=False)
    from nodedb.testing import Databases  # noqa: PLC0415

    with Databases(nodedb_migrate, **nodedb_options) as databases:
        yield databases


@pytest.fixture
def nodedb_url(nodedb_databases: Databases) -> Iterator[str]:
    """Give the PostgreSQL URL of a clean database, which is dropped after the test."""
    with nodedb_databases.clean() as url:
        yield url
