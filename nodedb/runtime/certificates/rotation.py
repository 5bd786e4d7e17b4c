"""Replaces an authority in three steps, between which nodes and clients take over what changed.

1. A new authority is made, and trusted beside the old one, which still signs.
2. It signs what the old one has signed: the same keys and names, so that nobody needs a new key.
3. The old authority is trusted no more.

Who follows each step within reach trusts, at every moment, both what others show and what they will
show next. Where a rotation is stands in the files themselves: a step that was interrupted is done
again as a whole. Directories of nodes need only their certificates, no keys.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from nodedb.runtime.certificates.files import (
    BACKDATED,
    CERTIFICATE_MODE,
    KEY_MODE,
    authority_key_id,
    certificate_kind,
    key_bytes,
    new_authority,
    read_certificates,
    read_file,
    read_key,
    write_file,
)
from nodedb.runtime.errors import CertificateError

if TYPE_CHECKING:
    import datetime
    from collections.abc import Iterator, Sequence
    from pathlib import Path


class Rotation(NamedTuple):
    """Where the replacement of an authority is. ``done`` is the last step, 0 for none under way.

    ``new`` is the authority that stays: it signs, or will from step 2 on. ``old`` ones go.
    ``unsigned`` are certificates of nodes and clients that are still of an old one.
    """

    done: int
    new: x509.Certificate
    old: tuple[x509.Certificate, ...]
    unsigned: tuple[Path, ...]


def find_rotation(directory: Path, node_directories: Sequence[Path]) -> Rotation:
    """Read it from the directory of the authority and those of nodes. Raises CertificateError."""
    authorities = read_certificates(directory / "ca.crt")
    next_key = _next_key(directory)
    key = read_key(next_key if next_key.exists() else directory / "ca.key").public_key()
    new = next((each for each in authorities if each.public_key() == key), None)
    if new is None and next_key.exists():
        return Rotation(
            0, authorities[0], (), ()
        )  # interrupted before anybody heard of the new one
    if new is None:
        raise CertificateError(f"{directory}: ca.crt lacks the authority whose key is in ca.key")
    old = tuple(each for each in authorities if each != new)
    unsigned = tuple(
        path
        for path, leaf in _leaves(directory, node_directories)
        if any(_is_of(leaf, each) for each in old)
    )
    done = 0 if not old else 1 if next_key.exists() or unsigned else 2
    return Rotation(done, new, old, unsigned)


def take_step(
    directory: Path, node_directories: Sequence[Path], now: datetime.datetime, *, days: int
) -> list[Path]:
    """Take the next step; returns the files written. Raises CertificateError.

    Where a node's directory has not got what the last step made, that is all that is done: nobody
    may see a certificate of an authority that he was never told of.
    """
    rotation = find_rotation(directory, node_directories)
    written = _hand_out(directory, node_directories)
    if written:
        return written
    if rotation.done == 0:
        written = _announce(directory, rotation.new, now, days)
    elif rotation.done == 1:
        written = _sign_again(directory, rotation, now)
    else:
        written = [_write_bundle(directory, [rotation.new])]
    return written + _hand_out(directory, node_directories)


def _hand_out(directory: Path, node_directories: Sequence[Path]) -> list[Path]:
    """Copy ``ca.crt`` to where it is another one."""
    bundle = read_file(directory / "ca.crt")
    copies = [each / "ca.crt" for each in node_directories]
    behind = [each for each in copies if not each.exists() or read_file(each) != bundle]
    for each in behind:
        write_file(each, bundle, CERTIFICATE_MODE)
    return behind


def authority_name(certificate: x509.Certificate) -> str:
    """Return the name by which people tell authorities apart."""
    names = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
    return str(names[0].value) if names else certificate.subject.rfc4514_string()


def _next_key(directory: Path) -> Path:
    return directory / "ca.next.key"


def _announce(
    directory: Path, old: x509.Certificate, now: datetime.datetime, days: int
) -> list[Path]:
    if read_key(directory / "ca.key").public_key() != old.public_key():
        raise CertificateError(f"{directory}: ca.key is not the key of the first one in ca.crt")
    key = ec.generate_private_key(ec.SECP256R1())
    write_file(_next_key(directory), key_bytes(key), KEY_MODE)
    bundle = _write_bundle(directory, [old, new_authority(key, now, days)])
    return [bundle, _next_key(directory)]


def _sign_again(directory: Path, rotation: Rotation, now: datetime.datetime) -> list[Path]:
    """Have the new authority sign what the old one has signed, and from then on everything."""
    next_key = _next_key(directory)
    is_promoted = not next_key.exists()
    key = read_key(directory / "ca.key" if is_promoted else next_key)
    written = []
    for path in rotation.unsigned:
        signed = _renew(read_certificates(path)[0], rotation.new, key, now)
        write_file(path, signed.public_bytes(Encoding.PEM), CERTIFICATE_MODE)
        written.append(path)
    written.append(_write_bundle(directory, [rotation.new, *rotation.old]))
    if not is_promoted:
        next_key.replace(directory / "ca.key")
        written.append(directory / "ca.key")
    return written


def _renew(
    leaf: x509.Certificate,
    authority: x509.Certificate,
    key: ec.EllipticCurvePrivateKey,
    now: datetime.datetime,
) -> x509.Certificate:
    """Return a certificate for the same key, names and uses, that lasts as long again."""
    builder = (
        x509.CertificateBuilder()
        .issuer_name(authority.subject)
        .subject_name(leaf.subject)
        .public_key(leaf.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATED)
        .not_valid_after(now + (leaf.not_valid_after_utc - leaf.not_valid_before_utc - BACKDATED))
    )
    for extension in leaf.extensions:
        value = extension.value
        if isinstance(value, x509.AuthorityKeyIdentifier):
            value = authority_key_id(key.public_key())
        builder = builder.add_extension(value, critical=extension.critical)
    return builder.sign(key, hashes.SHA256())


def _leaves(
    directory: Path, node_directories: Sequence[Path]
) -> Iterator[tuple[Path, x509.Certificate]]:
    """Yield the certificates of nodes and clients, each file's first."""
    for each in dict.fromkeys((directory, *node_directories)):
        for path in sorted(each.glob("*.crt")):
            leaf = read_certificates(path)[0]
            if certificate_kind(leaf) != "authority":
                yield path, leaf


def _is_of(leaf: x509.Certificate, authority: x509.Certificate) -> bool:
    try:
        leaf.verify_directly_issued_by(authority)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True


def _write_bundle(directory: Path, authorities: list[x509.Certificate]) -> Path:
    pem = b"".join(each.public_bytes(Encoding.PEM) for each in authorities)
    write_file(directory / "ca.crt", pem, CERTIFICATE_MODE)
    return directory / "ca.crt"
