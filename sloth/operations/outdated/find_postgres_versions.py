"""Finds the PostgreSQL release of each database in the spec."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import ExitStack
from functools import cache
from typing import TYPE_CHECKING

from sloth.applications.application import get_database_name, get_database_values, has_own_database
from sloth.applications.postgres import CONTAINER, DEBIAN, OFFICIAL_IMAGE, choose_image
from sloth.errors import SlothError
from sloth.model.common_command_options import Options
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.spec import AddonSpec, ClusterSpec
from sloth.model.timeout_factor import stretched
from sloth.operations.outdated.pins import Pin
from sloth.runtime.list_and_connect_clusters import Fleet, Selection

if TYPE_CHECKING:
    from sloth.kube import Client

DATABASE = "database"
_RELEASE_IN_TAG = re.compile(rf"{re.escape(OFFICIAL_IMAGE)}:(\d+\.\d+)-")
_RELEASE_IN_OUTPUT = re.compile(r"\(PostgreSQL\) (\d+\.\d+)")
_TIMEOUT_SECONDS = 20.0


def list_database_pins(options: Options, spec: ClusterSpec, *, has_cluster: bool) -> tuple[list[Pin], list[str]]:
    """Return a pin for each database, and a warning for each database whose release could not be read.

    A tag such as `18-trixie` does not name the release that was pulled, so the running server is queried.
    """
    pins, warnings = [], []
    with ExitStack() as stack:
        selection = Selection(cluster=spec.name, timeout=stretched(_TIMEOUT_SECONDS))
        connect = cache(lambda: stack.enter_context(Fleet(options).open_client(selection)))
        for entry, image in _list_images(spec):
            name, release = get_database_name(entry), _RELEASE_IN_TAG.match(image)
            if not release and not has_cluster:  # the first `sloth up` pulls the newest release
                continue
            try:
                release = release or _RELEASE_IN_OUTPUT.search(_query_version(entry, connect()))
                problem = "`postgres --version` names no release"
            except SlothError as error:
                problem = error.summary
            if release:
                pins.append(Pin(DATABASE, name, f"{release[1]}-{DEBIAN}", "registry", OFFICIAL_IMAGE))
            else:
                warnings.append(f"the PostgreSQL release of {name} was not checked: {problem}")
    return pins, warnings


def _list_images(spec: ClusterSpec) -> Iterator[tuple[AddonSpec, str]]:
    for entry in spec.addons:
        if entry.use and entry.enabled and has_own_database(entry):
            yield entry, choose_image(get_database_values(entry))


def _query_version(entry: AddonSpec, client: Client) -> str:
    server = f"statefulset/{get_database_name(entry)}"
    with mark_as_probes():
        done = client.exec(server, ["postgres", "--version"], entry.namespace, container=CONTAINER)
    return done.stdout.decode(errors="replace")
