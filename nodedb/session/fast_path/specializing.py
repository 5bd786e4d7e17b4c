"""Inherited methods that the interpreter can specialize for each subclass.

CPython remembers one class at each place where code reads an attribute (PEP 659). A method that
objects of several classes run in turn, as the statements of a transaction do, misses there each
time, and looks every attribute up by its name.
"""

from types import FunctionType


class OwnMethods:
    """Gives each subclass its own copy of the code of the methods that it inherits.

    So a method that is replaced in a class later on is not replaced for its subclasses.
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
