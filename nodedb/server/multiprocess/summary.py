"""Health and metrics of a node, made of what its processes answer. No I/O.

Answers are by process number; None stands for one that has given none.
"""

from __future__ import annotations

import json
import re
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

from nodedb.server.http.health import HealthAnswer

if TYPE_CHECKING:
    from collections.abc import Mapping

    Answers = Mapping[int, bytes | None]

_SAMPLE: Final = re.compile(r"([^{ ]+)(\{?)(.*)")


def ready(answers: Answers) -> HealthAnswer:
    """``/health/ready``: 200 only if every process is."""
    bodies = _bodies(answers)
    reasons = [f"process {number} does not answer" for number in answers if number not in bodies]
    reasons += dict.fromkeys(reason for body in bodies.values() for reason in body["reasons"])
    body = next(iter(bodies.values()), {}) | {
        "status": "not_ready" if reasons else "ready",
        "quorum": bool(bodies) and all(body["quorum"] for body in bodies.values()),
        "reasons": reasons,
    }
    return HealthAnswer(HTTPStatus.SERVICE_UNAVAILABLE if reasons else HTTPStatus.OK, body)


def health(answers: Answers, pids: Mapping[int, int]) -> HealthAnswer:
    """``/health``: as the first process that answers has it, with the clients of all."""
    bodies = _bodies(answers)
    silent = {"status": "silent", "ready": False, "connections": 0}
    processes = [
        {"process": number, "pid": pids.get(number)}
        | {key: bodies.get(number, silent)[key] for key in silent}
        for number in answers
    ]
    body = next(iter(bodies.values()), silent) | {
        "ready": all(process["ready"] for process in processes),
        "connections": sum(body["connections"] for body in bodies.values()),
        "processes": processes,
    }
    is_serving = body["status"] == "ok"
    return HealthAnswer(HTTPStatus.OK if is_serving else HTTPStatus.SERVICE_UNAVAILABLE, body)


def metrics(answers: Answers, restart_counts: Mapping[int, int]) -> bytes:
    """``/metrics``: every sample with the label ``process``, those of one family together."""
    families: dict[str, dict[str, None]] = {}
    for number, answer in answers.items():
        text = (answer or b"").decode() + (
            "# HELP nodedb_process_up Whether a process of the node answers\n"
            "# TYPE nodedb_process_up gauge\n"
            f"nodedb_process_up {int(answer is not None)}\n"
            "# HELP nodedb_process_restarts_total Starts of a process after it was killed\n"
            "# TYPE nodedb_process_restarts_total counter\n"
            f"nodedb_process_restarts_total {restart_counts.get(number, 0)}"
        )
        family: dict[str, None] = {}
        for line in text.split("\n"):
            if line.startswith("#"):
                family = families.setdefault(line.split()[2], {})
                family[line] = None
            elif sample := _SAMPLE.match(line):
                name, has_labels, rest = sample.groups()
                joint = "," if has_labels else "}"
                family[f'{name}{{process="{number}"{joint}{rest}'] = None
    return "".join(f"{line}\n" for family in families.values() for line in family).encode()


def _bodies(answers: Answers) -> dict[int, dict[str, Any]]:
    return {number: json.loads(answer) for number, answer in answers.items() if answer is not None}
