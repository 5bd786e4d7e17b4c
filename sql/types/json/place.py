"""Where in a JSON text a fault is, as an error's context says it."""

from typing import Final

SHOWN_BYTES_MAX: Final = 49


def place_of(text: str, start: int, end: int) -> str:
    """Return the number of a token's line, and that line up to the token's end."""
    line = text[max(text.rfind("\n", 0, start) + 1, end - 2 * SHOWN_BYTES_MAX) : end].encode()
    shown = line[-SHOWN_BYTES_MAX:].decode(errors="ignore")
    shown = f"...{shown}" if len(line) - len(shown.encode()) > len("...") else line.decode()
    more = "" if text[end : end + 1] in "\n\r" else "..."
    number = text.count("\n", 0, start) + 1
    return f"JSON data, line {number}: {shown}{more}"
