"""The recursion limit never promises more than the C stack holds."""

from __future__ import annotations

import subprocess
import sys

DEEPEST = """
import resource, sys
from nodedb.runtime.stack import widen
hard = int(sys.argv[1]) or resource.RLIM_INFINITY
resource.setrlimit(resource.RLIMIT_STACK, (8 << 20, hard))
widen()

def sort(depth):
    return sorted([depth + 1], key=sort)

try:
    sort(0)
except RecursionError:
    print(sys.getrecursionlimit())
"""


def deepest(hard_limit: int) -> int:
    command = [sys.executable, "-c", DEEPEST, str(hard_limit)]
    return int(subprocess.run(command, capture_output=True, text=True, check=True).stdout)


def test_the_hungriest_recursion_ends_with_an_exception() -> None:
    assert deepest(0) == 20_000


def test_a_hard_limit_is_kept() -> None:
    assert 1_000 < deepest(16 << 20) < 4_000


def test_calls_through_c_go_as_deep_as_the_limit_says() -> None:
    script = """
import greenlet
from nodedb.runtime.stack import RECURSION_MAX, widen
widen()

def down(left):
    return left and sum(map(down, [left - 1]))

greenlet.greenlet(down).switch(RECURSION_MAX * 3 // 4)
"""
    subprocess.run([sys.executable, "-c", script], check=True)
