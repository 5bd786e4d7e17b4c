"""Checks for what keeps a node from starting, now or next time: settings, store, ports, trust."""

from __future__ import annotations

import datetime
import shlex
from typing import TYPE_CHECKING, Final

from nodedb.cli.doctor.checks.resources import expiry_finding
from nodedb.cli.doctor.facts import MachineFacts
from nodedb.cli.doctor.findings import CheckList, DoctorFinding, FindingWeight, size_words
from nodedb.cli.doctor.remedies import renew_command
from nodedb.server.node.departure import has_departed

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.cli.doctor.facts import GatheredFacts, LocalCertificate
    from nodedb.cli.doctor.findings import DoctorThresholds

CHECKS: Final = CheckList[MachineFacts]()
_CRITICAL: Final = FindingWeight.CRITICAL
_START_BYTES: Final = 128 << 20
_CA_DIR: Final = " CA_DIR is where ca.key is."


def _store(machine: MachineFacts) -> str:
    return "" if machine.config is None else shlex.quote(str(machine.config.store))


def _renewal(certificate: LocalCertificate, advice: str, *hosts: str) -> tuple[str, str]:
    is_here = certificate.has_authority_key
    command = renew_command(str(certificate.directory), *hosts, has_authority_key=is_here)
    return advice + ("" if is_here else _CA_DIR), command


@CHECKS.finds("what nodedb start refuses in flags, variables and the file")
def bad_setting(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for fault in machine.setting_faults:
        yield DoctorFinding(_CRITICAL, fault, "Correct it; nodedb start --help has the settings.")


@CHECKS.finds("a store that is held by a process that does not answer")
def store_locked(
    machine: MachineFacts, facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    pid = machine.holder_pid
    if pid is not None and facts.unreachable:
        yield DoctorFinding(
            _CRITICAL,
            f"{f'process {pid}' if pid else 'a process elsewhere'} holds the store, and does not "
            f"answer: {facts.unreachable}",
            "A node that replays a long log will; its own log says so. Killing one loses nothing "
            "that it has acknowledged. Never remove the file LOCK.",
            f"kill -KILL {pid}" if pid else "",
        )


@CHECKS.finds("a store that its account cannot make or write")
def store_permissions(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    store, account = _store(machine), machine.account
    if machine.foreign_file:
        yield DoctorFinding(
            _CRITICAL,
            f"{machine.foreign_file} is not of the store's owner, user {account}",
            "The node was run by another account once. As root:",
            f"chown -R {account} {store}",
        )
    elif machine.unwritable:
        yield DoctorFinding(
            _CRITICAL,
            f"user {account} cannot write {machine.unwritable}",
            "Unless the file system is read-only, as root:",
            f"mkdir -p {store} && chown -R {account} {store} && chmod -R u+rwX,o= {store}",
        )


@CHECKS.finds("a store whose rows every account of the machine may read")
def store_exposed(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.is_store_exposed:
        yield DoctorFinding(
            FindingWeight.WARNING,
            "every account of this machine may read the store's rows",
            "The node may go on running.",
            f"chmod o= {_store(machine)}",
        )


@CHECKS.finds("the superuser's first password left in the store")
def initial_password(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.has_initial_password:
        yield DoctorFinding(
            FindingWeight.NOTE,
            "the superuser's first password still lies in the store",
            "Change it by ALTER ROLE, or keep it elsewhere; then:",
            f"rm {_store(machine)}/initial-password",
        )


@CHECKS.finds("a store that a later release has opened")
def store_too_new(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.too_new:
        advice = "Run the later release. The way back is a backup, restored into another store."
        yield DoctorFinding(_CRITICAL, machine.too_new, advice)


def _put_aside(machine: MachineFacts) -> str:
    store = _store(machine)
    return f"mv -T {store} {store}.old"


@CHECKS.finds("a manifest, log, engine or record of membership that cannot be read")
def store_damaged(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.damage:
        yield DoctorFinding(
            _CRITICAL,
            machine.damage,
            "Keep the store aside and start with an empty one. "
            + (
                "If the others have a majority, nodedb node forget this node first: it gets its "
                "rows from them."
                if machine.is_member
                else "Remove the pin of its cluster id, if any. Then nodedb restore a backup."
            ),
            _put_aside(machine),
        )


@CHECKS.finds("the store of a node that has left its cluster for good")
def store_decommissioned(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.config is not None and machine.config.rejoin:
        if machine.is_decommissioned or has_departed(machine.config.store):
            summary = "the store is that of a node that was decommissioned"
            advice = "With --rejoin it joins as a new node at its next start."
            yield DoctorFinding(FindingWeight.NOTE, summary, advice)
    elif machine.is_decommissioned:
        summary = "the store is that of a node that was decommissioned"
        advice = "With an empty store the machine joins as a new node."
        yield DoctorFinding(_CRITICAL, summary, advice, _put_aside(machine))
    elif machine.is_leaving:
        yield DoctorFinding(
            FindingWeight.WARNING,
            "the store is that of a node that was being decommissioned",
            "If SHOW NODES has it as draining, start it: it may have rows to hand over. Only if it "
            "is decommissioned there, the store never starts again, and an empty one joins anew:",
            _put_aside(machine),
        )


@CHECKS.finds("a stopped node's disk with less free than --disk-reserve-bytes")
def no_room_to_start(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    free, config = machine.disk_free_bytes, machine.config
    if config is not None and free is not None and free < config.disk_reserve_bytes:
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"{size_words(free)} of the store's disk are free, less than the reserve of "
            f"{size_words(config.disk_reserve_bytes)}: the node may take no rows",
            "Enlarge the disk, or free space on it. Remove nothing in the store.",
        )


@CHECKS.finds("--memory-bytes that leave a process less than its start takes")
def too_little_memory(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    config = machine.config
    if config is None or machine.holder_pid is not None:
        return
    count = config.processes or 1
    if 0 < config.memory_bytes < count * _START_BYTES:
        yield DoctorFinding(
            _CRITICAL,
            f"--memory-bytes leaves a process {size_words(config.memory_bytes // count)}",
            f"Give at least {count * 4 * _START_BYTES}, or fewer --processes.",
        )


@CHECKS.finds("an address on which another program listens")
def port_in_use(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for port in machine.ports:
        if port.is_taken:
            yield DoctorFinding(
                _CRITICAL,
                f"--{port.name}-addr {port.address} is in use",
                "Take another port, or stop who has it; this shows who.",
                f"ss -tulpn sport = :{port.address.rpartition(':')[2]}",
            )


@CHECKS.finds("an address that is not this machine's, or a port that this account may not have")
def address_unusable(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for port in machine.ports:
        if not port.is_taken:
            yield DoctorFinding(
                _CRITICAL,
                f"--{port.name}-addr {port.address} cannot be listened on: {port.reason}",
                f"Take an address of this machine and a port above 1023; --advertise-{port.name} "
                "is for the one by which others reach it.",
            )


@CHECKS.finds("a key or secret that other accounts may read")
def key_exposed(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for path in machine.exposed_files:
        yield DoctorFinding(
            _CRITICAL if machine.is_member else FindingWeight.WARNING,
            f"others may read {path}" + ": a member refuses it" * machine.is_member,
            "If anyone may have, replace it too.",
            f"chmod 600 {shlex.quote(str(path))}",
        )


@CHECKS.finds("a cluster secret that is missing or too short")
def secret_unusable(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.secret_fault and machine.config is not None:
        path = shlex.quote(str(machine.config.cluster_secret_file))
        yield DoctorFinding(
            _CRITICAL,
            machine.secret_fault,
            "Copy the file from another node. Only for a new cluster, where there is none:",
            f"nodedb cert create-secret {path}",
        )


@CHECKS.finds("certificates that are missing, no PEM, or not of the key beside them")
def certificate_unusable(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    if found is None or not found.fault:
        return
    if found.is_mismatch:
        remedy = _renewal(found, "Put back the file that belongs to the other, or have one signed.")
    else:
        remedy = "Copy it again, or make it by nodedb cert create-node.", ""
    yield DoctorFinding(_CRITICAL, found.fault, *remedy)


@CHECKS.finds("the file of a certificate that has expired, or will soon")
def certificate_file_expires(
    machine: MachineFacts, facts: GatheredFacts, limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    in_use = {
        (node.certificate, node.certificate_expires_at)
        for node in (facts.cluster.nodes if facts.cluster else ())
    }
    for file, expiry in found.expiries.items() if found else ():
        left = expiry - facts.now
        is_soon = left < datetime.timedelta(days=limits.certificate_days)
        if found is not None and is_soon and (file, expiry) not in in_use:
            _, renewal = _renewal(found, "")
            where = str(found.directory)
            yield expiry_finding(f"in {where}", file, left, renewal, where)


@CHECKS.finds("a member's certificate that is not for the host under which peers dial it")
def certificate_lacks_name(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    if found is not None and found.lacked_host:
        yield DoctorFinding(
            _CRITICAL,
            f"node.crt is not valid for {found.lacked_host}, under which peers dial this node",
            *_renewal(found, "Add the name.", found.lacked_host),
        )


@CHECKS.finds("a member's certificate that is not of an authority in ca.crt, or not valid yet")
def certificate_untrusted(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    if found is not None and found.refusal:
        advice = "If the clock is right, have the cluster's authority sign it."
        yield DoctorFinding(_CRITICAL, f"node.crt: {found.refusal}", *_renewal(found, advice))


@CHECKS.finds("a stopped member with another key than the one by which its cluster knows it")
def key_not_pinned(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    if found is not None and found.pin and machine.pinned_key not in ("", found.pin):
        yield DoctorFinding(
            FindingWeight.NOTE,
            "node.key is not the key by which the cluster knows this node",
            "Peers accept it if its certificate names this node's host. While some run a release "
            "before 0.4.0, start with the old key, and then put the new one in place.",
        )


@CHECKS.finds("ca.key among a member's certificates")
def authority_key_on_node(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    found = machine.certificate
    if found is not None and found.has_authority_key and machine.is_member:
        yield DoctorFinding(
            FindingWeight.NOTE,
            f"ca.key lies in {found.directory}: who reads it can make nodes and clients",
            "Keep it off the nodes, in CA_DIR.",
            f'mv -n {shlex.quote(str(found.directory / "ca.key"))} "$CA_DIR"/',
        )


@CHECKS.finds("a node of --join that does not take this one's secret, certificate or cluster")
def seed_refuses(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    for seed in machine.seeds:
        if seed.is_refusal:
            advice = "One of the two has the wrong files, or the wrong --join."
            if "secret" in seed.error:
                advice = "Copy its secret here; nodedb node info shows a hash of each."
            yield DoctorFinding(
                _CRITICAL, f"no handshake with {seed.address}: {seed.error}", advice
            )


@CHECKS.finds("that no other node of --join answers")
def seeds_unreachable(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.seeds and all(seed.error and not seed.is_refusal for seed in machine.seeds):
        yield DoctorFinding(
            FindingWeight.WARNING,
            "no other seed answers: " + "; ".join(seed.error for seed in machine.seeds),
            "Start them, correct --join, or open their ports for TCP and UDP.",
        )


@CHECKS.finds("a store on which no node runs")
def not_running(
    machine: MachineFacts, _facts: GatheredFacts, _limits: DoctorThresholds
) -> Iterator[DoctorFinding]:
    if machine.config is not None and machine.holder_pid is None:
        yield DoctorFinding(
            FindingWeight.WARNING,
            f"no node runs on {machine.config.store}",
            "Fix what is critical, and start it.",
            machine.start_command,
        )
