"""cube: boxes and points of up to 100 dimensions."""

from sql.extensions.cube.functions import MODULE

__all__ = ["MODULE"]
