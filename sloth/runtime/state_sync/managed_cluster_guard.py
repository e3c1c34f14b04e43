"""Guards a managed cluster against an outdated state.

The guard stores the ID of the last run that changed the cluster in the cluster, and refuses a state that does not know this ID.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import replace
from typing import Any

from sloth.errors import ConnectError, CredentialsError, KubernetesError, SlothError, StateError
from sloth.kube import ApiError, Client
from sloth.managed.api_connection import build_kubeconfig, wait_for_api
from sloth.managed.saved_pool_layout import adopt_cloud_versions, build_managed_plan, read_layout
from sloth.model.cluster_id import get_cluster_id
from sloth.model.lost_node_hints import REFRESH
from sloth.model.managed_cluster_types import SeenCluster
from sloth.model.secret import Secret, mask
from sloth.model.text_formatting import make_printable
from sloth.model.timeout_factor import stretched
from sloth.runtime.confirmation import confirm
from sloth.runtime.kube_transport_for_phases import KubeTransport
from sloth.runtime.load_spec_and_state import data_root, state_address
from sloth.runtime.run_context_protocol import OpenRun
from sloth.runtime.set_up_managed_cluster_access import make_spec_tokens
from sloth.runtime.state_sync.compare_and_update_replicas import RunTraits
from sloth.runtime.state_sync.outdated_state_guard import StateGuard

NAME, NAMESPACE = "sloth-last-run", "kube-system"  # of the ConfigMap
_TIMEOUT = 5.0  # seconds; a firewall that does not admit this computer drops its packets
_NO_ANSWER = (ConnectError, CredentialsError, KubernetesError)


class ManagedGuard(StateGuard):
    """The state guard of a managed cluster. It needs no lock: once a run has written its ID, no other store knows that ID."""

    def __init__(self, context: OpenRun, traits: RunTraits) -> None:
        super().__init__(context.adapters.state, context.record)
        self._context, self._traits, self._first = context, traits, context.record
        self._found: Mapping[str, Any] | None = None  # the ConfigMap; empty = there is none; None = not read yet
        self._failure: SlothError | None = None
        self._surveyed_kubeconfig: Secret | None = None
        self._has_asked = self._is_written = False

    def ask_cluster(self) -> None:
        with self._latch_refusal():
            if not self._has_asked:
                self._has_asked = True
                self._compare()
                if self._traits.merges and self._failure:
                    raise self._failure

    def check(self) -> None:
        self.ask_cluster()
        if self.state.has_run and not self._traits.needs_no_server:  # the last phase may have created or opened the API
            with self._latch_refusal():
                self._write_id()

    def before_change(self, *, may_be_unchecked: bool = False) -> bool:
        """Compare the state, and register the run.

        With `may_be_unchecked`, there may be nothing to change, and Pulumi calls again if there is.
        """
        self.ask_cluster()
        if not self._traits.changes or (self._found is None and self._traits.needs_no_server):
            return True
        with self._latch_refusal():
            if self._found is None and self._first.kubeconfig:
                self._compare_through_cloud()
            if not may_be_unchecked or self._has_saved:
                self._begin_run()
        return True

    def finish(self) -> None:
        self.raise_refusal()
        if not self._traits.changes or self.state.is_deleted or self.state.record.kubeconfig is None:
            return
        if self._has_saved or (
            self._context.command.reconciles_cluster and self._get_configmap_data().get("run") != self.state.record.history.last
        ):
            with self._latch_refusal():
                self._begin_run()
            if self._failure and not self._is_written:
                self._context.warn(f"the cluster lacks this run's id until the next `sloth up`: {self._failure.summary}")

    @property
    def _has_saved(self) -> bool:
        return self.state.record.revision != self._first.revision

    @contextmanager
    def _open_client(self) -> Iterator[Client]:
        kubeconfig = self._surveyed_kubeconfig or self.state.record.kubeconfig
        assert kubeconfig  # noqa: S101  callers have checked
        tokens = make_spec_tokens(self._context.options, self._context.loaded.spec)
        transport = KubeTransport(tokens.serve, attempts=2)
        with closing(transport.open(kubeconfig, (), check=self._context.adapters.stop.check)) as session:
            yield session.client.with_timeout(stretched(_TIMEOUT))

    def _get_configmap_data(self) -> Mapping[str, str]:
        data = (self._found or {}).get("data") or {}
        own = get_cluster_id(self.state.record)
        return {} if own and data.get("cluster") not in ("", own) else data  # a restore may bring another cluster's

    def _compare(self, *, waits: bool = False) -> None:
        """Read the cluster's last run ID if the API responds. Raises StateError if the record does not know that ID."""
        if self.state.record.kubeconfig is None:
            return
        try:
            with self._open_client() as client:
                if waits:
                    wait_for_api(client)
                self._found = client.get("configmaps", NAME, NAMESPACE)
        except _NO_ANSWER as error:
            if not (isinstance(error, ApiError) and error.status == 404):
                self._failure = error
                return
            self._found = {}
        data = self._get_configmap_data()
        if self.state.record.history.includes(data.get("run", "")):
            return
        refusal = self._unknown_run_error(data)
        if not self._traits.merges or self.state.has_run:
            raise refusal
        if not self._context.options.takes_cluster_state:
            question = "Go on with the state here? The next `sloth up` may undo what it does not know."
            confirm(self._context.options.user, f"{refusal.detail}\n{question}")
        self._begin_run()

    def _compare_through_cloud(self) -> None:
        """Open the API to the spec's networks, and compare the run IDs.

        Without a response, allow only a run that keeps all pools.
        """
        seen = self._context.service.survey().cluster
        if seen is None or not seen.server:
            return
        is_first_try = self._surveyed_kubeconfig is None
        self._surveyed_kubeconfig = build_kubeconfig(self._first.cluster, seen)
        self._compare(waits=is_first_try and self._allow_networks(seen))
        if self._found is not None:
            return
        summary = f"the API of {self._first.cluster} cannot confirm that this state is the newest"
        if not self._are_pools_unchanged(seen):
            detail = f"{self._failure.summary if self._failure else ''}\nFirst apply only the edit that lets this computer in."
            raise ConnectError("managed/unreachable", f"{summary}: no pool was changed", detail=detail, hint="sloth status")
        if is_first_try:  # the run may be what lets this computer in, as with a new administrator
            self._context.warn(f"{summary}; going on, because no node comes or goes")

    def _allow_networks(self, seen: SeenCluster) -> bool:
        """Allow API access from the networks that `up` will add, and change nothing else. Return whether there were any."""
        service, layout = self._context.service, read_layout(self._first)
        wanted = service.access() if self._context.command.reconciles_cluster else ()
        missing = [cidr for cidr in wanted if cidr not in seen.allowed]
        if not missing:
            return False
        access = tuple(dict.fromkeys([*(cidr for cidr in layout.access if cidr in seen.allowed), *wanted]))
        layout = replace(adopt_cloud_versions(layout, seen, upgrading=bool(self._first.upgrade)), access=access)
        self._context.options.user.notify(f"admitting {', '.join(missing)} to the API, to compare the state with the cluster")
        return service.admit(
            build_managed_plan(self._context.loaded.spec, layout, seen, cluster_id=get_cluster_id(self.state.record)), missing[0]
        )

    def _are_pools_unchanged(self, seen: SeenCluster) -> bool:
        layout, counts = read_layout(self.state.record), {pool.name: pool.count for pool in seen.pools}
        is_same = all(pool.name in counts and (pool.most is not None or counts[pool.name] == pool.count) for pool in layout.pools)
        return is_same and not layout.rotated  # those that leave are drained first, which takes the API

    def _begin_run(self) -> None:
        # The record comes first: after a kill in between, it still knows the id that the cluster has.
        if not self.state.has_run:
            self.state.save_run(self.state.with_new_run(self._traits.verb))
        self._write_id()

    def _write_id(self) -> None:
        """Replace the compared run ID in the cluster with this run's ID. Raises StateError if another computer was faster."""
        if self._found is None:
            self._compare()
        if self._found is None or self._is_written:
            return
        record, options = self.state.record, self._context.options
        store = mask(state_address(options, record.cluster)) or f"{data_root(options).absolute()} of {record.history.by}"
        data = {
            "cluster": get_cluster_id(record),
            "run": record.history.last,
            "change": record.history.describe(),
            "store": store,
        }
        # With the resourceVersion that was read, the API server compares and swaps.
        metadata = self._found.get("metadata", {"name": NAME, "namespace": NAMESPACE})
        item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data}
        try:
            with self._open_client() as client:
                self._found = client.replace(item) if self._found else client.create(item)
        except _NO_ANSWER as error:  # a broken webhook must not block its own repair
            self._failure, self._found = error, None
            self._compare()
            if self._found is None and not self._traits.needs_no_server:
                raise
        self._is_written = self._get_configmap_data().get("run") == record.history.last

    def _unknown_run_error(self, data: Mapping[str, str]) -> StateError:
        lines = [
            f"last change here: {self._first.history.describe()}",
            f"last change in the cluster: {data.get('change', 'unknown')}",
            f"its state is in {data.get('store', 'an unknown location')}",
            "Name that bucket with --state, or bring the state here with `sloth state export` and `sloth state import`.",
            f"If it is lost, `{REFRESH}` goes on with the state here.",
        ]
        summary = f"{self._first.cluster} was changed by a run that this state does not know"
        return StateError("state/diverged", summary, detail="\n".join(map(make_printable, lines)), hint=REFRESH)
