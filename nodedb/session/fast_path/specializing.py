"""Copies inherited methods, so that the interpreter can specialize them for each subclass.

CPython caches one class at each place where code reads an attribute (PEP 659). If objects of
several classes run the same method in turn, as the statements of a transaction do, that cache
misses every time, and each attribute is looked up by name.
"""

from types import FunctionType


class OwnMethods:
    """Gives each subclass its own copy of the code of the methods that it inherits.

    As a result, patching a method of a class later on does not affect its subclasses.
    """

    __slots__ = ()

    def __init_subclass__(cls) -> None:
        """Copy what the class does not define itself; it has one base."""
        (base,) = cls.__bases__
        for name, method in vars(base).items():
            if isinstance(method, FunctionType) and name not in vars(cls):
                setattr(cls, name, _copy(method))


def _copy(method: FunctionType) -> FunctionType:
    code = method.__code__.replace()
    copy = FunctionType(code, method.__globals__, None, method.__defaults__, method.__closure__)
    copy.__kwdefaults__ = method.__kwdefaults__
    return copy
