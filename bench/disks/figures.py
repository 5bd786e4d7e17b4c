"""What a part reports."""

from typing import NamedTuple


class Figure(NamedTuple):
    """One result. ``peer`` is PostgreSQL's, and a value of None is one that a release cannot tell."""

    name: str
    value: float | None
    peer: float | None = None
    at_most: float | None = None
    at_least: float | None = None

    @property
    def is_missed(self) -> bool:
        """Tell whether it has a target that it does not meet."""
        if self.at_most is not None:
            return self.value is None or self.value > self.at_most
        return self.at_least is not None and (self.value is None or self.value < self.at_least)

    def __str__(self) -> str:
        target = ""
        for words, bound in ("at most", self.at_most), ("at least", self.at_least):
            if bound is not None:
                target = f"{words} {_number(bound)}: {'MISSED' if self.is_missed else 'met'}"
        peer = "" if self.peer is None else _number(self.peer)
        return _line(f"  {self.name}", _number(self.value), peer, target)


def heading(part: str) -> str:
    """Return the line above a part's figures."""
    return _line(part, "nodedb", "PostgreSQL", "target")


def _line(name: str, value: str, peer: str, target: str) -> str:
    return f"{name:<68}{value:>10}{peer:>12}  {target}".rstrip()


def _number(value: float | None) -> str:
    if value is None:
        return "unknown"
    return f"{value:,.0f}" if abs(value) >= 100 or value == round(value) else f"{value:.2f}"
