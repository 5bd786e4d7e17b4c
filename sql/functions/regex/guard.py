"""Regular expressions that cannot stop the node: failure is found in linear time.

Python tries every way to match before it says no, and with quantifiers inside or after each other
that are more ways than anybody can wait for, while nothing else runs. Such patterns get an
automaton as well, which is asked first. It follows all ways at once, a character at a time, and
takes what it does not know (back references, look-around) for a match: it may say yes too often,
but never no.

Not done here: where there is a match, finding it may still take long.
"""

from __future__ import annotations

import re
from functools import reduce
from operator import getitem
from re import _compiler, _constants, _parser  # type: ignore[attr-defined]
from typing import TYPE_CHECKING, Any, Final

from sql.functions.regex.unicode import PinnedRegex

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

Compiled = re.Pattern[str] | PinnedRegex
STEPS_MAX: Final = 1_000_000
"""Ways that a match may try, estimated, before the automaton is asked."""
NESTED: Final = 100
"""What quantifiers inside each other count for: each character doubles the ways."""
_NODES_MAX: Final = 2_000
_MOVES_MAX: Final = 20_000
_STRIDE: Final = 128
"""Characters that the automaton takes in one call."""
_MANY: Final = 16
"""From so many repetitions on a quantifier counts as unbounded."""
_REPEATS: Final = (_constants.MAX_REPEAT, _constants.MIN_REPEAT)
_CHARACTERS: Final = (
    _constants.LITERAL,
    _constants.NOT_LITERAL,
    _constants.ANY,
    _constants.IN,
)


class GuardedRegex:
    """A compiled pattern whose searches fail quickly.

    ``before_last`` belongs to a pattern with back references: where it finds something, PostgreSQL
    has tried a match that ends before the last character, and does not look at the text's end.
    """

    def __init__(
        self,
        pattern: Compiled,
        parsed: Any,
        degree: int,
        before_last: Compiled | None = None,
    ) -> None:
        self._pattern = pattern
        self._parsed = parsed
        self._length_max = 20 if degree >= NESTED else round(STEPS_MAX ** (1 / max(degree, 1)))
        self._before_last = before_last
        self._automaton: _Automaton | None = None

    def _may_match(self, text: str, start: int) -> bool:
        """Tell whether there may be a match at or after ``start``."""
        if len(text) - start <= self._length_max:
            return True
        if self._automaton is None:
            pattern = self._pattern
            self._automaton = (
                _Automaton(*pattern.spelled_out())
                if isinstance(pattern, PinnedRegex)
                else _Automaton(self._parsed, pattern.flags)
            )
        return self._automaton.finds(text, start)

    def search(self, text: str, start: int = 0) -> re.Match[str] | None:
        """Return the first match at or after ``start``."""
        if len(text) <= self._length_max and self._before_last is None:
            return self._pattern.search(text, start)
        match = self._pattern.search(text, start) if self._may_match(text, start) else None
        return None if match is None or self._is_overlooked(match, start) else match

    def _is_overlooked(self, match: re.Match[str], start: int) -> bool:
        return (
            self._before_last is not None
            and match.start() == len(match.string) > start
            and self._before_last.search(match.string, start) is not None
        )

    def match(self, text: str, start: int = 0) -> re.Match[str] | None:
        """Return a match at ``start``."""
        return self._pattern.match(text, start) if self._may_match(text, start) else None

    def fullmatch(self, text: str, start: int, end: int) -> re.Match[str] | None:
        """Return a match from ``start`` to ``end``."""
        return self._pattern.fullmatch(text, start, end) if self._may_match(text, start) else None

    def finditer(self, text: str, start: int = 0) -> Iterator[re.Match[str]]:
        """Yield all matches at or after ``start``."""
        if not self._may_match(text, start):
            return
        for match in self._pattern.finditer(text, start):
            if self._is_overlooked(match, start):
                return
            yield match
            if not self._may_match(text, match.end()):
                return

    def sub(self, replace: Callable[[re.Match[str]], str], text: str, count: int = 0) -> str:
        """Replace the first ``count`` matches, or all."""
        parts: list[str] = []
        end = 0
        for number, match in enumerate(self.finditer(text), 1):
            parts += (text[end : match.start()], replace(match))
            end = match.end()
            if number == count:
                break
        return "".join((*parts, text[end:]))


Regex = Compiled | GuardedRegex


def guarded(pattern: Compiled, before_last: Compiled | None = None) -> Regex:
    """Return the pattern, with an automaton if it could take long to fail."""
    parsed = _parser.parse(pattern.pattern, pattern.flags)
    degree = _degree(parsed, inside=False)
    if degree == 1 and _fails_anew_everywhere(parsed, pattern.flags):
        degree = 2
    if degree < 2 and before_last is None:
        return pattern
    return GuardedRegex(pattern, parsed, degree, before_last)


def _fails_anew_everywhere(items: Any, flags: int) -> bool:
    """Tell whether a search may go through a repetition, and then fail, from each place on."""
    is_anchored = items[0] == (_constants.AT, _constants.AT_BEGINNING_STRING) or (
        items[0] == (_constants.AT, _constants.AT_BEGINNING) and not flags & re.MULTILINE
    )
    return not is_anchored and not (items[-1][0] in _REPEATS and _degree(items[-1:], inside=False))


def _degree(items: Any, *, inside: bool) -> int:
    """Estimate the power of the text's length that failing takes."""
    result = 0
    for operation, argument in items:
        if operation in _REPEATS:
            low, high, body = argument
            varies = high != low and high >= _MANY
            if inside and high != low:
                result += NESTED
            result += varies + _degree(body, inside=inside or high >= _MANY)
        elif operation is _constants.SUBPATTERN:
            result += _degree(argument[3], inside=inside)
        elif operation is _constants.BRANCH:
            # Alternatives in a loop may match the same text in several ways.
            result += NESTED * inside + max(
                _degree(branch, inside=inside) for branch in argument[1]
            )
    return result


class _State(dict[str, "_State"]):
    """The following state by character; a move is found when it is first asked for."""

    __slots__ = ("_automaton", "place")

    def __init__(self, automaton: _Automaton, place: Any) -> None:
        self._automaton = automaton
        self.place = place

    def __missing__(self, char: str) -> _State:
        following = self[char] = self._automaton.after(self.place, char)
        return following


class _Automaton:
    """All ways through a pattern; a move is kept once it has been found.

    ``_nodes`` are (test of a character or None, following nodes). A state's place is the set of
    nodes before which the text may stand, and whether that is at a line's beginning; or True, from
    the end of a match on.
    """

    def __init__(self, parsed: Any, flags: int) -> None:
        self._flags = flags
        self._nodes: list[tuple[Any, tuple[int, ...]]] = [(None, ())]
        self._first = self._sequence(parsed, 0)
        self._states: dict[Any, _State] = {}
        self._move_count = 0

    def finds(self, text: str, start: int) -> bool:
        """Tell whether a match may begin at or after ``start``."""
        line_start = text[start - 1] == "\n" if start else ""
        state = self._state((frozenset((self._first,)), line_start))
        for at in range(start, len(text), _STRIDE):
            state = reduce(getitem, text[at : at + _STRIDE], state)
            if state.place is True:
                return True
        return state[""].place is True

    def after(self, place: Any, char: str) -> _State:
        """Return the state that a character leads to; "" is the text's end."""
        self._move_count += 1
        if self._move_count > _MOVES_MAX:
            states, self._states, self._move_count = list(self._states.values()), {}, 0
            for state in states:
                state.clear()
        return self._state(place is True or self._move(place, char))

    def _state(self, place: Any) -> _State:
        return self._states.setdefault(place, _State(self, place))

    def _move(self, state: Any, char: str) -> Any:
        """Return the place after a character, True at the end of a match."""
        waiting, line_start = list(state[0]), state[1]
        seen = set(waiting)
        following = {self._first}
        while waiting:
            number = waiting.pop()
            if number == 0:
                return True
            test, after = self._nodes[number]
            if test is None or (isinstance(test, str) and _stands(test, line_start, char)):
                waiting += [n for n in after if n not in seen]
                seen.update(after)
            elif not isinstance(test, str) and char and test(char):
                following.update(after)
        return frozenset(following), char == "\n"

    def _add(self, test: Any, *after: int) -> int:
        if len(self._nodes) >= _NODES_MAX:
            return 0
        self._nodes.append((test, after))
        return len(self._nodes) - 1

    def _sequence(self, items: Any, after: int) -> int:
        for operation, argument in reversed(list(items)):
            after = self._item(operation, argument, after)
        return after

    def _item(self, operation: Any, argument: Any, after: int) -> int:
        """Add what matches an item and goes on ``after``; return its node."""
        if operation in _CHARACTERS:
            item = _parser.SubPattern(_parser.State(), [(operation, argument)])
            return self._add(_compiler.compile(item, self._flags).match, after)
        if operation in _REPEATS:
            low, high, body = argument
            return self._repeat(low, high, body, after)
        if operation is _constants.SUBPATTERN:
            _, added, removed, body = argument
            flags = self._flags
            self._flags = (flags | added) & ~removed
            after = self._sequence(body, after)
            self._flags = flags
            return after
        if operation is _constants.BRANCH:
            return self._add(None, *(self._sequence(branch, after) for branch in argument[1]))
        if operation is _constants.AT:
            if argument is _constants.AT_BEGINNING and self._flags & re.MULTILINE:
                return self._add("line", after)
            if argument in (_constants.AT_BEGINNING, _constants.AT_BEGINNING_STRING):
                return self._add("start", after)
            if argument in (_constants.AT_END, _constants.AT_END_STRING):
                return self._add("end", after)
            return after
        if operation in (_constants.ASSERT, _constants.ASSERT_NOT):
            return after
        return 0

    def _repeat(self, low: int, high: int, body: Any, after: int) -> int:
        if high >= _MANY:
            loop = self._add(None)
            if not loop:
                return 0
            self._nodes[loop] = (None, (self._sequence(body, loop), after))
            after = loop
            high = low
        for _ in range(high - low):
            after = self._add(None, self._sequence(body, after), after)
        for _ in range(low):
            after = self._sequence(body, after)
        return after


def _stands(place: str, line_start: Any, char: str) -> bool:
    """Tell whether the text may be at a place: ``line_start`` is "" at its very beginning."""
    if place == "end":
        return char in ("", "\n")
    return line_start == "" or (place == "line" and line_start)
