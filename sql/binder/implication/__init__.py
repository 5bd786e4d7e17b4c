"""Proofs that one condition is true of every row of which others are (ADR 0156).

``claims`` restates conditions in two-valued logic, ``prover`` searches for a proof, and
``value_tests`` compares the constants and parameters of both sides.

A proof may depend on parameters: ``tries > $1`` implies ``tries > 0`` if ``$1 >= 0``. The result of
a search is therefore True, False, or such a test. False means only that no proof was found.

Source: PostgreSQL docs, "Partial Indexes"; "INSERT", "ON CONFLICT Clause".
"""

from sql.binder.implication.claims import Claim, all_true, is_false, is_true, joined, none_false
from sql.binder.implication.prover import proof

__all__ = ["Claim", "all_true", "is_false", "is_true", "joined", "none_false", "proof"]
