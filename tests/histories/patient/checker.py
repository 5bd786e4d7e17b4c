"""Shows that one server without a failure could have said all that patient clients were told."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from tests.histories.patient.history import Block, History, Row
from tests.histories.patient.schema import ACCOUNTS, OPENING_BALANCE, WRITTEN
from tests.serializability.history import NEVER


def findings(history: History) -> list[str]:
    checks = (_rows, _drawn_values, _echoes, _counters, _jobs, _balances, _readings, _hearings)
    return [finding for check in checks for finding in check(history)]


def noticed_failures(history: History) -> Iterator[str]:
    """Yield the errors that reached clients of nodes that were not struck."""
    for block in history.blocks:
        if block.state and not history.was_struck(block.node, block.began, block.ended):
            yield f"{block} failed at a living node: {block.detail}"
    for hearing in lost_listeners(history):
        yield f"a listener was closed at the living {hearing.node}"


def lost_listeners(history: History) -> list:
    return [
        each
        for each in history.hearings
        if not each.has_stayed and not history.was_struck(each.node, each.ended, each.ended)
    ]


def _stored(history: History) -> dict[int, list[tuple[str, Row]]]:
    by_token = defaultdict(list)
    for table in WRITTEN:
        for row in history.final[table]:
            by_token[row["token"]].append((table, row))
    by_token.pop(0, None)
    return by_token


def _committed(history: History) -> dict[int, Block]:
    """The database decides the unknown outcomes, since every block inserts a row."""
    stored = _stored(history)
    return {
        block.token: block
        for block in history.blocks
        if block.outcome == "ok" or (block.outcome == "unknown" and block.token in stored)
    }


def _acknowledged(block: Block) -> float:
    return block.ended if block.outcome == "ok" else NEVER


def _bag(rows: Iterable[tuple[str, Row]]) -> Counter:
    return Counter((table, *sorted(row.items())) for table, row in rows)


def _rows(history: History) -> Iterator[str]:
    stored, committed = _stored(history), _committed(history)
    for block in history.blocks:
        found, told = _bag(stored.pop(block.token, ())), _bag(block.rows)
        if block.token not in committed:
            if found:
                yield f"{block} has failed, but left {list(found)}"
        elif found != told:
            yield (
                f"{block} is not stored as it was told:"
                f" missing {list(told - found)}, further {list(found - told)}"
            )
    yield from (f"no block has inserted {rows}" for rows in stored.values())


def _drawn_values(history: History) -> Iterator[str]:
    """A value stays its block's own, also if that rolls back."""
    owners = {}
    for block in history.blocks:
        for table, row in block.rows + block.undone:
            for value in ((table, name, row[name]) for name in ("id", "key") if name in row):
                if value in owners:
                    yield f"{value} was drawn twice: by {owners[value]} and {block}"
                owners[value] = block


def _echoes(history: History) -> Iterator[str]:
    for block in history.blocks:
        for subject, known, answer in block.echoes:
            if known != answer:
                yield f"{block} contradicts itself in {subject}: {known}, then {answer}"


def _counters(history: History) -> Iterator[str]:
    """Each block has stored what it counted under its lock, plus one."""
    places = defaultdict(list)
    for row in history.final["turns"]:
        places[row["counter"]].append((row["place"], row["token"]))
    for row in history.final["children"]:
        places[f"parent {row['parent']}"].append((row["place"], row["token"]))
    for counter, taken in places.items():
        taken.sort()
        for due, (place, _) in enumerate(taken, 1):
            if place != due:
                near = taken[max(due - 2, 0) : due]
                yield f"the lock of {counter} had a gap: places and blocks {near}"
                break
    for row in history.final["counters"]:
        if row["n"] != (turns := len(places[row["counter"]])):
            yield f"{row['counter']} stands at {row['n']} after {turns} turns"


def _jobs(history: History) -> Iterator[str]:
    workers = defaultdict(list)
    for block in _committed(history).values():
        for row in block.rows_of("results"):
            workers[row["job"]].append(block.token)
    for job in history.final["workers"]:
        told = workers.pop(job["id"], [])
        if told != ([] if job["worker"] is None else [job["worker"]]) or job["runs"] != len(told):
            yield f"job {job} was given to the blocks {told}"
    yield from (f"job {job} of the blocks {told} does not exist" for job, told in workers.items())


def _entries(history: History) -> dict[int, list[Row]]:
    entries = {account: [] for account in range(1, ACCOUNTS + 1)}
    for row in sorted(history.final["entries"], key=lambda row: row["version"]):
        entries[row["account"]].append(row)
    return entries


def _balances(history: History) -> Iterator[str]:
    final = {row["id"]: (row["version"], row["balance"]) for row in history.final["accounts"]}
    for account, entries in _entries(history).items():
        version, balance = 0, OPENING_BALANCE
        for row in entries:
            if (row["version"], row["balance"]) != (version + 1, balance + row["amount"]):
                yield f"an update is lost: {row} follows version {version} with {balance}"
            version, balance = row["version"], row["balance"]
        if final.get(account) != (version, balance):
            yield f"account {account} is {final.get(account)}, its entries say {version, balance}"


def _readings(history: History) -> Iterator[str]:
    """A reading is one committed state, no older than any that was known when it was asked for."""
    entries, committed = _entries(history), _committed(history)
    balances = {(account, 0): OPENING_BALANCE for account in entries}
    known, sent = defaultdict(lambda: NEVER), defaultdict(float)
    transfers = defaultdict(list)
    for row in history.final["entries"]:
        state = row["account"], row["version"]
        balances[state] = row["balance"]
        transfers[row["token"]].append(state)
        if block := committed.get(row["token"]):
            known[state], sent[state] = _acknowledged(block), block.commit_sent
    readings = [(block, each) for block in history.blocks for each in block.readings]
    for _, reading in readings:
        for account, (version, _) in reading.accounts.items():
            known[account, version] = min(known[account, version], reading.answered)
    for account, version in sorted(balances, reverse=True):  # A version shows those before it.
        known[account, version] = min(known[account, version], known[account, version + 1])
    tokens = {state: token for token, states in transfers.items() for state in states}
    for block, reading in readings:
        if reading.accounts.keys() != entries.keys():
            yield f"{block} has read only the accounts {sorted(reading.accounts)}"
            continue
        for account, (version, balance) in reading.accounts.items():
            state, read = (account, version), f"{block} has read version {version} of {account}"
            if balances.get(state) != balance or sent[state] > reading.answered:
                yield f"{read} with {balance}, which was not committed"
            elif known[account, version + 1] < reading.asked:
                yield f"{read}, which was stale"
            elif any(reading.accounts[key][0] < due for key, due in transfers[tokens.get(state)]):
                yield f"{read}, and only half of its transfer"
        if sum(balance for _, balance in reading.accounts.values()) != ACCOUNTS * OPENING_BALANCE:
            yield f"{block} has read a wrong total: {reading.accounts}"


def _hearings(history: History) -> Iterator[str]:
    senders = {
        f"{block.token} {row['key']}": block
        for block in _committed(history).values()
        for row in block.rows_of("orders")
    }
    for hearing in history.hearings:
        who, heard, latest = f"the listener at {hearing.node}", set(), 0.0
        for payload in hearing.heard:
            if (block := senders.get(payload)) is None:
                yield f"{who} has heard {payload}, which no commit has sent"
            elif payload in heard:
                yield f"{who} has heard {block} twice"
            else:
                if _acknowledged(block) < latest:
                    yield f"{who} has heard {block} after a later commit"
                latest = max(latest, block.commit_sent)
            heard.add(payload)
        for payload, block in senders.items():
            is_due = hearing.has_stayed or _acknowledged(block) < latest
            if is_due and block.commit_sent > hearing.since and payload not in heard:
                yield f"{who} has missed {block}"
