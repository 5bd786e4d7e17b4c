"""A tenant that can leave its ceilings."""

import psycopg
import pytest

from tests.doctor.practice import causes, url
from tests.e2e.test_ceilings import Tenant


@pytest.fixture
def server(serve, tmp_path):
    with serve(tmp_path) as started:
        yield started


@causes("ceiling-bypass")
def test_a_database_without_the_tenants_ceilings(server, doctor):
    tenant = Tenant(server)
    doctor.at("--url", url(server))
    for holder in ("ROLE", "DATABASE"):
        tenant.limit("statement_time", "1min", holder)
    doctor.misses("ceiling-bypass")
    tenant.limit("database_size", "1GB")
    findings = [
        doctor.at("--url", url(server)).names("ceiling-bypass", tenant.name) for _ in range(3)
    ]
    doctor.remedies(findings[0])
    for _ in range(3):
        with pytest.raises(psycopg.OperationalError, match="permission denied for database"):
            server.connect(user=tenant.name)
    assert tenant.connect().execute("SELECT 1").fetchone() == (1,)
