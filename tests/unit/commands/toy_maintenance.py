"""round.json on toy hosts. test_maintain_parts.py runs the real shell text."""

from sloth.model.maintenance_settings import MAINTENANCE_STATE_FILE
from sloth.model.node_step_types import Feed, Result


def write_round(host, step):
    """Carry out the step if it writes the file; else return None."""
    if step.title == "announce the probe":
        return Result()
    if not (isinstance(step, Feed) and MAINTENANCE_STATE_FILE in step.run):
        return None
    host.write(MAINTENANCE_STATE_FILE, step.data, 0o600)
    return Result()


def report_round(host):
    return [f"round.state={host.text(MAINTENANCE_STATE_FILE).strip()}"] if host.has(MAINTENANCE_STATE_FILE) else []
