"""state-copy.sh for toy hosts, without processes and without the Lease. test_state_script.py holds it against the script."""

import shlex
import shutil
import time

from sloth.model.node_step_types import Result
from sloth.phases.completion_marker import FOLDER as STAMPS


def folder_of(host):
    return host.directory / "state-copy"


def lock_of(host):
    return host.directory / "state.lock"


def reservation_of(lock):
    return lock.with_name(f"{lock.name}.reserved")


def forget_copies(world):
    """Make the cluster one that an earlier release has created."""
    from dataclasses import replace

    from sloth.model.run_history import RunHistory

    for host in world.living().values():
        shutil.rmtree(folder_of(host), ignore_errors=True)
    world.state.save(replace(world.state.load(), history=RunHistory(), applied_files=""))


def answer(host, step):
    folder, lock = folder_of(host), lock_of(host)
    words = shlex.split(step.run.partition("\n")[0])
    if words[0] == "tail":
        file = folder / words[-1].rpartition("/")[2]
        return Result(out=file.read_text().splitlines()[-1]) if file.exists() else Result(exit=1)
    if not any(path.startswith(STAMPS) for path in host.files):
        shutil.rmtree(folder, ignore_errors=True)  # as the cleaning of a host does
        return Result()
    values = dict(word.split("=", 1) for word in words)
    lines = _act(values, getattr(step, "data", b""), folder, lock)
    lines += [f"head={_read_head(folder)}", *(f"{file.name}=yes" for file in sorted(folder.glob("files.*")))]
    return Result(out="\n".join(lines))


def _act(values, data, folder, lock):
    actions, reservation = values["actions"].split(), reservation_of(lock)
    renewed, holder = reservation.read_text().strip().split(" ", 1) if reservation.exists() else (0, "")
    if "reserve" in actions:
        _write(reservation, f"{int(time.time())} {values['owner']}\n".encode())
        return []
    if "unreserve" in actions:
        if holder == values["owner"]:
            reservation.unlink()
        return []
    if "unlock" in actions or holder == values["owner"] or time.time() - int(renewed) >= int(values["expiry"]):
        return _use_lock(values, data, folder, lock)
    if values["borrows"]:
        return ["reserved=yes", *_use_lock(values, data, folder, lock)]
    return [f"holder={holder.partition(' ')[2]}"]


def _use_lock(values, data, folder, lock):
    renewed, computer, holder = lock.read_text().strip().split(" ", 2) if lock.exists() else (0, "", "")
    is_other = computer not in ("", values["owner"].split()[0])
    actions, files = values["actions"].split(), folder / f"files.{values.get('name')}"
    if "unlock" in actions:
        if not is_other:
            lock.unlink(missing_ok=True)
        return []
    if is_other and time.time() - int(renewed) < int(values["expiry"]):
        return [f"holder={holder}"]
    if "lock" in actions:
        _write(lock, f"{int(time.time())} {values['owner']}\n".encode())
    if "store_files" in actions:
        _write(files, data)
    if "store" in actions and _read_head(folder).partition(" ")[0] in ("", *values["known"].split()):
        _write(folder / "state", data)
        for other in folder.glob("files.*"):
            if other != files and files.exists():
                other.unlink()
    return []


def _write(path, data):
    path.parent.mkdir(exist_ok=True)
    path.with_name(".new").write_bytes(data)
    path.with_name(".new").replace(path)


def _read_head(folder):
    return (folder / "state").read_text().partition("\n")[0] if (folder / "state").exists() else ""
