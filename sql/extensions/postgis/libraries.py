"""shapely and pyproj, which the extra ``nodedb[gis]`` installs and the first use imports.

They look for no signals and may crash, so most calls go to a child process (ADR 0185).
"""

from __future__ import annotations

import importlib
import pickle
from contextlib import suppress
from functools import cache
from importlib.util import find_spec
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.errors import FeatureNotSupported, SqlError
from sql.functions.long_calls import computed_out_of_process
from sql.types.locales.icu import ON_LOAD

if TYPE_CHECKING:
    from collections.abc import Callable

_Result = TypeVar("_Result")
_HINT: Final = "Install the extra on every node: pip install 'nodedb[gis]'."


@cache
def is_installed(name: str) -> bool:
    """Tell whether a library is there, without importing it."""
    return find_spec(name) is not None


def require_libraries() -> None:
    """Raise 0A000 unless both are installed."""
    if missing := [name for name in ("shapely", "pyproj") if not is_installed(name)]:
        message = f'extension "postgis" needs {" and ".join(missing)}, which this node lacks'
        raise FeatureNotSupported(message, hint=_HINT)


def _imported(name: str) -> Any:
    def load() -> None:
        with suppress(ImportError):  # It is raised again below, on the statement's own thread.
            importlib.import_module(name)

    require_libraries()
    for beside_the_loop in ON_LOAD[:1]:
        beside_the_loop(load)
    return importlib.import_module(name)


@cache
def shapely() -> Any:
    """Return the module; 0A000 without the extra."""
    return _imported("shapely")


@cache
def numpy() -> Any:
    """Return the module; 0A000 without the extra."""
    return _imported("numpy")


@cache
def pyproj() -> Any:
    """Return the module, which then fetches no grids whatever the environment says; 0A000."""
    module = _imported("pyproj")
    module.network.set_network_enabled(active=False)
    return module


def in_child(function: Callable[..., _Result], *arguments: Any) -> _Result:
    """Call a module's function in a child process, which may crash or be cancelled."""
    answered = computed_out_of_process(__name__, "answer", pickle.dumps((function, arguments)))
    result: _Result
    error_class, result = pickle.loads(answered)  # noqa: S301  the node's own
    if error_class is not None:
        raise error_class(result)
    return result


def answer(request: bytes) -> bytes:
    """Compute what ``in_child`` has sent."""
    function, arguments = pickle.loads(request)  # noqa: S301  as above
    try:
        return pickle.dumps((None, function(*arguments)))
    except SqlError as error:
        return pickle.dumps((type(error), error.message))
