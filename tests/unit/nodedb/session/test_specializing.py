"""Copied methods do what the inherited ones would."""

from nodedb.session.fast_path.specializing import OwnMethods


class Base(OwnMethods):
    def words(self, first: str = "a", *, second: str = "b") -> str:
        return first + second


class Middle(Base):
    def words(self, first: str = "c", *, second: str = "d") -> str:
        return super().words() + first + second


class Leaf(Middle):
    pass


def test_a_subclass_runs_code_of_its_own_with_defaults_and_super() -> None:
    assert Leaf.words.__code__ is not Middle.words.__code__
    assert Leaf().words() == "abcd"
