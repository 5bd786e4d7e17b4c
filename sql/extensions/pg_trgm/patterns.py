"""Which trigrams a text must have to match a LIKE pattern or a regular expression.

Both become runs of places. A place holds the folded characters that may stand there, with a blank
for all that part words and for the text's ends; it is empty where anything may stand, of any
length. Three places in a row ask for one of the trigrams that they can spell.
"""

import re
from itertools import product
from typing import Final

from sql.catalog.tokens import TokenQuery, all_of, any_of
from sql.extensions.pg_trgm.trigrams import compact, fold
from sql.functions.regex.translate import RegexFlags, parse_regex
from sql.functions.regex.tree import Branch, Piece
from sql.types.characters.unicode import other_cases

SPELLINGS_MAX: Final = 27
"""Of three places; more are not asked for."""
RUNS_MAX: Final = 8
"""Into so many are alternatives multiplied out; further ones are asked for by themselves."""
PLACES_MAX: Final = 200
"""Of a run; what follows would exclude no more rows."""
DEPTH_MAX: Final = 8
REPETITIONS_MAX: Final = 3
"""More bring no other trigrams."""
_ANY: Final = ""
_Run = list[str]
_LIKE_ITEM: Final = re.compile(r"[%_]|\\?(.)", re.DOTALL)
_BLANKS: Final = frozenset((r"\A", r"\Z", "(?m:^)", "(?m:$)", r"\s"))
_PLAIN_BRACKET: Final = re.compile(r"\[(?!\^)((?:\\[^A-Za-z0-9]|[^\\\]])+)\]")
_MEMBERS: Final = re.compile(r"\\?(.)(?:-\\?(.))?", re.DOTALL)


def like_query(pattern: str) -> TokenQuery:
    """Return what finds the texts that may be LIKE a pattern, in any case."""
    items = _LIKE_ITEM.finditer(pattern)
    return _of_run([" ", *[_in_any_case(item[1]) if item[1] else _ANY for item in items], " "])


def _in_any_case(char: str) -> str:
    """Return the folded characters that one may match. In Turkish, ``I`` goes with dotless i."""
    return "i\u0131" if char in "I\u0131" else fold(char)


def regex_query(pattern: str, *, ignore_case: bool) -> TokenQuery:
    """Return what finds the texts that may match a regular expression; 2201B."""
    # ICU's digits and spaces include those of every other collation.
    flags = RegexFlags(ignore_case=ignore_case, classes="icu")
    branches, flags = parse_regex(pattern, flags, as_written=True)
    return any_of(_of_branch(branch, flags, 0) for branch in branches)


def _of_run(run: _Run) -> TokenQuery:
    needs: list[TokenQuery] = []
    places = [_ANY, *run[:PLACES_MAX]]
    for first, second, third in zip(places, places[1:], places[2:], strict=False):
        # Behind a blank a word begins, whatever stands before that.
        before = " " if second == " " else first
        if 0 < len(before) * len(second) * len(third) <= SPELLINGS_MAX:
            spelled = [
                f"  {c}" if b == " " else a + b + c for a, b, c in product(before, second, third)
            ]
            if "   " not in spelled:
                needs.append(any_of(map(compact, spelled)))
    return all_of(needs)


def _of_branch(branch: Branch, flags: RegexFlags, depth: int) -> TokenQuery:
    needs: list[TokenQuery] = []
    runs = _runs(branch, flags, depth, needs)
    return all_of([*needs, any_of(map(_of_run, runs))])


def _runs(branch: Branch, flags: RegexFlags, depth: int, needs: list[TokenQuery]) -> list[_Run]:
    """Return runs of which each match is one; what they cannot say is added to ``needs``."""
    runs: list[_Run] = [[]]
    for piece in branch[:PLACES_MAX]:
        choices = _repeated(_choices(piece, flags, depth), piece.repeat)
        if len(runs) * len(choices) > RUNS_MAX:
            needs.append(any_of(map(_of_run, choices)))
            choices = [[_ANY]]
        runs = [run + choice for run in runs for choice in choices]
        runs = [[*run[:PLACES_MAX], _ANY] if len(run) > PLACES_MAX else run for run in runs]
    return runs if len(branch) <= PLACES_MAX else [[*run, _ANY] for run in runs]


def _choices(piece: Piece, flags: RegexFlags, depth: int) -> list[_Run]:
    """Return the runs of a piece that is there once."""
    if piece.is_group:
        if depth == DEPTH_MAX:
            return [[_ANY]]
        return [run for branch in piece.branches for run in _runs(branch, flags, depth + 1, [])]
    if piece.opening:
        return [[]]
    if piece.is_literal:
        literal = re.sub(r"(?s)\\(.)", r"\1", piece.text)
        return [[_place(char, flags) for char in literal]]
    if piece.text in _BLANKS:
        return [[" "]]
    bracket = _PLAIN_BRACKET.fullmatch(piece.text)
    members = ""
    for low, high in _MEMBERS.findall(bracket[1]) if bracket else ():
        codes = range(ord(low), ord(high or low) + 1)
        if len(members) + len(codes) > SPELLINGS_MAX:
            return [[_ANY]]
        members += "".join(map(chr, codes))
    return [[_place(members, flags)]]


def _place(characters: str, flags: RegexFlags) -> str:
    if flags.ignore_case and characters:
        others = other_cases(tuple((ord(char), ord(char)) for char in characters))
        characters += "".join(chr(code) for low, high in others for code in range(low, high + 1))
    return "".join(sorted(set(map(fold, characters))))


def _repeated(choices: list[_Run], repeat: str) -> list[_Run]:
    """Return the runs of a piece with its quantifier."""
    bounds = {"": "1,1", "?": "0,1", "*": "0,", "+": "1,"}.get(repeat, repeat[1:-1])
    low, high = bounds.split(",")
    if high == "1":
        return choices if low == "1" else [[], *choices]
    if low == "0":
        return [[_ANY]]
    if len(choices) > 1:
        return [[*choice, _ANY] for choice in choices]
    least = choices[0] * min(int(low), REPETITIONS_MAX)
    # A match begins so and ends so, though these may be the same characters.
    return [least if low == high and int(low) <= REPETITIONS_MAX else [*least, _ANY, *least]]
