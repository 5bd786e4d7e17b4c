"""The supervisor of simulated timers, under which a failed background task fails the test."""

from nodedb.runtime.task_supervisor import TaskSupervisor


class StrictSupervisor(TaskSupervisor):
    """Raises what a node would log, so that it reaches the code that runs the timers."""

    def __init__(self) -> None:
        super().__init__(lambda: 0.0)

    def report(self, name: str, error: BaseException, title: str = "") -> None:
        error.add_note(f"in the background task: {title or name}")
        raise error
