"""Makes and lists the files that let nodes and clients prove who they are.

One directory per node::

    ca.crt             authorities that are trusted; the first one signs, older ones follow it
    ca.key             key of the first authority; only where certificates are made
    ca.next.key        key of the authority to come, while one is replaced (``rotation``)
    node.crt node.key  this node's, for both ends of connections between nodes
    client.<user>.crt client.<user>.key

Keys are ECDSA on P-256, in PKCS 8 without a password and with mode 0600. A node's certificate has
both extended key usages and names its hosts and addresses; a client's has only ``clientAuth`` and
its user as common name, so it does not pass as a node's. Nothing that exists is replaced unless
asked for. Writing is atomic: a file is there whole, or as it was.

The cluster secret is a file too: nodes need it beside their certificates.
"""

from __future__ import annotations

import contextlib
import datetime
import ipaddress
import os
import re
import secrets
from typing import TYPE_CHECKING, Final, NamedTuple

from cryptography import x509
from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from cluster.transport.credentials.driver import key_mode_problem
from nodedb.runtime.errors import CertificateError
from nodedb.runtime.system.files import DISK

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

CA_DAYS: Final = 3650
LEAF_DAYS: Final = 1825
SECRET_BYTES_MIN: Final = 16
_SECRET_BYTES: Final = 32
_NOT_ROOT: Final = -1
KEY_MODE: Final = 0o600
CERTIFICATE_MODE: Final = 0o644
# A node whose clock is a little behind must not take a new certificate for one of the future.
BACKDATED: Final = datetime.timedelta(hours=1)
_USER_BYTES_MAX: Final = 63


class ListedCertificate(NamedTuple):
    """One certificate of a directory; ``names`` are hosts, addresses or the user."""

    file: str
    kind: str  # "authority", "node" or "client"
    subject: str
    names: tuple[str, ...]
    not_after: datetime.datetime
    problem: str  # "" if it can be used
    part: str = ""  # of an authority: "signs", "old" or "next"


def create_ca(directory: Path, now: datetime.datetime, *, days: int, overwrite: bool) -> list[Path]:
    """Make an authority; returns the files written.

    One that exists is only replaced if ``overwrite``; its certificate then stays trusted behind the
    new one, until ``rotation`` takes it out of ``ca.crt``. Raises CertificateError.
    """
    certificate_file, key_file = directory / "ca.crt", directory / "ca.key"
    older: list[x509.Certificate] = []
    if not overwrite:
        _refuse_existing(key_file, certificate_file)
    elif certificate_file.exists():
        older = read_certificates(certificate_file)
    key = ec.generate_private_key(ec.SECP256R1())
    certificate = new_authority(key, now, days)
    _make_directory(directory)
    write_file(key_file, key_bytes(key), KEY_MODE)
    bundle = b"".join(each.public_bytes(Encoding.PEM) for each in (certificate, *older))
    write_file(certificate_file, bundle, CERTIFICATE_MODE)
    return [certificate_file, key_file]


def new_authority(
    key: ec.EllipticCurvePrivateKey, now: datetime.datetime, days: int
) -> x509.Certificate:
    """Return the certificate of an authority that signs itself, with a name of its own."""
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, f"nodedb CA {secrets.token_hex(4)}")])
    usage = _key_usage(signs_certificates=True)
    builder = (
        _builder(name, name, key.public_key(), now, days)
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(usage, critical=True)
        .add_extension(authority_key_id(key.public_key()), critical=False)
    )
    return builder.sign(key, hashes.SHA256())


def create_node(
    directory: Path,
    ca_directory: Path,
    hosts: Sequence[str],
    now: datetime.datetime,
    *,
    days: int,
    overwrite: bool,
    new_key: bool = False,
) -> list[Path]:
    """Make a node's certificate for ``hosts`` (names, addresses); returns the files written.

    Where the directory is not the authority's, ``ca.crt`` is copied. One that is overwritten keeps
    its key unless ``new_key``: the cluster has the key pinned. Raises CertificateError.
    """
    if not hosts:
        raise CertificateError("give the hosts and addresses under which the node is reached")
    names = x509.SubjectAlternativeName([_general_name(host) for host in hosts])
    both = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    written = _create_leaf(
        directory,
        ca_directory,
        "node",
        "node",
        both,
        names,
        now,
        days=days,
        overwrite=overwrite,
        new_key=new_key,
    )
    if directory.resolve() != ca_directory.resolve():
        copy = directory / "ca.crt"
        write_file(copy, read_file(ca_directory / "ca.crt"), CERTIFICATE_MODE)
        written.append(copy)
    return written


def renew_node(
    directory: Path,
    ca_directory: Path,
    more_hosts: Sequence[str],
    now: datetime.datetime,
    *,
    days: int,
) -> list[Path]:
    """Sign a node's key anew, for its certificate's hosts and more. Raises CertificateError."""
    _read_any_key(directory / "node.key")  # Or there would be a new one, which nobody knows.
    hosts = _names(read_certificates(directory / "node.crt")[0])
    kept = list(dict.fromkeys((*hosts, *more_hosts)))
    return create_node(directory, ca_directory, kept, now, days=days, overwrite=True)


def create_client(
    directory: Path,
    ca_directory: Path,
    user: str,
    now: datetime.datetime,
    *,
    days: int,
    overwrite: bool,
    new_key: bool = False,
) -> list[Path]:
    """Make a certificate by which ``user`` logs in; returns the files written.

    One that is overwritten keeps its key unless ``new_key``. Raises CertificateError.
    """
    is_name = user and user.isprintable() and len(user.encode()) <= _USER_BYTES_MAX
    if not is_name or "/" in user or user.startswith(("-", ".")):
        raise CertificateError(
            f"user {user!r}: expected a role's name that can be part of a file's: at most "
            f"{_USER_BYTES_MAX} bytes, no slash, no dot or dash in front"
        )
    usages = [ExtendedKeyUsageOID.CLIENT_AUTH]
    stem = f"client.{user}"
    return _create_leaf(
        directory,
        ca_directory,
        stem,
        user,
        usages,
        None,
        now,
        days=days,
        overwrite=overwrite,
        new_key=new_key,
    )


def list_certificates(directory: Path, now: datetime.datetime) -> list[ListedCertificate]:
    """Return what is in a directory and whether it can be used. Raises CertificateError."""
    if not directory.is_dir():
        raise CertificateError(f"{directory}: no such directory")
    listed = []
    authorities: list[x509.Certificate] = []
    if (directory / "ca.crt").exists():
        authorities = read_certificates(directory / "ca.crt")
    for path in sorted(directory.glob("*.crt")):
        for certificate in read_certificates(path):
            kind = certificate_kind(certificate)
            problem = _problem(path, certificate, kind, authorities, now)
            subject = certificate.subject.rfc4514_string()
            names = _names(certificate)
            expiry = certificate.not_valid_after_utc
            part = _part(certificate, authorities) if path.name == "ca.crt" else ""
            listed.append(ListedCertificate(path.name, kind, subject, names, expiry, problem, part))
    return listed


def create_secret(path: Path) -> None:
    """Make a cluster secret of 32 random bytes, as text. Raises CertificateError if it exists."""
    _refuse_existing(path)
    _make_directory(path.parent)
    write_file(path, secrets.token_hex(_SECRET_BYTES).encode() + b"\n", KEY_MODE)


def read_secret(path: Path) -> bytes:
    """Return the cluster secret: the file without the white space around it.

    Raises CertificateError: missing, readable by others, too short.
    """
    problem = key_file_problem(path)
    if problem:
        raise CertificateError(problem)
    secret = read_file(path).strip()
    if len(secret) < SECRET_BYTES_MIN:
        raise CertificateError(
            f"{path}: the cluster secret must have at least {SECRET_BYTES_MIN} bytes"
        )
    return secret


def key_file_problem(path: Path) -> str:
    """Return why a key file cannot be used, "" if it can."""
    return key_mode_problem(str(path))


def _create_leaf(
    directory: Path,
    ca_directory: Path,
    stem: str,
    common_name: str,
    usages: list[x509.ObjectIdentifier],
    names: x509.SubjectAlternativeName | None,
    now: datetime.datetime,
    *,
    days: int,
    overwrite: bool,
    new_key: bool,
) -> list[Path]:
    certificate_file, key_file = directory / f"{stem}.crt", directory / f"{stem}.key"
    if not overwrite:
        _refuse_existing(certificate_file, key_file)
    authority, authority_key = _read_authority(ca_directory)
    # A key that is kept is not written again: it would become the file of the account that renews
    # it.
    is_key_kept = key_file.exists() and not new_key
    key = _read_any_key(key_file) if is_key_kept else ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, common_name)])
    authority_public = authority_key.public_key()
    builder = (
        _builder(authority.subject, subject, key.public_key(), now, days)
        .add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
        .add_extension(_key_usage(signs_certificates=False), critical=True)
        .add_extension(x509.ExtendedKeyUsage(usages), critical=False)
        .add_extension(authority_key_id(authority_public), critical=False)
    )
    if names is not None:
        builder = builder.add_extension(names, critical=False)
    certificate = builder.sign(authority_key, hashes.SHA256())
    _make_directory(directory)
    if not is_key_kept:
        write_file(key_file, key_bytes(key), KEY_MODE)
    write_file(certificate_file, certificate.public_bytes(Encoding.PEM), CERTIFICATE_MODE)
    return [certificate_file, key_file]


def _builder(
    issuer: x509.Name,
    subject: x509.Name,
    public_key: ec.EllipticCurvePublicKey,
    now: datetime.datetime,
    days: int,
) -> x509.CertificateBuilder:
    if days < 1:
        raise CertificateError("a certificate must be valid for at least one day")
    return (
        x509.CertificateBuilder()
        .issuer_name(issuer)
        .subject_name(subject)
        .public_key(public_key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - BACKDATED)
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(public_key), critical=False)
    )


def _key_usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def authority_key_id(key: ec.EllipticCurvePublicKey) -> x509.AuthorityKeyIdentifier:
    """Return what a certificate says of the key that signed it."""
    return x509.AuthorityKeyIdentifier.from_issuer_public_key(key)


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host.removeprefix("[").removesuffix("]")))
    except ValueError:
        pass
    if not re.fullmatch(r"(\*\.)?[A-Za-z0-9_]([A-Za-z0-9_.-]{0,251}[A-Za-z0-9_])?", host):
        raise CertificateError(f"host {host!r}: expected a name or an address, without a port")
    return x509.DNSName(host.lower())


def _read_authority(directory: Path) -> tuple[x509.Certificate, ec.EllipticCurvePrivateKey]:
    key = read_key(directory / "ca.key")
    authority = read_certificates(directory / "ca.crt")[0]
    if authority.public_key() != key.public_key():
        raise CertificateError(f"{directory}: ca.key is not the key of the first one in ca.crt")
    return authority, key


def read_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Return a key that others cannot read. Raises CertificateError."""
    problem = key_file_problem(path)
    if problem:
        raise CertificateError(problem)
    return _read_any_key(path)


def _read_any_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Return a key of which only the public half is wanted; root may have lent it to a group."""
    if problem := key_mode_problem(str(path), reader=_NOT_ROOT):
        raise CertificateError(problem)
    try:
        key = load_pem_private_key(read_file(path), None)
    except (ValueError, TypeError) as error:
        raise CertificateError(f"{path}: {error}") from error
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise CertificateError(f"{path} is not a key on an elliptic curve")
    return key


def read_certificates(path: Path) -> list[x509.Certificate]:
    """Return the certificates of a file, at least one. Raises CertificateError."""
    try:
        return x509.load_pem_x509_certificates(read_file(path))
    except ValueError as error:
        raise CertificateError(f"{path}: {error}") from error


def _part(certificate: x509.Certificate, authorities: list[x509.Certificate]) -> str:
    """Return what an authority is for: the first one signs, younger ones will, older ones did."""
    first = authorities[0]
    if certificate == first:
        return "signs"
    return "next" if certificate.not_valid_before_utc > first.not_valid_before_utc else "old"


def certificate_kind(certificate: x509.Certificate) -> str:
    """Return whose it is: "authority", "node" or "client"."""
    with contextlib.suppress(x509.ExtensionNotFound):
        constraints = certificate.extensions.get_extension_for_class(x509.BasicConstraints)
        if constraints.value.ca:
            return "authority"
    with contextlib.suppress(x509.ExtensionNotFound):
        usage = certificate.extensions.get_extension_for_class(x509.ExtendedKeyUsage)
        if ExtendedKeyUsageOID.SERVER_AUTH in usage.value:
            return "node"
    return "client"


def _names(certificate: x509.Certificate) -> tuple[str, ...]:
    try:
        names = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    except x509.ExtensionNotFound:
        common = certificate.subject.get_attributes_for_oid(NameOID.COMMON_NAME)
        return tuple(str(each.value) for each in common)
    return tuple(str(each.value) for each in names)


def _problem(
    path: Path,
    certificate: x509.Certificate,
    kind: str,
    authorities: list[x509.Certificate],
    now: datetime.datetime,
) -> str:
    if now >= certificate.not_valid_after_utc:
        return "expired"
    if now < certificate.not_valid_before_utc:
        return "not valid yet"
    key_file = path.with_suffix(".key")
    if key_file.exists() and key_file_problem(key_file):
        return key_file_problem(key_file)
    if kind == "authority":
        return ""
    if not key_file.exists():
        return f"{key_file.name} is missing"
    for authority in authorities:
        try:
            certificate.verify_directly_issued_by(authority)
        except (ValueError, TypeError, InvalidSignature):
            continue
        return ""
    return "not signed by an authority in ca.crt"


def key_bytes(key: ec.EllipticCurvePrivateKey) -> bytes:
    """Return a key as it stands in its file."""
    return key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())


def _refuse_existing(*paths: Path) -> None:
    for path in paths:
        if path.exists():
            raise CertificateError(f"{path} exists already (--overwrite replaces it)")


def _make_directory(path: Path) -> None:
    try:
        path.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise CertificateError(f"{path}: {error.strerror}") from error


def read_file(path: Path) -> bytes:
    """Return a file's bytes. Raises CertificateError."""
    try:
        return path.read_bytes()
    except OSError as error:
        raise CertificateError(f"{path}: {error.strerror}") from error


def write_file(path: Path, data: bytes, mode: int) -> None:
    """Write a file with its mode from the first moment on, and put it in place whole."""
    partial = path.with_name(f".{path.name}.{os.getpid()}.partial")
    try:
        descriptor = os.open(partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
        with os.fdopen(descriptor, "wb") as file:
            os.fchmod(descriptor, mode)  # whatever the umask is
            file.write(data)
            file.flush()
            DISK.fsync(descriptor)
        partial.replace(path)
    except OSError as error:
        with contextlib.suppress(OSError):
            partial.unlink()
        raise CertificateError(f"{path}: {error.strerror}") from error
