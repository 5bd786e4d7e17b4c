"""The cheapest way from one text to another by insertions, deletions and substitutions."""

from typing import Final

from sql.errors import InvalidParameterValue, NumericValueOutOfRange

CHARACTERS_MAX: Final = 255


def levenshtein(
    source: str, target: str, insertion: int = 1, deletion: int = 1, substitution: int = 1
) -> int:
    """Return the distance at these costs; 22023 for a long text."""
    if not source or not target:
        distance = len(target) * insertion + len(source) * deletion
    elif max(len(source), len(target)) > CHARACTERS_MAX:
        raise InvalidParameterValue(
            f"levenshtein argument exceeds maximum length of {CHARACTERS_MAX} characters"
        )
    elif insertion == deletion == substitution >= 0:
        distance = insertion * _edits(source, target)
    else:
        distance = _cheapest(source, target, insertion, deletion, substitution)
    if not -(1 << 31) <= distance < 1 << 31:
        raise NumericValueOutOfRange("integer out of range")
    return distance


def levenshtein_within(source: str, target: str, *numbers: int) -> int:
    """Return the distance, or one more than the last number if that is less and not negative."""
    *costs, bound = numbers
    distance = levenshtein(source, target, *costs)
    return min(distance, bound + 1) if bound >= 0 and source and target else distance


def _edits(source: str, target: str) -> int:
    """Count edits by Myers's bit vectors: where a column of the table rises and where it falls."""
    places: dict[str, int] = {}
    for at, char in enumerate(source):
        places[char] = places.get(char, 0) | 1 << at
    rises = column = (1 << len(source)) - 1
    falls = 0
    for char in target:
        equal = places.get(char, 0) | falls
        level = (((equal & rises) + rises) ^ rises) | equal
        grown = (falls | ~(level | rises)) << 1 | 1
        shrunk = (rises & level) << 1
        rises = (shrunk | ~(level | grown)) & column
        falls = grown & level & column
    return len(target) + rises.bit_count() - falls.bit_count()


def _cheapest(source: str, target: str, insertion: int, deletion: int, substitution: int) -> int:
    row = [count * deletion for count in range(len(source) + 1)]
    for wanted in target:
        above, cost = row, row[0] + insertion
        row = [cost]
        for char, diagonal, over in zip(source, above, above[1:], strict=False):
            kept = diagonal if char == wanted else diagonal + substitution
            cost = min(kept, over + insertion, cost + deletion)
            row.append(cost)
    return row[-1]
