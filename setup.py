"""What a wheel has besides its packages. ``tools/wheel/backend.py`` prepares both parts."""

import glob
import os

from setuptools import Extension, setup
from setuptools.command.build_py import build_py


class BuildWithPathFiles(build_py):
    """Puts .pth files at the top of the wheel, for which setuptools has no option."""

    def run(self) -> None:
        """Copy the packages, and then the files."""
        super().run()
        for name in glob.glob("nodedb-*.pth"):
            self.copy_file(name, self.build_lib)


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


setup(ext_modules=extensions(), cmdclass={"build_py": BuildWithPathFiles})
