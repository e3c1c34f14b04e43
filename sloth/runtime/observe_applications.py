"""Observes the applications of a cluster, and keeps the counters that the next observation starts from."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Generic, TypeVar

import msgspec

from sloth.addon_manager.locate_ingress_controller import has_own_ingress
from sloth.errors import Interrupted, SlothError
from sloth.files.atomic_write import replace_file
from sloth.files.data_and_cache_directories import cache_dir
from sloth.files.directory_helpers import private
from sloth.files.msgspec_thread_safety import prepare
from sloth.health.addons import list_observed_entries
from sloth.health.app_observation_types import Observation, collect_tallies
from sloth.health.applications.http_probe import SECONDS
from sloth.health.applications.read_sites_and_workloads import ApplicationObserver
from sloth.health.request_failure_rate import Tally
from sloth.managed.api_connection import ReachApi
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.phase_and_request_types import Phase, PhaseRun
from sloth.model.timeout_factor import stretched
from sloth.phases.find_control_plane_node import build_api_request, find_working_server
from sloth.phases.log_in_and_rotate_host_keys import Connect
from sloth.runtime.run_context import RunContext

if TYPE_CHECKING:
    from sloth.kube import Client

T = TypeVar("T")


@dataclass
class _Query(Generic[T]):
    title: str
    read: Callable[[Client], T]
    result: T = field(init=False)

    def run(self, cluster: Cluster) -> PhaseRun:
        self.result = yield build_api_request(
            self.title.lower(), find_working_server(cluster), cluster, self._read_from_api, changes=False
        )
        return cluster

    def _read_from_api(self, client: Client, _say: object) -> T:
        return self.read(client)


def choose_connect_phase(context: RunContext) -> Phase:
    """Return the phase that connects to the cluster, which must run before any API request."""
    return ReachApi() if context.is_managed else Connect(context.tools.login_for, rotate=False)


def query_api(context: RunContext, cluster: Cluster, title: str, read: Callable[[Client], T]) -> T | SlothError:
    """Call `read` with an API client, and return its result, or the SlothError that occurred. Raises Interrupted."""
    query = _Query(title, read)
    try:
        context.attempt([choose_connect_phase(context), query], cluster)
    except Interrupted:
        raise
    except SlothError as error:
        return error
    return query.result


def observe_applications(context: RunContext, cluster: Cluster, shared: Mapping[str, object]) -> dict[str, Observation]:
    """Observe the cluster's applications. `shared` has the request counters of the last maintenance run. Raises Interrupted."""
    entries = list_observed_entries(cluster.spec, cluster.record)
    path = cache_dir() / "requests" / f"{cluster.spec.name}.json"
    known: list[tuple[str, Tally]] = []
    with suppress(msgspec.MsgspecError):
        known += msgspec.convert(shared, prepare(dict[str, Tally])).items()
    with suppress(OSError, msgspec.MsgspecError):
        known += msgspec.json.decode(path.read_bytes(), type=prepare(dict[str, Tally])).items()
    newest = dict(sorted(known, key=lambda pair: pair[1].at))

    def observe(client: Client) -> dict[str, Observation]:
        timed = client.with_timeout(stretched(SECONDS))
        return ApplicationObserver(timed, newest, has_own_ingress=has_own_ingress(cluster.spec)).observe(entries)

    found = query_api(context, cluster, "Check applications", observe)
    if isinstance(found, SlothError):
        return dict.fromkeys(entries, Observation(error=found.summary))
    if tallies := collect_tallies(found):
        with suppress(OSError):
            replace_file(private(path.parent) / path.name, msgspec.json.encode(newest | tallies))
    return found
