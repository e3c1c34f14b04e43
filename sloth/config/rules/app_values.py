"""Finds application values that pass the schema, but that Kubernetes would refuse or could not run."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator
from typing import TypeAlias
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from sloth.addon_manager.definition import APP, read_template
from sloth.applications.application import list_workers
from sloth.applications.render import list_ports
from sloth.applications.volume_layout import list_volume_directories, normalize_path
from sloth.kube.workloads.quantity import parse_quantity
from sloth.model.cron_to_systemd_calendar import convert_cron_to_calendar
from sloth.model.spec import AddonSpec
from sloth.model.validate_image_reference import is_image_reference

Problem: TypeAlias = tuple[str, str, str]  # the value, what is wrong, and the advice
_MIN_MEMORY_LIMIT = parse_quantity("6Mi")  # runc does not start below it


def check_app_values(entry: AddonSpec) -> Iterator[Problem]:
    values = entry.values
    if "image" in values and not is_image_reference(values["image"]):
        yield "image", "has an `image` that no registry can have", "write NAME:TAG, with a name in lower case and no `https://`"
    for port, count in Counter(given["port"] for given in list_ports(values).values()).items():
        if count > 1:
            yield "ports", f"has the port {port} twice", "name it once"
    yield from _check_mounts(entry)
    yield from _check_memory(entry)
    yield from _check_jobs(entry)


def _check_mounts(entry: AddonSpec) -> Iterator[Problem]:
    mounts = [
        *(("volume", path) for path in list_volume_directories(entry.values)),
        *(("files", path) for path in entry.config_files),
    ]
    counts = Counter(normalize_path(path) for _, path in mounts)
    for value, path in mounts:
        if normalize_path(path) == "/" or re.match(r"/(proc|sys)(/|$)", normalize_path(path)):
            yield value, f"cannot mount {path}", "name the directory of its data"
        elif "${" in path:
            yield value, f"has a reference in the path {path}", "write the path itself"
        elif counts.pop(normalize_path(path), 0) > 1:
            yield value, f"mounts {path} twice", "name it once"
        elif value == "files" and path.endswith("/"):
            yield value, f"has the directory {path} in `files`", "add the file's name"


def _check_memory(entry: AddonSpec) -> Iterator[Problem]:
    shared = {**read_template(APP).defaults(), **entry.values}
    processes = {"": shared} | {f" for {name}": {**shared, **own} for name, own in list_workers(entry.values).items()}
    for whose, values in processes.items():
        request, limit = values["memory"], values["memoryLimit"]
        if limit and parse_quantity(limit) < max(parse_quantity(request), _MIN_MEMORY_LIMIT):
            summary = f"has a `memoryLimit` of {limit}{whose}, but reserves {request}"
            yield "workers" if whose else "memoryLimit", summary, "raise `memoryLimit`, or lower `memory`"
            return


def _check_jobs(entry: AddonSpec) -> Iterator[Problem]:
    for name, job in entry.values.get("jobs", {}).items():
        if problem := _find_schedule_error(job["schedule"]):
            yield "jobs", f"has an invalid `schedule` for {name}: {problem}", 'write it as in a crontab, such as "0 3 * * *"'
        zone = job.get("timeZone")
        if zone and not _is_time_zone(zone) and _is_time_zone("Europe/Berlin"):  # a computer may have no list
            yield "jobs", f"has the unknown `timeZone` {zone} for {name}", "write a zone such as `Europe/Berlin`"


def _find_schedule_error(schedule: str) -> str:
    """Return the error in a cron schedule, or "".

    Each field is checked separately, because Kubernetes allows steps and combinations that a systemd timer cannot express.
    """
    fields = re.sub(r"/[1-9][0-9]*", "/1", schedule).replace("?", "*").split()
    for at, field in enumerate(fields if len(fields) > 1 else ()):
        try:
            convert_cron_to_calendar(" ".join(["*"] * at + [field] + ["*"] * (len(fields) - at - 1)))
        except ValueError as error:
            return str(error)
    return ""


def _is_time_zone(name: str) -> bool:
    try:
        return bool(ZoneInfo(name))
    except (ZoneInfoNotFoundError, ValueError, OSError):
        return False
