"""Clusters that differ from the default one, to count what a short way to commit gains."""

from importlib import import_module

HASHED = "hashed"
SHORTCUTS = {
    "one-step": ("nodedb.txn.sharding.routed_commit", "_commit_at_local_leaders"),
    "preconditions": ("nodedb.session.fast_path.routed", "may_be_optimistic"),
}
"""For each, the function whose refusal sends a commit the general way."""


def turn_off(shortcut: str) -> None:
    """Turn it off in the nodes that are forked from now on."""
    module, function = SHORTCUTS[shortcut]
    names = vars(import_module(module))
    assert function in names, f"{module} has no {function}"
    names[function] = lambda *_: None
