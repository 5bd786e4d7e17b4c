"""postgis: shapes in the plane and on the globe (ADR 0181).

``ewkb`` and ``shape`` are the value, and need no library. ``geos`` calls shapely, and ``systems``
pyproj. ``module`` declares the types, and each module that is imported here adds its functions.
"""

from sql.extensions.postgis import editors, geography, index, management, projected, texts
from sql.extensions.postgis.module import MODULE

__all__ = ["MODULE", "editors", "geography", "index", "management", "projected", "texts"]
