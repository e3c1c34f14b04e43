"""`client.manifests`: compares sets of objects with the cluster, applies them in stages, prunes and rolls back."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from sloth.errors import UsageError
from sloth.kube._async.apply import carry_out
from sloth.kube._async.history import history, recorded
from sloth.kube._async.plan import make_plan, read_live
from sloth.kube._async.wait import wait_current
from sloth.kube.applying.apply_set_members import Entry
from sloth.kube.applying.data_loss_consent import refuse_recreation_losses
from sloth.kube.applying.manifests_api_types import Given, Proposal, read_given_manifests
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import Kept, Note, objects, select_stored_apply

if TYPE_CHECKING:
    from sloth.kube._async.core import AsyncCore
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal
    from sloth.kube.applying.openapi_schemas import SchemaCache
    from sloth.kube.applying.report_schema_violations import Checked
    from sloth.kube.wire import Object


class AsyncManifests:
    """Applies sets of objects: plans the changes, applies them in stages, prunes, and keeps a history."""

    def __init__(self, client: AsyncCore) -> None:
        self._client = client

    async def plan(
        self,
        *given: Given,
        set_name: str = "",
        namespace: str | None = None,
        prune: bool = False,
        prune_guarded: bool = False,
        force: bool = False,
        recreate: bool = False,
        take_over: Sequence[str] = (),
        at_once: bool = False,
        try_new: bool = False,
    ) -> Proposal:
        """What applying these objects would change, found by server-side dry runs.

        - given: objects (dicts), YAML text, a `Path` of a file, or `(name, bytes)`.
        - `set_name`: name of the set. `prune`: delete objects that are no longer in the set (namespaces and custom kinds only
          with `prune_guarded`).
        - `force`: take over fields that other managers own. `recreate`: delete and create again what cannot be changed.
        - `take_over`: take the fields of these managers over, and remove those that the manifests do not have.
        - `at_once`: the plan will be applied right away, so the dry runs are skipped if all its objects are new.
        - `try_new`: the server also validates the new objects whose namespace comes with this plan.

        The plan's `losses` say what it destroys.

        Raises UsageError, ApiError, KubernetesError, ManyErrors.

        >>> item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}}
        >>> plan = await client.manifests.plan(item, set_name="shop")
        >>> [(each.action, each.entry.kind, each.entry.name) for each in plan.changes]
        [('create', 'ConfigMap', 'new')]
        """
        if (prune or prune_guarded) and not set_name:
            raise UsageError("kube/no-set", "pruning needs the name of a set", hint='plan(…, set_name="NAME", prune=True)')
        space = namespace or self._client.namespace
        chosen = ApplySet(set_name, space, prune or prune_guarded, prune_guarded) if set_name else None
        plan = await make_plan(
            self._client,
            read_given_manifests(given),
            chosen,
            force=force,
            recreate=recreate,
            at_once=at_once,
            take_over=take_over,
            try_new=try_new,
        )
        return Proposal(plan, chosen, force)

    async def apply(
        self, plan: Proposal, *, seal: Seal | None = None, wait: float = 0, allow_data_loss: bool = False
    ) -> list[Entry]:
        """Apply a plan in stages. Returns the applied objects. `wait`: seconds to wait until all are ready.

        With a `seal`, which encrypts the values of Secrets, the last five applies of a set are kept for `rollback`. Nothing is
        pruned if an object failed. A recreation that destroys data needs `allow_data_loss`.

        Raises ApiError, KubernetesError, ManyErrors.

        >>> plan = await client.manifests.plan({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}})
        >>> [entry.name for entry in await client.manifests.apply(plan, wait=30)]
        ['new']
        """
        if not allow_data_loss:
            refuse_recreation_losses(plan.plan)
        client = self._client.part_of(plan.digest)
        if plan.chosen is None or seal is None:
            done = await carry_out(client, plan.plan, plan.chosen, force=plan.force)
        else:
            note = Note(datetime.now(UTC).isoformat(timespec="seconds"), digest=plan.digest, why=plan.why)
            done = await recorded(client, plan.plan, plan.chosen, seal, note, force=plan.force, public=plan.public)
        if wait:
            await wait_current(client, [(await client.resource(each.resource), each.namespace, each.name) for each in done], wait)
        return done

    async def validate(self, *given: Given, cache: SchemaCache | None = None) -> Checked:
        """Check objects against the server's schemas without sending them. `cache` keeps the schemas. Raises ApiError.

        >>> (await client.manifests.validate({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}})).findings
        ()
        """
        from sloth.kube._async.schemas import check_all

        return await check_all(self._client, read_given_manifests(given), cache)

    async def read_applied(self, entries: Sequence[Entry]) -> list[Object | None]:
        """Read the objects that `apply` returned. None stands for each that no longer exists. Raises ApiError.

        >>> plan = await client.manifests.plan({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}})
        >>> [item["kind"] for item in await client.manifests.read_applied(await client.manifests.apply(plan))]
        ['ConfigMap']
        """
        client = self._client
        return await read_live(client, [(await client.resource(each.resource), each.namespace, each.name) for each in entries])

    async def history(self, set_name: str, namespace: str | None = None) -> list[Kept]:
        """The stored applies of a set, newest first. Raises ApiError.

        >>> await client.manifests.history("shop")
        []
        """
        return await history(self._client, ApplySet(set_name, namespace or self._client.namespace))

    async def rollback(
        self, set_name: str, number: int = 0, namespace: str | None = None, *, seal: Seal, force: bool = False
    ) -> Proposal:
        """The plan that goes back to an earlier apply (0: the last complete one before the latest), for `apply`.

        Objects that came to the set since are deleted. Raises UsageError (no such apply), KubernetesError (sealed with another
        key), and what `plan` raises.

        >>> for text in ("one", "two"):
        ...     item = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "new"}, "data": {"text": text}}
        ...     done = await client.manifests.apply(await client.manifests.plan(item, set_name="shop"), seal=seal)
        >>> done = await client.manifests.apply(await client.manifests.rollback("shop", seal=seal), seal=seal)
        >>> (await client.get("configmaps", "new"))["data"]
        {'text': 'one'}
        """
        chosen = ApplySet(set_name, namespace or self._client.namespace)
        found = select_stored_apply(await history(self._client, chosen), chosen, number)
        plan = await self.plan(*objects(found, chosen, seal), set_name=set_name, namespace=namespace, prune=True, force=force)
        return Proposal(plan.plan, plan.chosen, force, f"rollback to {found.number}")
