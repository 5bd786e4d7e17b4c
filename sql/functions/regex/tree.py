"""Regular expressions as trees, and which of the possible matches PostgreSQL takes.

A match starts as far left as it can. There PostgreSQL takes the longest or the shortest one: the
first quantifier decides for the whole pattern, and alternatives want the longest. Python instead
takes the first that it comes to. ``variants`` are patterns that come to the right length; the
pattern itself, matched against just that part of the text, then tells what the groups hold.

Differs from PostgreSQL where alternatives stand inside a repeated group, and in what the groups
hold where two ways lead to the same length.

Source: PostgreSQL docs, "Regular Expression Matching Rules".
"""

from dataclasses import dataclass, field, replace
from itertools import islice, product
from typing import Final

VARIANTS_MAX: Final = 16
_OUTLINE_PIECES_MAX: Final = 1000
_CONSTRAINTS: Final = frozenset(("(?=", "(?!", "(?<=", "(?<!"))


@dataclass(slots=True)
class Piece:
    """An atom with its quantifier, or a constraint: Python's ``text`` for it, or a group."""

    text: str = ""
    opening: str = ""
    branches: "list[Branch]" = field(default_factory=list)
    repeat: str = ""
    """``*``, ``+``, ``?`` or ``{m,n}``, without the mark of non-greediness."""
    is_lazy: bool = False
    has_fixed_count: bool = False
    """``{m}``: it does not decide between long and short."""
    is_literal: bool = False
    referred: "Piece | None" = None
    """Of a back reference: the group that it repeats."""

    @property
    def is_group(self) -> bool:
        """Tell whether its inside takes part in the match."""
        return bool(self.opening) and self.opening not in _CONSTRAINTS

    def wants_longest(self) -> bool | None:
        """Tell what this piece decides for the whole, None for nothing."""
        if self.repeat and not self.has_fixed_count:
            return not self.is_lazy
        return wants_longest(self.branches) if self.is_group else None


Branch = list[Piece]


def wants_longest(branches: list[Branch]) -> bool | None:
    """Tell which match alternatives as a whole want, None if all have the same length."""
    if len(branches) > 1:
        return True
    found = (piece.wants_longest() for piece in branches[0])
    return next((wants for wants in found if wants is not None), None)


def outline(branches: list[Branch]) -> str | None:
    """Write a pattern with what groups may hold in place of references to them.

    None if there are no references, or if they are so nested that it would be too long.
    """
    found = [0, 0]
    plain = _without_references(branches, found)
    return render(plain) if found[0] and found[1] < _OUTLINE_PIECES_MAX else None


def _without_references(branches: list[Branch], found: list[int]) -> list[Branch]:
    """Copy a tree; ``found`` counts the references and the pieces."""
    result: list[Branch] = []
    for branch in branches:
        copy: Branch = []
        for piece in branch:
            found[1] += 1
            if found[1] >= _OUTLINE_PIECES_MAX:
                break
            found[0] += piece.referred is not None
            inside = _without_references((piece.referred or piece).branches, found)
            copy.append(
                replace(piece, opening="(?:", branches=inside)
                if piece.referred
                else replace(piece, branches=inside)
            )
        result.append(copy)
    return result


def render(
    branches: list[Branch], chosen: dict[int, int] | None = None, *, longest: bool | None = None
) -> str:
    """Write Python's pattern.

    With ``longest`` all quantifiers want the same; ``chosen`` says by the ``id`` of alternatives
    which one of them alone may match.
    """
    texts = [
        "".join([_piece(piece, chosen, longest=longest) for piece in branch]) for branch in branches
    ]
    only = None if chosen is None else chosen.get(id(branches))
    if only is not None:
        # The others stay, for the numbers of their groups.
        texts = [text if at == only else f"(?!){text}" for at, text in enumerate(texts)]
    elif len(texts) > 1 and _are_literal(branches):
        texts.sort(key=len, reverse=longest is not False)
    return "|".join(texts)


def _piece(piece: Piece, chosen: dict[int, int] | None, *, longest: bool | None) -> str:
    text = piece.text
    if piece.opening in _CONSTRAINTS:
        text = f"{piece.opening}{render(piece.branches)})"
    elif piece.opening:
        inside = longest
        if inside is None and piece.repeat == "{1,1}" and not piece.has_fixed_count:
            # It is there only to say how long the group shall be.
            inside = None if len(_wishes(piece.branches)) > 1 else not piece.is_lazy
        text = f"{piece.opening}{render(piece.branches, chosen, longest=inside)})"
    if not piece.repeat:
        return text
    is_lazy = piece.is_lazy if longest is None else not longest
    return f"{text}{piece.repeat}{'?' if is_lazy else ''}"


def _wishes(branches: list[Branch]) -> set[bool]:
    """Return what the quantifiers inside say: long, short or both."""
    pieces = [piece for branch in branches for piece in branch]
    wishes = {not p.is_lazy for p in pieces if p.repeat and not p.has_fixed_count}
    return wishes.union(*[_wishes(p.branches) for p in pieces if p.is_group])


def _are_literal(branches: list[Branch]) -> bool:
    return all(piece.is_literal and not piece.repeat for branch in branches for piece in branch)


def _are_exclusive(branches: list[Branch]) -> bool:
    """Tell whether the first character already says which alternative it can be."""
    firsts = [branch[0] for branch in branches if branch]
    return (
        len(firsts) == len(branches)
        and all(first.is_literal and first.repeat in ("", "+") for first in firsts)
        and len({first.text.lower() for first in firsts}) == len(branches)
    )


def variants(branches: list[Branch]) -> list[str]:
    """Return the patterns of which the longest or shortest match is the right one.

    None of them if the pattern itself comes to it.
    """
    alternatives: list[list[Branch]] = []
    has_lazy = _survey(branches, alternatives)
    if not has_lazy and not alternatives:
        return []
    longest = wants_longest(branches) is not False
    choices = product(*[range(len(found)) for found in alternatives])
    return [
        render(branches, dict(zip(map(id, alternatives), choice, strict=True)), longest=longest)
        for choice in islice(choices, VARIANTS_MAX)
    ]


def _survey(branches: list[Branch], alternatives: list[list[Branch]]) -> bool:
    """Collect alternatives whose order matters; tell whether there are non-greedy quantifiers."""
    if len(branches) > 1 and not _are_literal(branches) and not _are_exclusive(branches):
        alternatives.append(branches)
    has_lazy = False
    for branch in branches:
        for piece in branch:
            has_lazy |= piece.is_lazy
            if piece.is_group:
                is_repeated = piece.repeat not in ("", "{1,1}")
                has_lazy |= _survey(piece.branches, [] if is_repeated else alternatives)
    return has_lazy
