"""The compiled modules of a wheel, which ``tools/wheel/backend.py`` chooses."""

import os

from setuptools import Extension, setup


def extensions() -> list[Extension]:
    """Translate the chosen modules to C."""
    sources = os.environ.get("NODEDB_MYPYC_SOURCES", "").split()
    if not sources:
        return []
    from mypyc.build import mypycify  # noqa: PLC0415  only installed for a build that compiles

    return mypycify(
        # Only what is compiled has to pass: another release of a library may have other types.
        ["--config-file=", "--follow-imports=silent", f"--cache-dir={os.devnull}", *sources],
        opt_level=os.environ.get("NODEDB_OPT_LEVEL", "2"),
        debug_level="0",
        group_name="nodedb",
    )


setup(ext_modules=extensions())
