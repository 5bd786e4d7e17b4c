"""The client's encoding, as the setting of that name says it."""

from typing import Final

from sql.errors import FeatureNotSupported, InvalidParameterValue
from sql.types.encodings.encoding import Encoding, encoding_named

_WITHOUT_CONVERSION: Final = frozenset(("MULE_INTERNAL", "MULEINTERNAL"))


def client_encoding(variable: str, value: str) -> str:
    """Return the name that SHOW client_encoding prints for a value it is set to."""
    found = encoding_named("UTF8" if value.lower() == "default" else value)
    if found is not None:
        return found.name
    message = f'invalid value for parameter "{variable}": "{value}"'
    if value.upper() in _WITHOUT_CONVERSION:
        raise FeatureNotSupported(
            message, detail="Conversion between MULE_INTERNAL and UTF8 is not supported."
        )
    raise InvalidParameterValue(message)


def converted_encoding(name: str) -> Encoding | None:
    """Return the encoding that a client's text is converted from and to, None for UTF-8."""
    found = encoding_named(name)
    return None if found is None or found.is_utf8 else found
