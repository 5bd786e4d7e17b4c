"""unaccent: a filtering dictionary that takes accents off letters, and its function."""

from sql.extensions.unaccent.module import MODULE

__all__ = ["MODULE"]
