"""A Pulumi provider that hands every call to a Terraform provider, in place of Pulumi's bridge."""

from __future__ import annotations

import functools
import json
import re
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import grpc
from google.protobuf.empty_pb2 import Empty
from google.rpc import status_pb2
from pulumi.runtime.proto import plugin_pb2, provider_pb2_grpc
from pulumi.runtime.proto import provider_pb2 as pb

from tests.clouds import sdk
from tests.clouds.fakes.servicer import version
from tests.clouds.fakes.wire import SECRET, SIGNATURE, plain, struct
from tests.providers import values
from tests.providers.stand_in import StandIn
from tests.providers.terraform.provider import Plan, Provider, ProviderError, State
from tests.providers.terraform.schema import is_same, normalize

_STATE = "__terraform"  # a secret output with the provider's own state, because translation loses what the SDK lacks


@dataclass(frozen=True)
class Difference:
    """A change that the provider has planned."""

    name: str
    attribute: str
    replaces: bool
    old: object
    new: object


@dataclass(frozen=True)
class Resource:
    token: str
    inputs: dict
    state: State


def _reporting_errors(method):
    """Give a method its request's token, and the engine the provider's errors."""

    @functools.wraps(method)
    def call(self, request, context):
        token = getattr(request, "tok", "") or request.urn.split("::")[2]
        try:
            return method(self, request, token)
        except ProviderError as error:
            if error.partial and error.partial.get("id") and method.__name__ != "Delete":
                context.set_trailing_metadata([("grpc-status-details-bin", self._describe_partial(token, error))])
            context.abort(grpc.StatusCode.UNKNOWN, str(error))

    return call


class Adapter(provider_pb2_grpc.ResourceProviderServicer):
    def __init__(self, provider: Provider, api: StandIn) -> None:
        self.provider = provider
        self.differences: list[Difference] = []
        self.changes: list[tuple[str, str]] = []  # what was applied: create, update or delete, and the logical name
        self.resources: dict[str, Resource] = {}  # by URN, as last created or updated
        self.unknown_inputs: set[str] = set()  # that this release of the provider lacks
        self.config: dict = {}  # what the engine last sent; the provider runs with the stand-in's settings
        self._api = api
        self._kinds = dict(api.renamed)
        provider.configure(values.to_config(provider.settings, api.settings, "provider", self.unknown_inputs))
        self._server = grpc.server(ThreadPoolExecutor(64))
        provider_pb2_grpc.add_ResourceProviderServicer_to_server(self, self._server)
        self.address = f"{api.cloud}:{self._server.add_insecure_port('127.0.0.1:0')}"  # for PULUMI_DEBUG_PROVIDERS
        self._server.start()

    def close(self) -> None:
        self._server.stop(None).wait()

    def kind(self, token: str) -> str:
        """Find Terraform's name: `aws:ec2/vpc:Vpc` is `aws_vpc`, `aws:eks/getCluster:getCluster` is `aws_eks_cluster`."""
        if token not in self._kinds:
            module, is_function, name = re.fullmatch(r"\w+:(\w+)/\w+:(get)?(\w+)", token).groups()
            kinds = self.provider.sources if is_function else self.provider.resources
            by_word = {re.sub(r"^[a-z]+_|_v\d$|_", "", kind): kind for kind in sorted(kinds)}
            word = re.sub(r"v\d$", "", name.lower())
            kind = by_word.get(module + word) or by_word.get(word)
            if kind is None:
                raise ProviderError(f"the provider has no match for {token}: add it to the stand-in's `renamed`")
            self._kinds[token] = kind
        return self._kinds[token]

    def plan(self, token: str, prior: State, inputs: dict, ignored=()) -> Plan:
        kind = self.kind(token)
        config = self._to_config(kind, inputs)
        plan = self.provider.plan(kind, prior, config)
        if not plan.changed:
            return plan
        # The engine has put the old inputs back. The bridge also drops what then still differs from the state.
        schema = self.provider.schema(kind)
        for path in map(values.split_path, ignored):
            if values.terraform_name(schema, path[0]) in plan.changed:
                config = values.keep_prior(schema, config, prior.values, path)
        if config == plan.config:
            return plan
        return self.provider.plan(kind, prior, config)

    # The engine's calls

    def _decline(self, request, context):
        """Leave the call to the engine's default. The base class would log a traceback each time."""
        context.abort(grpc.StatusCode.UNIMPLEMENTED, "")

    Handshake = CheckConfig = DiffConfig = _decline

    def Attach(self, request, context):
        return Empty()

    def Cancel(self, request, context):
        return Empty()

    def GetPluginInfo(self, request, context):
        return plugin_pb2.PluginInfo(version=version(self._api.cloud))

    def Configure(self, request, context):
        self.config = plain(request.args)
        return pb.ConfigureResponse(supportsPreview=True)  # like the bridge it accepts no secrets: the engine marks them again

    @_reporting_errors
    def Check(self, request, token):
        inputs = plain(request.news)
        if token in self._api.auto_named and "name" not in inputs:
            inputs["name"] = plain(request.olds).get("name") or f"{request.name}-{request.randomSeed.hex()[:7]}"
        kind = self.kind(token)
        try:
            self.provider.validate(kind, self._to_config(kind, inputs))
        except ProviderError as error:
            # Failures stop a program, but not an import (pulumi/pulumi, pkg/resource/deploy/step.go).
            return pb.CheckResponse(inputs=struct(inputs), failures=[pb.CheckFailure(reason=str(error))])
        return pb.CheckResponse(inputs=struct(inputs))

    @_reporting_errors
    def Diff(self, request, token):
        plan = self.plan(token, self._to_state(token, request.olds), plain(request.news), request.ignoreChanges)
        for name in plan.replacing or plan.changed:
            self.differences.append(
                Difference(request.name, name, bool(plan.replacing), plan.prior.values[name], plan.planned.values[name])
            )
        keys = self._property_names(token)
        return pb.DiffResponse(
            changes=pb.DiffResponse.DIFF_SOME if plan.changed else pb.DiffResponse.DIFF_NONE,
            diffs=[keys.get(name, name) for name in plan.changed],
            replaces=[keys.get(name, name) for name in plan.replacing],
        )

    @_reporting_errors
    def Create(self, request, token):
        inputs = plain(request.properties)
        plan = self.plan(token, State(), inputs)
        if request.preview:
            return pb.CreateResponse(properties=self._to_outputs(token, plan.planned))
        state = self.provider.apply(plan)
        self.changes.append(("create", request.name))
        self.resources[request.urn] = Resource(token, inputs, state)
        return pb.CreateResponse(id=str(state.values["id"]), properties=self._to_outputs(token, state))

    @_reporting_errors
    def Update(self, request, token):
        inputs = plain(request.news)
        plan = self.plan(token, self._to_state(token, request.olds), inputs, request.ignoreChanges)
        if request.preview:
            return pb.UpdateResponse(properties=self._to_outputs(token, plan.planned))
        state = self.provider.apply(plan)
        self.changes.append(("update", request.name))
        self.resources[request.urn] = Resource(token, inputs, state)
        return pb.UpdateResponse(properties=self._to_outputs(token, state))

    @_reporting_errors
    def Read(self, request, token):
        kind = self.kind(token)
        prior = self._to_state(token, request.properties)
        state = self.provider.read(kind, prior) if prior.values else self.provider.import_state(kind, request.id)
        if not state.values:
            return pb.ReadResponse()
        if prior.values:
            inputs = self._refresh_inputs(token, plain(request.inputs), prior, state)
        else:
            inputs = self._import_inputs(token, state)
        return pb.ReadResponse(id=str(state.values["id"]), properties=self._to_outputs(token, state), inputs=struct(inputs))

    @_reporting_errors
    def Delete(self, request, token):
        prior = self._to_state(token, request.properties)
        self.provider.delete(self.kind(token), prior)
        self.changes.append(("delete", request.name))
        self.resources.pop(request.urn, None)
        return Empty()

    @_reporting_errors
    def Invoke(self, request, token):
        kind = self.kind(token)
        schema = self.provider.schema(kind, source=True)
        state = self.provider.read_source(kind, values.to_config(schema, plain(request.args), kind, self.unknown_inputs))
        result = values.to_properties(schema, sdk.function(token).outputs, state) if state else {}
        return pb.InvokeResponse(**{"return": struct(self._api.complete_result(token, result))})

    # Translation

    def _to_config(self, kind: str, inputs: dict) -> dict:
        return values.to_config(self.provider.schema(kind), inputs, kind, self.unknown_inputs)

    def _property_names(self, token: str) -> dict[str, str]:
        schema = self.provider.schema(self.kind(token))
        return {name: key for key in sdk.resource(token).outputs if (name := values.terraform_name(schema, key))}

    def _to_outputs(self, token: str, state: State):
        schema = self.provider.schema(self.kind(token))
        outputs = values.to_properties(schema, sdk.resource(token).outputs, state.values)
        for name, key in self._property_names(token).items():
            if schema.fields[name].sensitive and outputs[key]:
                outputs[key] = _secret(outputs[key])
        outputs[_STATE] = _secret(json.dumps([normalize(schema, state.values), state.private.hex()]))
        return struct(outputs)

    def _to_state(self, token: str, message) -> State:
        """Restore the provider's state, with the outputs that sloth has edited in the engine's."""
        outputs = plain(message)
        if _STATE not in outputs:
            return State()
        state, private = json.loads(outputs[_STATE])
        original = plain(self._to_outputs(token, State(state)))
        fields = self.provider.schema(self.kind(token)).fields
        for name, key in self._property_names(token).items():
            if outputs.get(key) != original.get(key):
                state[name] = values.to_config(fields[name], outputs.get(key), name, self.unknown_inputs)
        return State(state, bytes.fromhex(private))

    def _to_inputs(self, token: str, state: State) -> dict:
        resource = sdk.resource(token)
        hints = {key: hint for key, hint in resource.outputs.items() if key in resource.inputs}
        return values.to_properties(self.provider.schema(self.kind(token)), hints, state.values, inputs_only=True)

    def _refresh_inputs(self, token: str, inputs: dict, prior: State, state: State) -> dict:
        """Give declared inputs the value that they now have at the cloud."""
        schema = self.provider.schema(self.kind(token))
        current = self._to_inputs(token, state)
        for name, key in self._property_names(token).items():
            if key in inputs and not is_same(schema.fields[name], prior.values[name], state.values[name]):
                inputs[key] = current.get(key)
        return inputs

    def _import_inputs(self, token: str, state: State) -> dict:
        """Derive inputs from a state. Like the bridge, drop those that conflict with others."""
        kind = self.kind(token)
        inputs = self._to_inputs(token, state)
        fields = self.provider.schema(kind).fields
        keys = self._property_names(token)
        while True:
            try:
                self.provider.validate(kind, self._to_config(kind, inputs), warn=False)
                return inputs
            except ProviderError as error:
                named = {path[0] for path in error.paths if path}
            optional = [name for name in named if keys.get(name) in inputs and not fields[name].required]
            if not optional:
                return inputs
            # The provider fills a computed attribute in again, so nothing is lost with it.
            dropped = max(optional, key=lambda name: (fields[name].computed, name))
            del inputs[keys[dropped]]

    def _describe_partial(self, token: str, error: ProviderError) -> bytes:
        outputs = self._to_outputs(token, State(error.partial))
        failure = pb.ErrorResourceInitFailed(id=str(error.partial["id"]), properties=outputs, reasons=[str(error)])
        status = status_pb2.Status(code=grpc.StatusCode.UNKNOWN.value[0], message=str(error))
        status.details.add().Pack(failure)
        return status.SerializeToString()


def _secret(value) -> dict:
    return {SIGNATURE: SECRET, "value": value}
