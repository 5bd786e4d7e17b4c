"""Classes of regular expressions for words, in which every character beyond ASCII is a letter."""

import re


def with_non_ascii(members: str) -> str:
    """Return a class of some ASCII characters, written as in one, and of all that are not ASCII.

    It names what it leaves out: ``re`` takes milliseconds to compile a range of all Unicode.
    """
    inside = re.compile(f"[{members}]").match
    left_out = "".join(f"\\x{code:02x}" for code in range(128) if not inside(chr(code)))
    return f"[^{left_out}]"
