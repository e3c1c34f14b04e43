"""The rows of the tables that compare a deploy and a reading of applications with kubectl and with Helm."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import product
from typing import Any

DEPLOY_HEADER = ("sloth", "kubectl", "difference", "load")
TRIP_HEADER = ("command", "sloth", "peer's command", "peer", "aim")
READING_SIZES = (3, 30)  # applications
_READING_AIM = 20
# The key of sloth's result, its command, the key of Helm's result, its command, and the aim as a share of Helm's result.
_TRIPS = (
    ("deploy", "`sloth app deploy`", "helm deploy", "`helm upgrade --wait`", 1.0),
    ("rollback", "`sloth app rollback`", "helm rollback", "`helm rollback --wait`", 1.0),
    ("variable", "`sloth up` with one changed variable", "helm variable", "`helm upgrade --wait`", 1.0),
    ("credential", "`sloth app deploy` with an application's credential", "helm deploy", "`helm upgrade --wait`", 0.5),
)


def list_deploy_rows(results: Mapping[str, Any]) -> list[tuple[str, list[str]]]:
    if "deploys" not in results:
        return []
    found = results["deploys"]["result"]
    seconds = found["sloth"], found["kubectl"], found["sloth"] - found["kubectl"]
    return [("deploys", [*(f"{each:.1f} s" for each in seconds), f"{found['load']:.1f}"])]


def list_trip_rows(results: Mapping[str, Any]) -> list[tuple[str, list[str]]]:
    found = results["round-trips"]["result"]
    rows = [
        ("round-trips", [command, f"{found[key]:.0f}", peer_command, f"{found[peer]:.0f}", f"{found[peer] * share:.0f}"])
        for key, command, peer, peer_command, share in _TRIPS
    ]
    read = results.get("reading-trips", {}).get("result")
    for verb, size in product(("status", "app"), READING_SIZES) if read else ():
        own, peer = (f"{read[f'{key} {size}']:.0f}" for key in (verb, "kubectl"))
        cells = [f"`sloth {verb}` with {size} applications", own, "`kubectl get` of four kinds", peer, str(_READING_AIM)]
        rows.append(("reading-trips", cells))
    return rows
