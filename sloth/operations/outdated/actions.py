"""Implements `sloth outdated`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial
from typing import Any

from sloth import registry
from sloth.artifacts.http_download import Http, Refused, tls_context
from sloth.config.default_addons import with_defaults
from sloth.engine.fan_out import fan_out
from sloth.engine.graceful_stop_on_ctrl_c import Stop
from sloth.errors import MachinesError
from sloth.managed import saved_pool_layout
from sloth.managed.support_period_and_fee import find_support
from sloth.model.common_command_options import Options, Outcome
from sloth.operations.outdated.find_newer_releases import fetch_releases, find_newer_versions
from sloth.operations.outdated.find_postgres_versions import DATABASE, list_database_pins
from sloth.operations.outdated.pins import Pin, list_pins
from sloth.runtime.choose_component_versions import choose_components
from sloth.runtime.find_spec_files import is_cluster_selected
from sloth.runtime.kubernetes_version import choose_cluster_version, pinned_version
from sloth.runtime.load_spec_and_state import load_selected_spec, make_default_spec, state_of

_OUTDATED_EXIT_CODE = 3


def list_outdated(options: Options, *, everything: bool, exit_code: bool) -> Outcome:
    """Compare pins with releases. A server that fails does not hide the answers of the others. Raises SlothError."""
    given = is_cluster_selected(options)
    loaded = load_selected_spec(options) if given else make_default_spec()
    spec = loaded.spec
    record = state_of(options, spec.name).load() if given else None
    version = choose_cluster_version(spec, record, pinned_version(loaded))
    found = list_pins(
        with_defaults(spec, record), version, everything=everything, components=choose_components(loaded, version, record)
    )
    databases, warnings = list_database_pins(options, spec, has_cluster=bool(record and record.founded))
    found += databases
    http = Http(attempts=1, timeout=20.0, context=tls_context(spec.network.authorities_pem()))
    jobs = {str(number): partial(_check_pin, pin, http) for number, pin in enumerate(found)}
    answers: dict[str, Any] = fan_out(jobs, title="list releases", stop=Stop("outdated"), width=8)
    data: dict[str, Any] = {}
    if service := registry.managed(spec.kubernetes.distribution):
        runs = saved_pool_layout.parse_minor_version(version)
        data["managed"] = find_support(spec, runs).as_dict()
        newest = higher if (higher := saved_pool_layout.find_newest_minor(runs, *service.support)) != runs else ""
        answers["service"] = {"kind": "cluster", "name": service.name, "pinned": runs, "patch": "", "newest": newest, "error": ""}
    rows = sorted(answers.values(), key=lambda row: (row["kind"], row["name"], row["pinned"]))
    code = _OUTDATED_EXIT_CODE if exit_code and any(row["newest"] for row in rows) else 0
    failure = _build_unchecked_error([row for row in rows if row["error"]])

    data |= {"pins": rows}
    return Outcome("Outdated", data=data, warnings=tuple(warnings), exit=failure.exit if failure else code, failure=failure)


def _check_pin(pin: Pin, http: Http) -> dict[str, str]:
    patch = newest = problem = ""
    try:
        published = fetch_releases(pin.protocol, pin.project, http)
        if pin.kind == DATABASE:  # a database cannot change its major version
            published = [tag for tag in published if tag.partition(".")[0] == pin.version.partition(".")[0]]
        patch, newest = find_newer_versions(pin.version, published)
    except MachinesError as error:
        problem = error.summary
    except (Refused, ValueError) as error:
        problem = f"{pin.protocol} {pin.project}: {error}".strip()
    return {"kind": pin.kind, "name": pin.name, "pinned": pin.version, "patch": patch, "newest": newest, "error": problem}


def _build_unchecked_error(rows: Sequence[dict[str, str]]) -> MachinesError | None:
    if not rows:
        return None
    causes: dict[str, list[str]] = {}
    for row in rows:  # without a network, all have the same; `--output json` has the addresses
        causes.setdefault(re.sub(r"^cannot download \S+: ", "", row["error"]), []).append(row["name"])
    return MachinesError(
        "artifacts/releases-unknown",
        f"cannot list the releases for {len(rows)} of the pins",
        detail="\n".join(f"{', '.join(names)}: {cause}" for cause, names in causes.items()),
        hint="check the connection; if GitHub limits your requests, set GITHUB_TOKEN",
    )
