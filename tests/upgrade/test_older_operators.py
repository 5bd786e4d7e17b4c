"""Definitions that a release has stored imply users' operators without saying so."""

from pathlib import Path
from typing import Any

import psycopg

from tests.lib.cluster_process import query
from tests.lib.node_process import NodeProcess

OPERATORS = """
CREATE FUNCTION always({0}, {0}) RETURNS bool IMMUTABLE RETURN true;
CREATE OPERATOR = (leftarg = {0}, rightarg = {0}, function = always);
CREATE OPERATOR >= (leftarg = {0}, rightarg = {0}, function = always)
"""
DEFINITIONS = """
CREATE TABLE public.{0}_t (a {1}, b {1}, d bool DEFAULT (nullif('a'::{1}, 'b'::{1}) IS NULL),
    fired bool);
CREATE FUNCTION public.{0}_fire() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN new.fired = true; RETURN new; END';
CREATE TRIGGER w BEFORE INSERT ON public.{0}_t FOR EACH ROW
    WHEN (new.a IS NOT DISTINCT FROM new.b) EXECUTE FUNCTION public.{0}_fire();
CREATE DOMAIN public.{0}_d AS {1} CHECK (CASE VALUE WHEN 'b'::{1} THEN true ELSE false END);
CREATE FUNCTION public.{0}_f(a {1}, b {1}) RETURNS bool
    BEGIN ATOMIC SELECT 1; SELECT a IN (b) AND a BETWEEN b AND b; END;
CREATE MATERIALIZED VIEW public.{0}_m AS
    SELECT count(*) FROM public.{0}_t JOIN (SELECT b AS a FROM public.{0}_t) s USING (a);
CREATE VIEW public.{0}_v AS SELECT nullif(a, b) IS NULL AS same FROM public.{0}_t
"""


def meanings(node: NodeProcess, name: str) -> tuple[Any, ...]:
    """Tell for each definition whether it takes 'a' for 'b'; the view is last."""
    query(node, f"TRUNCATE {name}_t; INSERT INTO {name}_t VALUES ('a', 'b')")
    query(node, f"REFRESH MATERIALIZED VIEW {name}_m")
    try:
        is_in_domain = bool(query(node, f"SELECT 'a'::{name}_d"))
    except psycopg.errors.CheckViolation:
        is_in_domain = False
    values = f"d, fired IS TRUE, {name}_f(a, b), count = 1, same"
    return is_in_domain, *query(node, f"SELECT {values} FROM {name}_t, {name}_m, {name}_v")[0]


def test_definitions_keep_the_operators_that_they_imply(tmp_path: Path, release) -> None:
    own, builtin = (*[True] * 5, False), (False,) * 6
    node = NodeProcess(tmp_path / "store")
    try:
        node.environment = release("4457c64")
        query(node.start(), "CREATE DOMAIN word AS text;" + OPERATORS.format("varchar"))
        query(
            node, DEFINITIONS.format("old", "varchar") + ";" + DEFINITIONS.format("plain", "word")
        )
        assert (meanings(node, "old"), meanings(node, "plain")) == (own, builtin)
        assert node.stop() == 0
        node.environment = {}
        node.start()
        assert meanings(node, "old") == own
        # A newer operator captures no older definition, and an older operator no newer one.
        query(node, OPERATORS.format("word"))
        assert query(node, "SELECT nullif('a'::word, 'b'::word)") == [(None,)]
        assert meanings(node, "plain") == builtin
        query(node, "SET LOCAL search_path = pg_catalog;" + DEFINITIONS.format("new", "varchar"))
        assert meanings(node, "new") == builtin
        query(node, DEFINITIONS.format("pinned", "varchar"))
        assert meanings(node, "pinned") == (True,) * 6
    finally:
        node.kill()
