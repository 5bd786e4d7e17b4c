"""The TCP options of a client's socket, as its session's upstream shows them."""

from collections.abc import Callable

OptionTrial = Callable[[str, int], str | None]
"""Returns what a new socket makes of an option's value; None if the system rejects it."""


class RemoteSocket:
    """What an upstream knows of the TCP socket that a session's client has at its gateway.

    ``told`` has each variable's value when the session came, and what the socket had with it. For
    other values it tries a socket of its own, since both nodes are likely to have the same system.
    """

    def __init__(self, told: dict[str, tuple[str, str]], try_option: OptionTrial) -> None:
        self._try_option = try_option
        self._told = told
        self._options = dict(told)

    def set_options(self, options: dict[str, int]) -> None:
        """Follow what ``ClientSocket.set_options`` will do with these values."""
        for name, (known, _) in self._options.items():
            if (value := str(options[name])) == known:
                continue
            told_value, told = self._told[name]
            held = told if value == told_value else self._try_option(name, options[name])
            self._options[name] = value, held or self._options[name][1]

    def option(self, name: str) -> str:
        """Return a TCP option as the gateway's system would have it."""
        return self._options[name][1]
