"""round.json on toy hosts. test_maintain_parts.py runs the real shell text."""

from sloth.model.maintenance import ROUND_FILE
from sloth.model.step import Feed, Result


def write_round(host, step):
    """Carry out the step if it writes the file; else return None."""
    if step.title == "announce the probe":
        return Result()
    if not (isinstance(step, Feed) and ROUND_FILE in step.run):
        return None
    host.write(ROUND_FILE, step.data, 0o600)
    return Result()


def report_round(host):
    return [f"round.state={host.text(ROUND_FILE).strip()}"] if host.has(ROUND_FILE) else []
