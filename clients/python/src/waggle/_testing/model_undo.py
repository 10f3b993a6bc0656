"""The undos of one job in a Model."""

from dataclasses import dataclass, field


@dataclass(eq=False)
class ModelUndo:
    """The undo of a finished step."""

    name: str
    state: str = "waiting"
    error: str = ""
    ended_at: float | None = None


@dataclass(eq=False)
class Undoing:
    """The undos of a job that has failed for good or is cancelled."""

    ending: str
    """The state in which the job would have ended."""
    error: str
    began_at: float
    undos: list[ModelUndo] = field(default_factory=list)
    """The latest step's comes first."""

    def pending(self) -> list[ModelUndo]:
        """Return those that are still to run."""
        return [undo for undo in self.undos if undo.state == "waiting"]

    def outcome(self) -> tuple[str, str]:
        """Return the job's final state and error."""
        failed = [f'the undo of "{undo.name}" failed: {undo.error}' for undo in self.undos if undo.state == "failed"]
        if not failed:
            return self.ending, self.error
        return "dead_lettered", "; ".join([*failed, self.error or "the job was cancelled"])
