"""Runs a program under Pulumi's mocks, without the Pulumi CLI or a cloud, and returns the resources that it declares."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pulumi
from pulumi.runtime.stack import run_pulumi_func

from sloth.contracts.crossplane_export_protocol import Declared, Output

_MARK = "\0output of "
_OUTPUTS = ("name", "arn", "email", "member", "principalArn")  # outputs, besides the id, that programs pass to other resources
Answer = Callable[[str], Mapping[str, Any]]  # token of a function -> its result


class _Mocks(pulumi.runtime.Mocks):
    def __init__(self, answer: Answer) -> None:
        self._answer = answer
        self.inputs: dict[str, Any] = {}
        self.failure: Exception | None = None

    def new_resource(self, args: pulumi.runtime.MockResourceArgs) -> tuple[str, dict[str, Any]]:
        self.inputs[args.name] = args.inputs
        return _MARK + args.name, {**args.inputs, **dict.fromkeys(_OUTPUTS, _MARK + args.name)}

    def call(self, args: pulumi.runtime.MockCallArgs) -> tuple[dict[str, Any], list[tuple[str, str]]]:
        try:
            return dict(self._answer(args.token)), []
        except Exception as error:
            self.failure = self.failure or error  # the SDK would wrap it, and leave tasks behind
            return {}, []


def list_declared_resources(program: Callable[[], None], answer: Answer) -> list[Declared]:
    """Return the resources that `program` declares, in order. Exceptions from `program` and `answer` are re-raised."""
    mocks = _Mocks(answer)
    seen: list[tuple[str, str, tuple[str, ...]]] = []
    loops: list[asyncio.AbstractEventLoop] = []

    def own_loop() -> None:  # the SDK leaves a loop open in each thread that it uses
        loops.append(asyncio.new_event_loop())
        asyncio.set_event_loop(loops[-1])

    def note(args: pulumi.ResourceTransformationArgs) -> None:
        seen.append((args.type_, args.name, tuple(args.opts.ignore_changes or ())))

    def watched() -> None:
        pulumi.runtime.register_stack_transformation(note)
        program()

    def run() -> None:
        with ThreadPoolExecutor(1, initializer=own_loop) as calls:
            loops[0].set_default_executor(calls)
            pulumi.runtime.set_mocks(mocks, project="export", stack="export", preview=False)
            loops[0].run_until_complete(run_pulumi_func(watched))

    try:
        with ThreadPoolExecutor(1, initializer=own_loop) as thread:  # the SDK's settings belong to a thread
            thread.submit(run).result()
    except Exception as error:
        raise mocks.failure or error from None
    finally:
        for loop in loops:
            loop.close()
    if mocks.failure:
        raise mocks.failure
    return [
        Declared(token=token, name=name, properties=_to_plain_value(mocks.inputs[name]), pinned=paths)
        for token, name, paths in seen
    ]


def _to_plain_value(value: Any) -> Any:
    """Convert a mocked input to plain values. Whole floats become integers, because Pulumi's protocol has no integers."""
    if isinstance(value, Mapping):
        return {key: _to_plain_value(each) for key, each in sorted(value.items())}
    if isinstance(value, list):
        return [_to_plain_value(each) for each in value]
    if isinstance(value, str) and value.startswith(_MARK):
        return Output(value.removeprefix(_MARK))
    return int(value) if isinstance(value, float) and value.is_integer() else value
