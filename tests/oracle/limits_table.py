"""The section of docs/reference/compatibility.md on the limits of a statement."""

from typing import Final

LIMITS: Final = """
## Limits of a statement

| what | most | beyond it |
| --- | --- | --- |
| parentheses, expressions and queries inside each other; operators in a chain, but for AND and OR | 5,000 | 54001 |
| a message of the client: a statement's text, or all its parameters | 256 MiB | 54000; above 1 GiB the connection ends too |
| one value | 1 GB | 54000 |
| dimensions of an array | 6 | 54000 |
| items of IN, VALUES, AND, OR and CASE | what [memory](../tasks/sizing.md#memory) holds | |

Others are served while a long statement is parsed and planned, and a cancel request or `statement_timeout` ends it.
"""
