"""What a visitor of the console does, and a connection that is blocked for him to find."""

from __future__ import annotations

import contextlib
import json
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TYPE_CHECKING

import psycopg

from tests.browser.chromium import DESKTOP, PHONE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.browser.chromium import Page
    from tests.lib.node_process import NodeProcess

IS_LIVE = "document.getElementById('status').textContent === 'live'"
IS_DRAWN = "document.querySelector('main').ariaBusy === 'false'"
WIDTHS = (DESKTOP, PHONE)


def visit(page: Page, node: NodeProcess, name: str) -> None:
    """Load a page anew and wait for its data."""
    page.open("about:blank")
    page.open(f"{node.http_url}/console/{name}")
    page.wait(IS_DRAWN)


def go(page: Page, name: str) -> None:
    """Click on a page in the navigation and wait for its data."""
    page.tap(f"nav a[href='/console/{name}']")
    page.wait(f"location.pathname === '/console/{name}' && {IS_DRAWN}")


def sign_in(page: Page, role: str, password: str) -> None:
    """Fill in the form that is shown."""
    page.wait("document.activeElement.name === 'password'")
    page.evaluate(f"document.querySelector('[name=role]').value = {json.dumps(role)}")
    page.type(password)
    page.press("Enter")
    page.wait(IS_LIVE)


def wait_until_well(page: Page, words: str) -> None:
    """Wait for the first page to find nothing wrong, unless the tests' machine is too busy."""
    cards = "[...document.querySelectorAll('.problems li')]"
    is_busy = f"{cards}.length > 0 && {cards}.every((card) => card.id.includes('StarvedOfCpu'))"
    verdict = json.dumps(f"Nothing is wrong: {words}.")
    page.wait(f"document.querySelector('.health').innerText === {verdict} || {is_busy}")


def find(page: Page, node: NodeProcess, size: tuple[int, int], problem: str, place: str) -> str:
    """Go by one click from what the first page says is wrong to its place; returns its text.

    ``problem`` is a regular expression, ``place`` a selector of what must be in view then.
    """
    page.resize(*size)
    visit(page, node, "")
    fits = f"new RegExp({json.dumps(problem)}, 'i').test(card.querySelector('.summary').innerText)"
    name = page.wait(f"[...document.querySelectorAll('.problems li')].find((card) => {fits})?.id")
    assert "attention" in page.wait_text(".health", "")
    page.tap(f"#{name} a")
    page.wait(f"location.pathname !== '/console/' && {IS_DRAWN}")
    box = f"document.querySelector({json.dumps(place)}).getBoundingClientRect()"
    page.wait(f"{box}.top >= 0 && {box}.top < innerHeight - 100")
    assert page.evaluate("document.documentElement.scrollWidth") == size[0]
    return page.wait_text(place, "")


@contextlib.contextmanager
def blocked(
    blocker_dsn: str, waiter_dsn: str
) -> Iterator[tuple[psycopg.Connection, Future[psycopg.Cursor]]]:
    """Have "shop" wait for a row of ``account`` that "report" holds; gives him, and its answer."""
    with (
        psycopg.connect(waiter_dsn, application_name="shop", autocommit=True) as waiter,
        ThreadPoolExecutor(1) as pool,
        contextlib.closing(psycopg.connect(blocker_dsn, application_name="report")) as blocker,
    ):
        blocker.execute("UPDATE account SET owner = 'audit' WHERE id = 17")
        yield blocker, pool.submit(waiter.execute, "UPDATE account SET owner = 'new' WHERE id = 17")
