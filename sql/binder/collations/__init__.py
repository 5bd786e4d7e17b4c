"""Which collation each expression has, and what that changes in a bound tree."""
