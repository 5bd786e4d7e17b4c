"""isn: numbers of products, books, sheet music and periodicals."""

from sql.extensions.isn.module import MODULE

__all__ = ["MODULE"]
