"""A tenant that can leave its ceilings."""

import psycopg
import pytest

from tests.doctor.practice import causes, url
from tests.e2e.test_ceilings import Tenant
from tests.lib.node_process import running


@pytest.fixture
def standalone(tmp_path):
    with running(tmp_path / "store") as node:
        yield node


@causes("ceiling-bypass")
def test_a_database_without_the_tenants_ceilings(standalone, doctor):
    tenant = Tenant(standalone)
    doctor.at("--url", url(standalone))
    for holder in ("ROLE", "DATABASE"):
        tenant.limit("statement_time", "1min", holder)
    doctor.misses("ceiling-bypass")
    tenant.limit("database_size", "1GB")
    doctor.remedies(doctor.names("ceiling-bypass", tenant.name))
    with pytest.raises(psycopg.OperationalError, match="permission denied for database"):
        standalone.connect(user=tenant.name)
    assert tenant.connect().execute("SELECT 1").fetchone() == (1,)
