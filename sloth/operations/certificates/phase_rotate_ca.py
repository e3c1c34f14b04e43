"""Phase: replace the CAs in stages. Each stage is recorded before a node applies the stage.

Control-plane nodes apply a stage one at a time, under the quorum guard. Every node must be reachable, because a node that does
not trust the new CAs would be locked out when the old CAs are removed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Generator, Mapping
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from shlex import quote
from typing import Any

from sloth.certificates.ca_rotation_stages import Authority, Rotation, parse_rotation
from sloth.certificates.check_node_clocks import require_issuer_clocks
from sloth.certificates.distribution_protocols import CrossSigns, RotatesAuthorities
from sloth.certificates.renew_control_plane_phase import require_all_nodes_reachable, require_healthy_control_plane
from sloth.certificates.sign_kubelet_certificates import RenewKubelets
from sloth.contracts.distribution import Distribution
from sloth.errors import StateError, UsageError
from sloth.model.cluster_run_snapshot import Cluster
from sloth.model.lost_node_hints import EXPLAIN_IMPORT
from sloth.model.node import Node
from sloth.model.node_step_types import Ask, Script, run_steps
from sloth.model.phase_and_request_types import Each, PhaseRequest, PhaseRun, Say, UpdateRecord
from sloth.model.progress_event_types import Activity
from sloth.model.secret import Secret
from sloth.phases.find_control_plane_node import find_working_server
from sloth.phases.kubernetes.etcd_quorum_guard import find_other_server, guard_restart
from sloth.phases.kubernetes.save_admin_kubeconfig import ReadKubeconfig

MakeAuthority = Callable[[str], tuple[str, Secret]]  # common name -> certificate and key, PEM
# common name, certificates of the old one, its key -> both, what is new being signed by the old one, too
CrossSign = Callable[[str, str, Secret], Authority]
RESUME_COMMAND = "sloth certs rotate --ca"
_UNREACHABLE_RISK = "a node that does not trust the new CAs would be locked out when the old ones are removed"
_STAGE_MESSAGES = {
    "trust": "all components trust the old and the new CAs",
    "leaves": "control planes use certificates of the new CAs",
    "nodes": "kubelets use certificates of the new CAs",
    "drop": "only the new CAs are trusted",
}


@dataclass(frozen=True)
class RotateAuthorities:
    """A phase that replaces the CAs. It continues from the recorded stage, or starts with the first stage."""

    distribution: Distribution
    make: MakeAuthority
    sign: CrossSign
    now: Callable[[], datetime] = field(default=lambda: datetime.now(UTC), repr=False)
    title: str = "Rotate certificate authorities"
    spared: tuple[str, ...] = ()  # see `Rotation.spared`

    def run(self, cluster: Cluster) -> PhaseRun:
        """Run the remaining stages.

        Raises UsageError if the distribution cannot replace CAs, KubernetesError while a node is unreachable or unhealthy.
        """
        distribution = self._require_ca_rotation()
        require_healthy_control_plane(cluster, "cannot rotate the certificate authorities")
        require_all_nodes_reachable(
            cluster, "cannot rotate the certificate authorities", detail=_UNREACHABLE_RISK, then=RESUME_COMMAND
        )
        require_issuer_clocks(cluster.nodes, cluster)
        recorded = parse_rotation(cluster.record.authorities)
        rotation = (yield from _detect_rotation_stage(distribution, recorded, cluster)) if recorded else None
        if rotation is None:
            rotation = yield from self._begin_rotation(distribution, cluster)
        if rotation is not recorded:
            cluster = replace(cluster, record=(yield _record_rotation(rotation)))
        while True:
            cluster = yield from self._apply_stage(distribution, rotation, cluster)
            yield Say(text=Activity(_STAGE_MESSAGES[rotation.stage]))
            # Before the stage counts as done: the next one may refuse the recorded certificate, and the last has no next run.
            cluster = yield from ReadKubeconfig(self.distribution).run(cluster)
            later = rotation.next()
            cluster = replace(cluster, record=(yield _record_rotation(later)))
            if later is None:
                return cluster
            rotation = later

    def _require_ca_rotation(self) -> RotatesAuthorities:
        if isinstance(self.distribution, RotatesAuthorities):
            return self.distribution
        raise UsageError(
            "certs/authorities-stay",
            f"distribution {self.distribution.name} does not support replacing its certificate authorities",
            hint=f"replace them as described in the documentation of {self.distribution.name}",
        )

    def _begin_rotation(self, distribution: RotatesAuthorities, cluster: Cluster) -> Generator[PhaseRequest, Any, Rotation]:
        server = find_working_server(cluster)
        assert server is not None  # noqa: S101  every node of the record was seen to be a member
        day = self.now()
        mark = f"{day:%Y%m%dT%H%M%SZ}"
        if isinstance(distribution, CrossSigns):
            pairs = _read_pairs(distribution.authorities(), distribution.authority_keys())
            read = yield Each(title="read the CAs", scripts={server.name: pairs})
            made = {name: self.sign(f"{name} {mark}", old, key) for name, (old, key) in read[server.name].items()}
        else:
            paths = distribution.authorities()
            read = yield Each(title="read the CAs", scripts={server.name: _read(list(paths.values()))})
            made = {}
            for name, old in zip(paths, read[server.name], strict=True):
                new, key = self.make(f"{name} {day:%Y-%m-%d}")
                made[name] = Authority(old=old, new=new, key=key)
        return Rotation(id=mark, stage="trust", authorities=made)

    def _apply_stage(self, distribution: RotatesAuthorities, rotation: Rotation, cluster: Cluster) -> PhaseRun:
        for node in cluster.control_plane:
            seen = yield Each(title=f"check {node.name}", scripts={node.name: distribution.has_authorities(node, rotation)})
            if not seen[node.name]:
                server = find_other_server(node, cluster)
                yield from guard_restart(self.distribution, cluster, server, node, then=RESUME_COMMAND)
                script = distribution.apply_authorities(node, cluster, rotation)
                yield Each(title=f"{rotation.stage}: {node.name}", scripts={node.name: script})
                cluster = replace(cluster, changed=cluster.changed | {node.name})
        scripts = {node.name: _unless_done(distribution, node, cluster, rotation) for node in cluster.workers}
        yield Each(title=f"{rotation.stage}: workers", scripts=scripts)
        if rotation.stage == "nodes":
            cluster = yield from RenewKubelets(self.distribution).run(cluster)
        first = cluster.control_plane[0]
        spread = distribution.spread_authorities(first, cluster, replace(rotation, spared=self.spared))
        yield Each(title="distribute the CAs", scripts={first.name: spread})
        return replace(cluster, changed=cluster.changed | frozenset(scripts))


def _detect_rotation_stage(
    distribution: RotatesAuthorities, rotation: Rotation, cluster: Cluster
) -> Generator[PhaseRequest, Any, Rotation | None]:
    """Return the rotation at the stage that the nodes really have, or None if a later rotation has replaced it.

    The state may be an outdated copy.
    """
    name, path = next(iter(distribution.authorities().items()))
    authority = rotation.authorities[name]
    signers = yield Each(title="read the CAs", scripts={node.name: _read([path]) for node in cluster.control_plane})
    others = [server for server, texts in signers.items() if not _is_in_bundle(texts[0], authority.old + authority.new)]
    if len(others) == len(signers):
        yield Say(text="the cluster has other CAs than the unfinished rotation knows: starting a new one", warning=True)
        return None
    if others:
        summary = f"the state does not know the certificate authority of {', '.join(others)}: nothing was changed"
        detail = "A later rotation may be unfinished: finish it with the state that began it."
        raise StateError("state/outdated-import", summary, detail=detail, hint=EXPLAIN_IMPORT)
    switched = [node for node in cluster.control_plane if not _is_in_bundle(signers[node.name][0], authority.old)]
    if not switched or rotation.stage == "drop":
        return rotation
    last = replace(rotation, stage="drop")
    dropped = yield Each(
        title="read the stage", scripts={node.name: distribution.has_authorities(node, last) for node in switched}
    )
    if any(dropped.values()):
        return last
    # `trust` would put the old certificate next to the new key.
    is_past_trust = rotation.stage == "trust" and not isinstance(distribution, CrossSigns)
    return replace(rotation, stage="leaves") if is_past_trust else rotation


def _is_in_bundle(certificate: str, bundle: str) -> bool:
    return "".join(certificate.split()) in "".join(bundle.split())


def _unless_done(distribution: RotatesAuthorities, node: Node, cluster: Cluster, rotation: Rotation) -> Script[None]:
    if not (yield from distribution.has_authorities(node, rotation)):
        yield from distribution.apply_authorities(node, cluster, rotation)


def _read(paths: list[str]) -> Script[list[str]]:
    """Read the first certificate in each of the files `paths`, as PEM."""
    first = "/-----BEGIN CERTIFICATE-----/ {on = 1} on {print} /-----END CERTIFICATE-----/ {exit}"
    asks = [Ask(title=f"read {path}", run=f"awk {quote(first)} {path}") for path in paths]
    results = yield from run_steps(list(asks))
    return [f"{result.out.strip()}\n" for result in results]


def _read_pairs(paths: Mapping[str, str], keys: Mapping[str, str]) -> Script[dict[str, tuple[str, Secret]]]:
    """Read all certificates of each CA, and the first key in the CA's key file, as PEM."""
    asks = [Ask(title=f"read {path}", run=f"cat {path}") for path in paths.values()]
    first = "{print} /-----END/ {exit}"
    asks += [Ask(title=f"read {keys[name]}", run=f"awk {quote(first)} {keys[name]}", secret=True) for name in paths]
    results = yield from run_steps(list(asks))
    texts, secrets = results[: len(paths)], results[len(paths) :]
    return {name: (f"{text.out.strip()}\n", Secret(key.out)) for name, text, key in zip(paths, texts, secrets, strict=True)}


def _record_rotation(rotation: Rotation | None) -> UpdateRecord:
    kept = rotation.dump() if rotation else None
    return UpdateRecord(change=lambda record: record.with_rotation(time.time(), authorities=kept))
