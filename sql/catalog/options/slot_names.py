"""What a replication slot may be called, here or at a publisher."""

import re
from typing import Final

from sql.errors import InvalidName, NameTooLong

_BYTES_MAX: Final = 63


def check_slot_name(name: str) -> None:
    """Raise 42602 or 42622 unless a slot may have a name."""
    if not name:
        raise InvalidName(f'replication slot name "{name}" is too short')
    if len(name.encode()) > _BYTES_MAX:
        raise NameTooLong(f'replication slot name "{name}" is too long')
    if not re.fullmatch("[a-z0-9_]+", name):
        raise InvalidName(
            f'replication slot name "{name}" contains invalid character',
            hint="Replication slot names may only contain lower case letters, numbers, "
            "and the underscore character.",
        )
