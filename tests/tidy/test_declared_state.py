"""Each attribute of a session is declared as state, or is known not to be any (ADR 0135)."""

import ast
import re

from nodedb.session.context.attachments import Attachment
from nodedb.session.peers.message import SessionState
from nodedb.session.state_parts import PARTS, WholeCopy
from tests.fuzz.session_steps import STEPS
from tests.lib.repository import ROOT, text_of

HOLDERS = {
    "Session": "session.py",
    "SessionContext": "context/context.py",
    "TransactionBlock": "context/block.py",
    "AdvisoryLocks": "context/advisory_locks.py",
    "BatchPosition": "context/batch_position.py",
    "Channels": "context/notifications.py",
    "RecentRows": "context/recent_rows.py",
    "Portals": "context/portals.py",
    "SequenceValues": "context/sequence_values.py",
    "SessionRandom": "context/session_random.py",
    "PreparedStatement": "context/prepared.py",
    "Services": "services.py",
    "SessionPrograms": "programs/calling.py",
}
OTHERS = "tests/tidy/session_attributes.txt"


def attributes_of(name, source):
    """Return a class's cached properties, its defaults, and all that it assigns to ``self``."""
    (definition,) = (each for each in ast.parse(source).body if getattr(each, "name", "") == name)
    found = {
        f"{name}.{node.id}"
        for each in definition.body
        if isinstance(each, ast.Assign | ast.AnnAssign) and each.value is not None
        for node in ast.walk(each)
        if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)
        if node.id not in ("__slots__", *vars(Attachment))
    }
    for node in ast.walk(definition):
        match node:
            case ast.Attribute(ast.Name("self"), attribute, ast.Store()):
                found.add(f"{name}.{attribute}")
            case ast.FunctionDef(decorator_list=[ast.Name("cached_property")]):
                found.add(f"{name}.{node.name}")
    return found


def attachments():
    """Yield the name and the module's source of each class that derives from ``Attachment``."""
    for path in sorted((ROOT / "nodedb").rglob("*.py")):
        source = path.read_text()
        for name in re.findall(r"^class (\w+)\(.*\bAttachment\b.*\):", source, re.MULTILINE):
            if name != "Attachments":
                yield name, source


def accounted_for():
    names = [name for part in PARTS for name in part.attributes]
    for line in (ROOT / OTHERS).read_text().splitlines():
        holder, _, attributes = line.partition("#")[0].partition(":")
        names += [f"{holder}.{each}" for each in attributes.split()]
    assert len(names) == len(set(names))
    return set(names)


def test_each_attribute_is_accounted_for():
    present = set()
    for name, file in HOLDERS.items():
        present |= attributes_of(name, text_of(f"nodedb/session/{file}"))
    for name, source in attachments():
        present |= attributes_of(name, source)
    advice = f"declare it in nodedb/session/state_parts.py, or say in {OTHERS} why it is no state"
    assert not present - accounted_for(), advice
    assert not accounted_for() - present, "these are gone"


def test_a_new_attribute_is_noticed():
    source = text_of("nodedb/session/context/portals.py")
    changed = source.replace("self.made_count = 0", "self.made_count, self.mood = 0, 0")
    assert attributes_of("Portals", changed) - accounted_for() == {"Portals.mood"}


def test_each_part_is_copied_or_ties_its_session():
    assert [part.name for part in PARTS if part.copy is None and part.tie is None] == []
    fields = []
    for part in PARTS:
        fields += [part.copy.field] if isinstance(part.copy, WholeCopy) else part.copy or ()
    assert set(fields) == set(SessionState.__struct_fields__)


def test_random_sessions_have_each_part():
    assert not {part.name for part in PARTS} - set(STEPS)
