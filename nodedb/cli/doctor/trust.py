"""Gathers whether others would trust a node: its secret, its certificates, a handshake with seeds.

The files are loaded by the code that a start loads them with. A seed is shown them as a stranger
would: without a node's id, and nothing is asked of it that changes anything.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import os
import ssl
from typing import TYPE_CHECKING, Final

from cluster.membership.address import MalformedAddress, parse_advertised
from cluster.transport.api import RemoteError, TransportError
from cluster.transport.config import SECRET_BYTES_MIN, LocalIdentity, TlsFiles, TransportSettings
from cluster.transport.credentials.driver import (
    CredentialsError,
    load_credentials,
    load_key_pair,
    refusal_by_peers,
)
from cluster.transport.driver import TcpTransport
from cluster.transport.key_modes import is_exposed
from cluster.transport.methods import PING
from nodedb.cli.doctor.facts import LocalCertificate, SeedAnswer
from nodedb.runtime.certificates.files import read_certificates
from nodedb.runtime.config.cluster_checks import read_secret
from nodedb.runtime.errors import CertificateError

if TYPE_CHECKING:
    import datetime
    from pathlib import Path

    from nodedb.cli.doctor.facts import MachineFacts
    from nodedb.runtime.config import NodeConfig

SEED_SECONDS: Final = 5.0


def look_at_trust(machine: MachineFacts, config: NodeConfig, now: datetime.datetime) -> None:
    """Fill in what the secret and the certificates are worth."""
    secret, directory = config.cluster_secret_file, config.certs_dir
    for path in filter(None, (secret, directory and directory / "node.key")):
        with contextlib.suppress(OSError):
            found = path.stat()
            if is_exposed(found.st_mode, owner=found.st_uid, reader=machine.account):
                machine.exposed_files.append(path)
    if secret is not None and machine.is_member:
        try:
            if len(read_secret(secret)) < SECRET_BYTES_MIN:
                machine.secret_fault = f"{secret}: a secret has at least {SECRET_BYTES_MIN} bytes"
        except OSError as error:
            machine.secret_fault = f"the cluster secret {secret}: {error.strerror}"
    if directory is not None:
        has_key = os.path.exists(directory / "ca.key")
        machine.certificate = LocalCertificate(directory=directory, has_authority_key=has_key)
        _look_at_certificate(machine.certificate, config, now, is_member=machine.is_member)


def _files(directory: Path) -> TlsFiles:
    certificate, key, authority = (str(directory / n) for n in ("node.crt", "node.key", "ca.crt"))
    return TlsFiles(certificate=certificate, key=key, authority=authority)


def _look_at_certificate(
    found: LocalCertificate, config: NodeConfig, now: datetime.datetime, *, is_member: bool
) -> None:
    files = _files(found.directory)
    # Of several authorities the first one signs; those behind it are on their way out.
    for name in ("node.crt", "ca.crt"):
        with contextlib.suppress(CertificateError):
            chain = read_certificates(found.directory / name)[: 1 if name == "ca.crt" else None]
            found.expiries[name] = min(each.not_valid_after_utc for each in chain)
    try:
        load_key_pair([ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)], files.certificate, files.key)
        if not is_member:
            return
        # The mode is judged separately, for the node's account and not for doctor's.
        credentials = load_credentials(files, checks_mode=False)
    except CredentialsError as error:
        found.fault, found.is_mismatch = str(error), "is not the key of" in str(error)
        return
    found.pin = credentials.certificates[0].spki_pin
    address = config.advertise_rpc or config.rpc_addr
    refusal = refusal_by_peers(credentials, str(address))
    if "mismatch, certificate is not valid for" in refusal:
        found.lacked_host = address.host
    elif all(expiry > now for expiry in found.expiries.values()):
        found.refusal = refusal


def look_at_seeds(
    machine: MachineFacts, config: NodeConfig, cluster_id: str, unseen: list[str]
) -> None:
    """Shake hands with the other nodes of ``--join``."""
    logging.getLogger("cluster.transport").disabled = True  # It would tell what we report.
    try:
        seeds = config.seeds
        own = ""
        with contextlib.suppress(MalformedAddress):
            own = parse_advertised(str(config.advertise_rpc or config.rpc_addr))
        settings = TransportSettings(
            tls=None if config.certs_dir is None else _files(config.certs_dir),
            secret=read_secret(config.cluster_secret_file) if config.cluster_secret_file else b"",
            is_insecure=config.insecure,
            rpc_timeout_seconds=SEED_SECONDS,
        )
        transport = TcpTransport(LocalIdentity(cluster_id=cluster_id), settings)
    except (OSError, ValueError, CredentialsError, MalformedAddress):
        unseen.append("the seeds: there is nothing to show them until the rest is fixed")
        return
    if any(item.startswith("srv:") for item in config.join):
        unseen.append("the seeds that DNS names")
    others = [address for address in seeds.addresses if address != own]
    machine.seeds = asyncio.run(_shake_hands(transport, others))


async def _shake_hands(transport: TcpTransport, addresses: list[str]) -> list[SeedAnswer]:
    async def shake(address: str) -> SeedAnswer:
        try:
            await transport.call(address, PING, b"", 2 * SEED_SECONDS)
        except RemoteError:
            pass  # An empty ping is none; that it is answered at all is what counts.
        except TransportError as error:
            refusals = [each.reason for each in transport.refusals() if each.address == address]
            return SeedAnswer(address, refusals[-1] if refusals else str(error), bool(refusals))
        return SeedAnswer(address, "", is_refusal=False)

    await transport.start("127.0.0.1", 0)
    try:
        return await asyncio.gather(*map(shake, addresses))
    finally:
        await transport.close()
