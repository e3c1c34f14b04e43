"""Combines the three parts of a cloud plugin into one Pulumi program, and collects the program's outputs."""

from __future__ import annotations

import asyncio
import copy
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from sloth.clouds.owning import collect_marks
from sloth.contracts.cloud import Cloud
from sloth.model.cloud import CloudPlan
from sloth.model.cloud_drift import AddedEntry, Corrections, Marks
from sloth.pulumi.keeping import KeptByName, declare_kept, write_receipt
from sloth.pulumi.stack import Program, camel

BATCH = 50  # servers declared at once: each keeps most of a megabyte busy until it is known
Ids = Mapping[tuple[str, str], str]  # (type token, logical name) -> id of a resource that exists and is taken over


@dataclass
class Answers:
    """The outputs of a program. All are known after an `up`, but a preview has only the outputs of existing resources."""

    shared: dict[str, str] = field(default_factory=dict)
    balancer: str = ""
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def keep_shared(self, name: str, value: Any) -> None:
        """Store an id of a shared resource."""
        with self._lock:
            self.shared[name] = str(value)

    def keep_balancer(self, value: Any) -> None:
        """Store the address of the API's load balancer."""
        self.balancer = str(value)


@dataclass(frozen=True, kw_only=True)
class Adjustments:
    """Changes to what the plugin declares that follow from a comparison with the cloud, by logical name."""

    ignored: Mapping[str, Collection[str]] = field(default_factory=dict)  # paths that stay as they are
    kept: KeptByName = field(default_factory=dict)  # what others have set
    entries: Mapping[str, Sequence[AddedEntry]] = field(default_factory=dict)
    corrections: Corrections = field(default_factory=dict)
    question: Callable[[], None] | None = None  # asked in the same run
    marks: dict[str, Marks] = field(default_factory=dict)  # the run fills them in


def program(
    cloud: Cloud,
    plan: CloudPlan,
    answers: Answers,
    *,
    shared: Mapping[str, str] | None = None,
    adopt: Ids | None = None,
    still: Callable[[str], bool] | None = None,
    off: Collection[str] = (),
    adjustments: Adjustments | None = None,
) -> Program:
    """Build the Pulumi program of one stack. `shared` holds the IDs that another stack has created.

    Without them, this stack declares the network.

    `still`: whether a resource with this name must stay unchanged. `off`: servers to start.
    """

    async def run() -> None:
        _no_call_stacks()
        if adopt:
            taking_over(adopt)
        if still is not None:
            _leave_alone(still)
        if cloud.starts:
            _start(cloud, off)
        if adjustments:
            _adjust(adjustments)
        common = _Ids(shared) if shared is not None else _network(cloud, plan, answers)
        servers: dict[str, Mapping[str, Any]] = {}
        for start in range(0, len(plan.servers), BATCH):
            batch = plan.servers[start : start + BATCH]
            servers |= {server.name: cloud.server(plan, server, common) for server in batch}
            await _settled()
        if plan.balance:
            members = {name: servers[name] for name in plan.balance}
            _capture(cloud.balancer(plan, common, members), answers.keep_balancer)
        await _settled()

    return run


def declaring(declare: Callable[[], None], adopt: Ids | None = None, adjustments: Adjustments | None = None) -> Program:
    """Build a Pulumi program from a function that declares resources."""

    async def run() -> None:
        _no_call_stacks()
        if adopt:
            taking_over(adopt)
        if adjustments:
            _adjust(adjustments)
        declare()
        await _settled()

    return run


def _no_call_stacks() -> None:
    """Keep Python call stacks out of the resources' state: they name files of this machine and add 2.3 kB each.

    The engine writes its whole state at every step, and the state may be shared. (pulumi, runtime/resource.py, _get_stack_trace;
    the engine's protocol, pulumi/resource.proto, RegisterResourceRequest.stackTrace: may be empty.)
    """
    from pulumi.runtime import resource
    from pulumi.runtime.proto import source_pb2

    resource._get_stack_trace = source_pb2.StackTrace


async def _settled() -> None:
    """Wait until the outputs of all declared resources are known, or until one has failed.

    The SDK itself waits at the end for the first of all outstanding outputs, again and again, which is N² work (pulumi,
    runtime/stack.py, wait_for_rpcs). Here each is awaited once.
    """
    from pulumi.runtime.settings import SETTINGS, _get_rpc_manager

    while _get_rpc_manager().unhandled_exception is None:
        with SETTINGS.lock:
            outstanding = list(SETTINGS.outputs)
        if not outstanding:
            return
        done, _ = await asyncio.wait(outstanding, timeout=1.0, return_when=asyncio.FIRST_EXCEPTION)
        if any(one.cancelled() or one.exception() for one in done):
            return  # the SDK finds it, too, and tells of it


class _Ids(dict[str, Any]):
    """The resource IDs from another stack. In a preview, a missing ID is an unknown output."""

    def __missing__(self, name: str) -> Any:
        import pulumi
        from pulumi.runtime import is_dry_run

        if not is_dry_run():
            raise KeyError(name)
        return pulumi.Output.from_input(pulumi.UNKNOWN)


def strays(found: Ids) -> Program:
    """Build a program that imports resources by token and ID, so that they can be deleted."""

    def run() -> None:
        import pulumi

        taking_over(found)
        for token, name in found:
            pulumi.CustomResource(token, name, {})

    return run


def _network(cloud: Cloud, plan: CloudPlan, answers: Answers) -> Mapping[str, Any]:
    shared = cloud.network(plan)
    for name, value in shared.items():
        _capture(value, partial(answers.keep_shared, name))
    return shared


def _capture(value: Any, keep: Callable[[Any], None]) -> None:
    import pulumi

    pulumi.Output.from_input(value).apply(keep)


def _leave_alone(still: Callable[[str], bool]) -> None:
    """Ignore all changes to the resources for whose names `still` returns True, so that they stay as in the state."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if not still(args.name):
            return None
        # Some plugins know no wildcard (pulumi-terraform-bridge, issue 3177).
        names = [name for name, value in args.props.items() if value is not None]
        opts = pulumi.ResourceOptions.merge(args.opts, pulumi.ResourceOptions(ignore_changes=["*", *names]))
        return pulumi.ResourceTransformationResult(props=args.props, opts=opts)

    register_stack_transformation(transform)


def _adjust(adjustments: Adjustments) -> None:
    """Apply the adjustments to all resources that are declared from now on."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult:
        corrections = adjustments.corrections.get(args.name, {})
        kept = adjustments.kept.get(args.name, ())
        props = {**declare_kept(args.props, kept), **corrections}
        for entry in adjustments.entries.get(args.name, ()):
            props[entry.key] = [*(props.get(entry.key) or ()), entry.value]
        corrected = {camel(key) for key in corrections}
        ignored = [*(args.opts.ignore_changes or ()), *sorted(adjustments.ignored.get(args.name, ()))]
        if kept:
            ignored.append(write_receipt(kept))
        opts = copy.copy(args.opts)  # resources may share their options
        opts.ignore_changes = [path for path in ignored if camel(path) not in corrected]
        return pulumi.ResourceTransformationResult(props=props, opts=opts)

    collect_marks(adjustments.marks)
    if adjustments.question:
        adjustments.question()
    register_stack_transformation(transform)


def _start(cloud: Cloud, off: Collection[str]) -> None:
    """Declare that the servers in `off` are running. Other servers are not affected."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if args.type_ not in cloud.starts:
            return None
        field, on, _ = cloud.starts[args.type_]
        if args.name in off:
            return pulumi.ResourceTransformationResult(props={**args.props, field: on}, opts=args.opts)
        opts = pulumi.ResourceOptions.merge(args.opts, pulumi.ResourceOptions(ignore_changes=[camel(field)]))
        return pulumi.ResourceTransformationResult(props=args.props, opts=opts)

    register_stack_transformation(transform)


def taking_over(ids: Ids) -> None:
    """Import these resources unchanged instead of creating them. The next operation changes what differs."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        ident = ids.get((args.type_, args.name))
        if ident is None:
            return None
        opts = pulumi.ResourceOptions.merge(args.opts, pulumi.ResourceOptions(import_=ident, ignore_changes=["*"]))
        return pulumi.ResourceTransformationResult(props=args.props, opts=opts)

    register_stack_transformation(transform)
