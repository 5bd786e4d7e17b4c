"""Connection strings as libpq reads them: ``keyword=value`` pairs, or a URI.

Source: PostgreSQL docs, "Connection Strings".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final
from urllib.parse import unquote

from sql.errors import SqlSyntaxError

if TYPE_CHECKING:
    from collections.abc import Mapping

_KEYWORDS: Final = """
    application_name channel_binding client_encoding connect_timeout dbname
    fallback_application_name gssdelegation gssencmode gsslib host hostaddr keepalives
    keepalives_count keepalives_idle keepalives_interval krbsrvname load_balance_hosts options
    passfile password port replication require_auth requirepeer service ssl_max_protocol_version
    ssl_min_protocol_version sslcert sslcertmode sslcompression sslcrl sslcrldir sslkey sslmode
    sslnegotiation sslpassword sslrootcert sslsni target_session_attrs tcp_user_timeout user
"""
_PAIR: Final = re.compile(
    r"""(?=\S) (?P<keyword>[^\s=]*) \s* (?P<equals>=?) \s*
    (?: '(?P<quoted>(?:[^'\\]|\\.)*)(?P<closed>'?) | (?P<plain>(?:[^\s\\]|\\.?)*) )""",
    re.VERBOSE | re.DOTALL,
)
_URI: Final = re.compile(
    r"""postgres(?:ql)?:// (?:(?P<user>[^:@/]*)(?::(?P<password>[^@/]*))?@)?
    (?P<hosts>[^/?]*) (?:/(?P<dbname>[^?]*))? (?:\?(?P<query>.*))?""",
    re.VERBOSE | re.DOTALL,
)
_ADDRESS: Final = re.compile(r"(?:\[(?P<v6>[^]]+)\]|(?P<host>[^:\[]*))(?::(?P<port>.*))?")


def parse_conninfo(text: str) -> dict[str, str]:
    """Return the options that have a value. Raises 42601."""
    uri = _URI.fullmatch(text)
    options = _pairs(text) if uri is None else _uri_options(uri)
    for keyword in options:
        if keyword not in _KEYWORDS.split():
            raise _invalid(f'invalid connection option "{keyword}"')
    return {keyword: value for keyword, value in options.items() if value}


def options_by_host(options: Mapping[str, str]) -> list[dict[str, str]]:
    """Return the options for each server that the lists of hosts and ports name. Raises 42601."""
    hosts, addresses, ports = (
        [each.strip() for each in options.get(name, "").split(",")]
        for name in ("host", "hostaddr", "port")
    )
    count = max(len(hosts), len(addresses))
    if any(hosts) and any(addresses) and len(hosts) != len(addresses):
        raise _invalid(
            f"could not match {len(hosts)} host names to {len(addresses)} hostaddr values"
        )
    if len(ports) not in (1, count):
        raise _invalid(f"could not match {len(ports)} port numbers to {count} hosts")
    lists = {"host": hosts, "hostaddr": addresses, "port": ports}
    return [
        {**options, **{name: values[at % len(values)] for name, values in lists.items()}}
        for at in range(count)
    ]


def _pairs(text: str) -> dict[str, str]:
    options = {}
    for pair in _PAIR.finditer(text):
        if not pair["equals"]:
            raise _invalid(f'missing "=" after "{pair["keyword"]}" in connection info string')
        if pair["closed"] == "":
            raise _invalid("unterminated quoted string in connection info string")
        value = pair["quoted"] or pair["plain"] or ""
        options[pair["keyword"]] = re.sub(r"(?s)\\(.?)", r"\1", value)
    return options


def _uri_options(uri: re.Match[str]) -> dict[str, str]:
    options = {name: uri[name] or "" for name in ("user", "password", "dbname")}
    hosts, ports = [], []
    for text in uri["hosts"].split(","):
        if (address := _ADDRESS.fullmatch(text)) is None:
            raise _invalid(f'invalid host in URI: "{text}"')
        hosts.append(address["v6"] or address["host"])
        ports.append(address["port"] or "")
    options |= {"host": ",".join(hosts), "port": ",".join(ports)}
    for parameter in filter(None, (uri["query"] or "").split("&")):
        keyword, equals, value = parameter.partition("=")
        if not equals:
            raise _invalid(f'missing key/value separator "=" in URI query parameter: "{keyword}"')
        options |= {"sslmode": "require"} if parameter == "ssl=true" else {keyword: value}
    if any(re.search("%(?![0-9A-Fa-f]{2})|%00", value) for value in options.values()):
        raise _invalid("invalid percent-encoded token in URI")
    return {unquote(keyword): unquote(value) for keyword, value in options.items()}


def _invalid(reason: str) -> SqlSyntaxError:
    return SqlSyntaxError(f"invalid connection string syntax: {reason}")
