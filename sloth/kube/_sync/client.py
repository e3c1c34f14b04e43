# Written by `make sync` from sloth/kube/_async/client.py: change that file.
"""The sync client: every verb of the API, and kubectl's verbs for workloads, nodes and logs.

    from sloth.kube import Client

    with Client.from_kubeconfig() as client:
        for node in client.list("nodes"):
            print(node["metadata"]["name"])

Objects are plain dicts. A namespace of None is the context's own, `"*"` is all of them. What a method needs is imported when it
is called.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

from sloth.errors import UsageError
from sloth.kube._sync.streams import Streams
from sloth.kube.selectors_patches_and_pages import Select

if TYPE_CHECKING:
    from sloth.kube._sync.maintenance import Maintenance
    from sloth.kube._sync.manifests import Manifests
    from sloth.kube._sync.rollout import Rollout
    from sloth.kube.applying.openapi_schemas import Schema
    from sloth.kube.resource import Resource
    from sloth.kube.selectors_patches_and_pages import Propagation, Selector
    from sloth.kube.streams.file_copy import Copied
    from sloth.kube.wire import Object
    from sloth.kube.workloads.deleting import How, Target
    from sloth.kube.workloads.log_lines import LogLine, LogOptions, Source
    from sloth.kube.workloads.parse_user_permissions import Rights
    from sloth.kube.workloads.triage import Triage
    from sloth.kube.workloads.user_info import User
    from sloth.kube.workloads.wait_conditions import Until
    from sloth.model.secret import Secret


class Client(Streams):
    """Client of one cluster, as one user.

    - `rate`: requests per second; `burst`: requests that may exceed it at once.
    - `cache`: folder for the server's list of kinds, or a function that gives it. `manager`: name of the field manager.
    - `observers` see every request (audit, metrics, spans).
    - `share_reads`: identical reads at the same time are sent once.
    - `http2`: HTTP/2 for async clients (needs the extra `http2`); sync clients always speak HTTP/1.1.
    - `protobuf`: read built-in kinds in that encoding: the same objects, fewer bytes, more CPU (needs the extra `protobuf`).
    - `dry_run`: send every change as a server-side dry run.
    - `on_warning` gets each warning of the server once (deprecated APIs, Pod Security). Default: the logger `sloth.kube`.

    Every method raises ApiError (the server refused), ConnectError (it did not answer), CredentialsError.

    >>> with Client(client.connection, manager="shop", rate=20) as other:
    ...     len(other.list("pods"))
    1
    """

    port_forward = Streams.forward

    @property
    def rollout(self) -> Rollout:
        """Updates of workloads: `status`, `history`, `undo`, `restart`, `pause`, `resume`.

        >>> client.rollout.status("deploy", "web").text
        'rolled out'
        """
        from sloth.kube._sync.rollout import Rollout

        return Rollout(self)

    @property
    def manifests(self) -> Manifests:
        """The apply engine: `plan`, `apply`, `history` and `rollback` for sets of objects.

        >>> text = "{apiVersion: v1, kind: ConfigMap, metadata: {name: greeting}, data: {text: good day}}"
        >>> plan = client.manifests.plan(text, force=True)
        >>> [(each.action, each.entry.name) for each in plan.changes]
        [('change', 'greeting')]
        >>> done = client.manifests.apply(plan)
        """
        from sloth.kube._sync.manifests import Manifests

        return Manifests(self)

    @property
    def maintenance(self) -> Maintenance:
        """The steps of work on nodes: `hold`, `drain`, `drain_many`, `wait_for_api`, `wait_for_leaders`.

        >>> client.maintenance.hold("work-1", "reboot")
        True
        """
        from sloth.kube._sync.maintenance import Maintenance

        return Maintenance(self)

    def scale(
        self,
        kind: str | Resource,
        name: str,
        replicas: int,
        namespace: str | None = None,
        *,
        current: int | None = None,
        version: str = "",
        dry_run: bool = False,
    ) -> Object:
        """Set the replicas of an object that has a `scale` subresource. Returns the new Scale object.

        With `current` or `version` only if it has that number of replicas or that resource version.
        Raises KubernetesError (`kube/other-scale`), UsageError (the kind has no replicas), ApiError.

        >>> client.scale("deploy", "web", 3)["spec"]["replicas"]
        3
        """
        from sloth.kube._sync.scale import scale

        return scale(self, kind, name, replicas, namespace, current=current, version=version, dry_run=dry_run)

    def scale_many(self, targets: Sequence[tuple[Resource, str, str]], replicas: int, *, dry_run: bool = False) -> list[Object]:
        """Scale objects, given by resource, namespace and name, in parallel. All are tried. Raises ApiError, ManyErrors.

        >>> scales = client.scale_many([(client.resource("deploy"), "default", "web")], 2)
        >>> [each["spec"]["replicas"] for each in scales]
        [2]
        """
        from sloth.kube._sync.scale import scale_all

        return scale_all(self, targets, replicas, dry_run=dry_run)

    def delete_many(self, targets: Sequence[Target], how: How | None = None, *, wait: float = 0) -> list[Target]:
        """Delete objects in parallel. Returns those that existed. `wait`: seconds to wait until they are gone.

        All are tried. Raises ApiError, ManyErrors, KubernetesError (`kube/still-there`).

        >>> from sloth.kube.workloads.deleting import Target
        >>> target = Target(client.resource("cm"), "default", "greeting")
        >>> [each.name for each in client.delete_many([target], wait=30)]
        ['greeting']
        """
        from sloth.kube._sync.delete import delete_all
        from sloth.kube._sync.wait import wait_gone
        from sloth.kube.workloads.deleting import DEFAULT

        how = how or DEFAULT
        deleted = delete_all(self, targets, how)
        if wait and not how.dry_run:
            wait_gone(self, deleted, wait)
        return deleted

    def wait_deleted(self, targets: Sequence[Target], seconds: float = 300.0) -> None:
        """Wait until what `delete_many` returned is gone; a new object of the same name does not count. Raises KubernetesError.

        >>> from sloth.kube.workloads.deleting import Target
        >>> client.wait_deleted(client.delete_many([Target(client.resource("cm"), "default", "greeting")]))
        """
        from sloth.kube._sync.wait import wait_gone

        wait_gone(self, targets, seconds)

    def delete_matching(
        self,
        kind: str | Resource,
        namespace: str | None = None,
        *,
        labels: Selector = "",
        fields: Selector = "",
        propagation: Propagation = "Background",
        grace: int | None = None,
        dry_run: bool = False,
    ) -> list[str]:
        """Delete the objects that a selector matches, and return their names. Raises UsageError without a selector, ApiError.

        >>> client.delete_matching("pods", labels={"app": "web"})
        ['web-0']
        """
        from sloth.kube.workloads.deleting import How, Target

        if not Select(labels, fields).query():
            raise UsageError("kube/delete-what", "an empty selector would delete all objects", hint='labels="app=web"')
        resource = self.resource(kind)
        metas = [item["metadata"] for item in self.list(resource, namespace, labels=labels, fields=fields)]
        targets = [Target(resource, meta.get("namespace", ""), meta["name"], meta["uid"]) for meta in metas]
        return [each.name for each in self.delete_many(targets, How(propagation, grace, dry_run=dry_run, missing_ok=True))]

    def schema(self, kind: str | Resource) -> Schema:
        """The OpenAPI v3 schema of a kind: `root`, with `resolved(field)` to follow references. Raises KubernetesError.

        `client.manifests.validate` checks objects against these schemas.

        >>> client.schema("configmaps")
        Traceback (most recent call last):
        KubernetesError: the cluster publishes no schema for configmaps
        """
        from sloth.kube._sync.schemas import schema_of

        return schema_of(self, self.resource(kind))

    def wait(
        self,
        kind: str | Resource,
        name: str | Iterable[str],
        namespace: str | None = None,
        *,
        until: Until = "",
        seconds: float = 300.0,
        every: float = 1.0,
    ) -> list[Object]:
        """Wait until objects are ready by the rules of kstatus, or meet the condition `until`. Returns the objects.

        `until`: a condition (`"Ready"`, `"Ready=False"`), `"delete"`, `"create"`, `"jsonpath={.status.phase}=Running"`, a list
        of which one is enough, or a function of the object. A Job that has failed ends a wait for its other conditions.
        `every`: seconds between checks. Raises KubernetesError (`kube/not-healthy`, `kube/not-so`,
        `kube/still-there`) with the state of each, ApiError.

        >>> [pod] = client.wait("pod", "web-0", until="Ready", seconds=60)
        >>> [pod] = client.wait("pod", "web-0", until=lambda pod: pod["status"]["phase"] == "Running")
        >>> client.wait("pods", ["gone-1", "gone-2"], until="delete")
        []
        """
        from sloth.kube._sync.wait import wait

        names = [name] if isinstance(name, str) else list(name)
        return wait(self, kind, names, namespace, until=until, seconds=seconds, every=every)

    def wait_many(
        self, targets: Sequence[tuple[Resource, str, str]], *, until: Until = "", seconds: float = 300.0, every: float = 1.0
    ) -> list[Object]:
        """As `wait`, for objects of any kinds, given by resource, namespace and name.

        >>> targets = [(client.resource("pods"), "default", "web-0"), (client.resource("cm"), "default", "greeting")]
        >>> [item["kind"] for item in client.wait_many(targets, seconds=60)]
        ['Pod', 'ConfigMap']
        """
        from sloth.kube._sync.wait import wait_many

        return wait_many(self, targets, until, seconds, every)

    def log_sources(self, what: str, options: LogOptions, namespace: str | None = None, *, labels: Selector = "") -> list[Source]:
        """The logs that `logs` would read: pod, container and request of each. Raises UsageError, KubernetesError, ApiError.

        >>> from sloth.kube.workloads.log_lines import LogOptions
        >>> [each.pod for each in client.log_sources("deploy/web", LogOptions())]
        ['web-0']
        """
        from sloth.kube._sync.logs import sources

        return sources(self, what, namespace, labels, options)

    def logs(
        self,
        what: str = "",
        namespace: str | None = None,
        *,
        labels: Selector = "",
        container: str = "",
        follow: bool = False,
        previous: bool = False,
        timestamps: bool = False,
        tail: int | None = None,
        since: float | datetime | None = None,
        limit: int | None = None,
    ) -> Iterator[LogLine]:
        """Log lines of a pod (`web-0`), of all pods of a workload or service (`deploy/web`), or of the pods with these `labels`.

        `container`: a name, `*` for all, empty for the default one. Several logs come one after the other; with `follow` their
        lines come as they are written, until the logs end or the loop is left. `since`: seconds, or a time with its zone;
        `limit`: bytes of each log. Raises UsageError, KubernetesError, ApiError.

        >>> [line.text for line in client.logs("web-0", tail=2)]
        ['listening on :8080', 'GET /']
        >>> {line.pod for line in client.logs("deploy/web", container="*")}
        {'web-0'}
        """
        from sloth.kube import logs_sync
        from sloth.kube._sync.logs import sources
        from sloth.kube.workloads.log_lines import LogOptions

        options = LogOptions(container, follow, previous, timestamps, tail, since, limit)
        return logs_sync.found(self.transport, partial(sources, self, what, namespace, labels, options), follow=follow)

    def events(
        self,
        namespace: str | None = None,
        *,
        kind: str | Resource = "",
        name: str = "",
        uid: str = "",
        types: Collection[str] = (),
    ) -> list[Object]:
        """Events of a namespace or of one object, oldest first. `types`: `Normal`, `Warning`. Raises ApiError.

        >>> [event["reason"] for event in client.events(kind="pod", name="web-0", types=["Warning"])]
        ['Unhealthy']
        """
        from sloth.kube._sync.events import events_of

        return events_of(self, namespace, kind, name, uid=uid, types=types)

    def cordon(self, node: str, *, dry_run: bool = False) -> bool:
        """Mark a node unschedulable. Returns whether it was schedulable before. Raises ApiError.

        >>> client.cordon("work-1"), client.cordon("work-1")
        (True, False)
        """
        from sloth.kube._sync.drain import cordon

        return cordon(self, node, dry_run=dry_run)

    def uncordon(self, node: str, *, dry_run: bool = False) -> bool:
        """Mark a node schedulable. Returns whether it was unschedulable before. Raises ApiError.

        >>> client.uncordon("work-1")
        False
        """
        from sloth.kube._sync.drain import cordon

        return cordon(self, node, on=False, dry_run=dry_run)

    def drain(
        self,
        *nodes: str,
        lose: Collection[str] = (),
        lose_empty_dirs: bool = False,
        lose_unmanaged: bool = False,
        budgets: Collection[str] = (),
        labels: Selector = "",
        grace: int | None = None,
        seconds: float = 300.0,
        dry_run: bool = False,
        say: Callable[[str], None] = lambda text: None,
    ) -> dict[str, Triage]:
        """Cordon nodes and evict their pods, one node after the other. Returns the evicted and the remaining pods of each.

        Disruption budgets are respected, except those in `budgets` (`namespace/name`). If pods or data would be lost, nothing is
        evicted, unless `lose` has the `namespace/name` or `lose_empty_dirs` or `lose_unmanaged` allows it. `say` gets progress
        messages; `grace` is the termination grace period in seconds.
        Raises KubernetesError (`kube/would-be-lost`, not done in `seconds`), ApiError.

        >>> found = client.drain("work-1", lose_unmanaged=True, seconds=60, dry_run=True)
        >>> [pod["metadata"]["name"] for pod in found["work-1"].evict]
        ['web-0']
        """
        from sloth.kube._sync.drain import drain_all
        from sloth.kube.workloads.drain_rules import Rules
        from sloth.kube.workloads.triage import Allow

        rules = Rules(Allow(lose, lose_empty_dirs, lose_unmanaged), seconds, grace, labels, dry_run, budgets=budgets)
        return dict(drain_all(self, nodes, rules, say))

    def may(
        self, verb: str, kind: str | Resource, namespace: str | None = None, *, name: str = "", subresource: str = ""
    ) -> bool:
        """Whether this user is allowed to do something with a kind; `*` stands for every kind.

        >>> client.may("delete", "pods", "default")
        True
        """
        from sloth.kube._sync.access import may

        return may(self, verb, kind, namespace, name=name, subresource=subresource)

    def can_i(
        self, verb: str, what: str | Resource, namespace: str | None = None, *, name: str = "", subresource: str = ""
    ) -> bool:
        """Whether this user is allowed to do something with a kind, or with a path such as `/metrics`. Raises ApiError.

        >>> client.can_i("delete", "pods", "default"), client.can_i("get", "/metrics")
        (True, True)
        """
        from sloth.kube._sync.access import can_i

        return can_i(self, verb, what, namespace, name=name, subresource=subresource)

    def rights(self, namespace: str | None = None) -> Rights:
        """Everything that this user is allowed to do in a namespace. Raises ApiError.

        >>> bool(client.rights().rights)
        True
        """
        from sloth.kube._sync.access import rights

        return rights(self, namespace or self.namespace)

    def who_am_i(self) -> User:
        """The user that the server sees, with impersonation. Raises ApiError.

        >>> client.who_am_i().name
        'tester'
        """
        from sloth.kube._sync.access import who_am_i

        return who_am_i(self)

    def token_review(self, token: Secret | str, audiences: Sequence[str] = ()) -> User:
        """The user that a token belongs to. Raises CredentialsError if the token is not valid, ApiError.

        >>> client.token_review("a token of a caller")
        Traceback (most recent call last):
        CredentialsError: the cluster does not accept this token
        """
        from sloth.kube._sync.access import token_review

        return token_review(self, token, audiences)

    def cp(self, source: str | Path, target: str | Path, *, container: str = "", follow: bool = False) -> Copied:
        """Copy between this machine (a `Path`) and a container (`[NAMESPACE/]POD:PATH`), as `copy_to` and `copy_from` do.

        Raises KubernetesError, UsageError, ConnectError.

        >>> from pathlib import Path
        >>> client.cp(Path("page.html"), f"web-0:{folder}/copy.html").files
        1
        >>> client.cp(f"web-0:{folder}/copy.html", Path("back.html")).files
        1
        """
        from sloth.kube.streams.file_copy import parse_copy_paths

        pod, path, space, local = parse_copy_paths(source, target)
        if isinstance(source, Path):
            return self.copy_to(pod, local, path, space, container=container, follow=follow)
        return self.copy_from(pod, path, local, space, container=container, follow=follow)
