"""Describes the running build: its interpreter, and whether it is compiled (ADR 0063)."""

import platform


def is_compiled() -> bool:
    """Tell whether this is a compiled wheel, of whose compiled modules this is one."""
    return not __file__.endswith(".py")


def describe_build() -> str:
    """Return the like of "Python 3.14.0, compiled"."""
    return f"Python {platform.python_version()}, {'compiled' if is_compiled() else 'not compiled'}"
