"""The files of both versions of control groups, with a folder in the place of a group."""

from pathlib import Path

import pytest

from bench.memory_groups import kill_count, memory_group, set_limit
from bench.servers import Unavailable


@pytest.mark.parametrize(
    ("limits", "events"),
    [
        ({"memory.max": "99", "memory.swap.max": "0"}, "memory.events"),
        ({"memory.limit_in_bytes": "99"}, "memory.oom_control"),
    ],
)
def test_limits_and_kills(limits: dict[str, str], events: str, tmp_path: Path) -> None:
    for name in limits:
        (tmp_path / name).touch()
    set_limit(tmp_path, 99)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == limits
    (tmp_path / events).write_text("oom_kill_disable 0\noom_kill 2\n")
    assert kill_count(tmp_path) == 2


def test_a_group_without_the_controller_is_removed(tmp_path: Path) -> None:
    with pytest.raises(Unavailable, match="--control-group"), memory_group(tmp_path, "node", 99):
        pass
    assert not list(tmp_path.iterdir())
