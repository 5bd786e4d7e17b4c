"""A cache for what is made of users' types and compared by identity.

``functools.cache`` would keep a dropped type for ever, and ``lru_cache`` may forget a result that a
plan still has.
"""

from collections.abc import Callable, Hashable
from functools import wraps
from typing import ParamSpec, TypeVar
from weakref import WeakValueDictionary

_Arguments = ParamSpec("_Arguments")
_Result = TypeVar("_Result")


def weak_cache(make: Callable[_Arguments, _Result]) -> Callable[_Arguments, _Result]:
    """Return the same result for the same arguments while something holds that result.

    The arguments must not refer to it.
    """
    made: WeakValueDictionary[Hashable, _Result] = WeakValueDictionary()

    @wraps(make)
    def cached(*args: _Arguments.args, **keywords: _Arguments.kwargs) -> _Result:
        key = *args, *keywords.items()
        found = made.get(key)
        return made.setdefault(key, make(*args, **keywords)) if found is None else found

    return cached
