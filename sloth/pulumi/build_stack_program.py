"""Combines the three parts of a cloud plugin into one Pulumi program, and collects the program's outputs."""

from __future__ import annotations

import asyncio
import copy
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from sloth.clouds.mark_owned_pulumi_properties import collect_ownership_marks
from sloth.contracts.cloud_plugin_base import Cloud
from sloth.model.cloud_drift import AddedEntry, Corrections, Marks
from sloth.model.cloud_plugin_types import CloudPlan
from sloth.pulumi.preserve_external_values import KeptByName, add_kept_to_properties, encode_receipt
from sloth.pulumi.stack import Program, to_camel_case

BATCH = 50  # servers declared at once: each keeps most of a megabyte busy until it is known
Ids = Mapping[tuple[str, str], str]  # (type token, logical name) -> id of a resource that exists and is taken over


@dataclass
class Answers:
    """The outputs of a program. All are known after an `up`, but a preview has only the outputs of existing resources."""

    shared: dict[str, str] = field(default_factory=dict)
    balancer: str = ""
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def store_shared_id(self, name: str, value: Any) -> None:
        """Store an id of a shared resource."""
        with self._lock:
            self.shared[name] = str(value)

    def store_balancer_address(self, value: Any) -> None:
        """Store the address of the API's load balancer."""
        self.balancer = str(value)


@dataclass(frozen=True, kw_only=True)
class Adjustments:
    """The changes to a plugin's declared resources that result from a comparison with the cloud, keyed by logical name."""

    ignored: Mapping[str, Collection[str]] = field(default_factory=dict)  # paths that stay as they are
    kept: KeptByName = field(default_factory=dict)  # what others have set
    entries: Mapping[str, Sequence[AddedEntry]] = field(default_factory=dict)
    corrections: Corrections = field(default_factory=dict)
    question: Callable[[], None] | None = None  # asked in the same run
    marks: dict[str, Marks] = field(default_factory=dict)  # the run fills them in


def build_stack_program(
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
    """Build the Pulumi program of one stack.

    `shared` holds the IDs of the resources that another stack has created. Without `shared`, this stack declares the network
    itself. `still` returns whether the resource with a given name must stay unchanged. `off` lists the servers to start.
    """

    async def run() -> None:
        _disable_stack_traces()
        if adopt:
            import_instead_of_create(adopt)
        if still is not None:
            _ignore_all_changes(still)
        if cloud.starts:
            _declare_servers_running(cloud, off)
        if adjustments:
            _apply_adjustments(adjustments)
        common = _SharedIds(shared) if shared is not None else _declare_network(cloud, plan, answers)
        servers: dict[str, Mapping[str, Any]] = {}
        for start in range(0, len(plan.servers), BATCH):
            batch = plan.servers[start : start + BATCH]
            servers |= {server.name: cloud.server(plan, server, common) for server in batch}
            await _wait_for_outputs()
        if plan.balance:
            members = {name: servers[name] for name in plan.balance}
            _capture_output(cloud.balancer(plan, common, members), answers.store_balancer_address)
        await _wait_for_outputs()

    return run


def build_program_from_function(
    declare: Callable[[], None], adopt: Ids | None = None, adjustments: Adjustments | None = None
) -> Program:
    """Build a Pulumi program from a function that declares resources."""

    async def run() -> None:
        _disable_stack_traces()
        if adopt:
            import_instead_of_create(adopt)
        if adjustments:
            _apply_adjustments(adjustments)
        declare()
        await _wait_for_outputs()

    return run


def _disable_stack_traces() -> None:
    """Keep Python call stacks out of the resources' state: they name files of this machine and add 2.3 kB each.

    The engine writes its whole state at every step, and the state may be shared. (pulumi, runtime/resource.py, _get_stack_trace;
    the engine's protocol, pulumi/resource.proto, RegisterResourceRequest.stackTrace: may be empty.)
    """
    from pulumi.runtime import resource
    from pulumi.runtime.proto import source_pb2

    resource._get_stack_trace = source_pb2.StackTrace


async def _wait_for_outputs() -> None:
    """Wait until the outputs of all declared resources are known, or until an output has failed.

    At the end of a program, the SDK repeatedly waits for the first of all outstanding outputs, which takes quadratic time
    (pulumi, runtime/stack.py, wait_for_rpcs). This function awaits each output only once.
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


class _SharedIds(dict[str, Any]):
    """The resource IDs from another stack. In a preview, a missing ID is an unknown output."""

    def __missing__(self, name: str) -> Any:
        import pulumi
        from pulumi.runtime import is_dry_run

        if not is_dry_run():
            raise KeyError(name)
        return pulumi.Output.from_input(pulumi.UNKNOWN)


def build_import_program(found: Ids) -> Program:
    """Build a program that imports resources by token and ID, so that they can be deleted."""

    def run() -> None:
        import pulumi

        import_instead_of_create(found)
        for token, name in found:
            pulumi.CustomResource(token, name, {})

    return run


def _declare_network(cloud: Cloud, plan: CloudPlan, answers: Answers) -> Mapping[str, Any]:
    shared = cloud.network(plan)
    for name, value in shared.items():
        _capture_output(value, partial(answers.store_shared_id, name))
    return shared


def _capture_output(value: Any, keep: Callable[[Any], None]) -> None:
    import pulumi

    pulumi.Output.from_input(value).apply(keep)


def _ignore_all_changes(still: Callable[[str], bool]) -> None:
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


def _apply_adjustments(adjustments: Adjustments) -> None:
    """Apply the adjustments to all resources that are declared from now on."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult:
        corrections = adjustments.corrections.get(args.name, {})
        kept = adjustments.kept.get(args.name, ())
        props = {**add_kept_to_properties(args.props, kept), **corrections}
        for entry in adjustments.entries.get(args.name, ()):
            props[entry.key] = [*(props.get(entry.key) or ()), entry.value]
        corrected = {to_camel_case(key) for key in corrections}
        ignored = [*(args.opts.ignore_changes or ()), *sorted(adjustments.ignored.get(args.name, ()))]
        if kept:
            ignored.append(encode_receipt(kept))
        opts = copy.copy(args.opts)  # resources may share their options
        opts.ignore_changes = [path for path in ignored if to_camel_case(path) not in corrected]
        return pulumi.ResourceTransformationResult(props=props, opts=opts)

    collect_ownership_marks(adjustments.marks)
    if adjustments.question:
        adjustments.question()
    register_stack_transformation(transform)


def _declare_servers_running(cloud: Cloud, off: Collection[str]) -> None:
    """Declare that the servers in `off` are running. Other servers are not affected."""
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        if args.type_ not in cloud.starts:
            return None
        field, on, _ = cloud.starts[args.type_]
        if args.name in off:
            return pulumi.ResourceTransformationResult(props={**args.props, field: on}, opts=args.opts)
        opts = pulumi.ResourceOptions.merge(args.opts, pulumi.ResourceOptions(ignore_changes=[to_camel_case(field)]))
        return pulumi.ResourceTransformationResult(props=args.props, opts=opts)

    register_stack_transformation(transform)


def import_instead_of_create(ids: Ids) -> None:
    """Make the program import these resources unchanged instead of creating them.

    The next Pulumi operation updates any properties that differ from the program.
    """
    import pulumi
    from pulumi.runtime import register_stack_transformation

    def transform(args: pulumi.ResourceTransformationArgs) -> pulumi.ResourceTransformationResult | None:
        ident = ids.get((args.type_, args.name))
        if ident is None:
            return None
        opts = pulumi.ResourceOptions.merge(args.opts, pulumi.ResourceOptions(import_=ident, ignore_changes=["*"]))
        return pulumi.ResourceTransformationResult(props=args.props, opts=opts)

    register_stack_transformation(transform)
