"""One trace from the real Envoy through two services and an event on the real NATS, in the project that `new` writes."""

import json
import subprocess
import sys
from contextlib import ExitStack

from aiohttp import web
from aiohttp.test_utils import RawTestServer
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest
from opentelemetry.proto.trace.v1.trace_pb2 import Span

from sloth.operations.micro.load_project import describe_project, load_project
from sloth.operations.micro.scaffold.new_project import create_project
from tests.micro.envoy import Gateway, until
from tests.micro.peers import nats
from tests.micro.server import ROOT, clean_environment, served


async def start_receiver(bodies):
    """OTLP over HTTP."""

    async def keep(request):
        bodies.append(await request.read())
        return web.Response(content_type="application/x-protobuf")

    server = RawTestServer(keep)
    await server.start_server()
    return server


def read_spans(bodies):
    """By id: the name of its service, and the span."""
    return {
        span.span_id: (next(it.value.string_value for it in batch.resource.attributes if it.key == "service.name"), span)
        for body in list(bodies)
        for batch in ExportTraceServiceRequest.FromString(body).resource_spans
        for scope in batch.scope_spans
        for span in scope.spans
    }


def find_chain(bodies, name):
    """The spans from the root down to the one with this name, once all have arrived."""
    spans = read_spans(bodies)
    chain = [each for each in spans.values() if each[1].name == name]
    while chain and (parent := chain[0][1].parent_span_id):
        chain = [spans[parent], *chain] if parent in spans else []
    return chain


def test_one_trace_leads_from_the_gateway_through_two_services_and_an_event(tmp_path):
    create_project(tmp_path / "shop", "default")
    routes = [route for service in describe_project(load_project(tmp_path / "shop")) for route in service.routes]
    with ExitStack() as stack:
        gateway, broker, bodies = stack.enter_context(Gateway()), stack.enter_context(nats(tmp_path)), []
        receiver = gateway.wait(start_receiver(bodies))
        stack.callback(lambda: gateway.wait(receiver.close()))
        endpoint = f"http://127.0.0.1:{receiver.port}"
        shared = {"PYTHONPATH": str(tmp_path / "shop"), "SLOTH_BROKER": f"nats://127.0.0.1:{broker.port}"}
        shared |= {"OTEL_EXPORTER_OTLP_ENDPOINT": endpoint, "OTEL_BSP_SCHEDULE_DELAY": "50"}
        users = stack.enter_context(served("shop.users:Users", tmp_path, **shared))
        orders = stack.enter_context(served("shop.orders:Orders", tmp_path, **shared, SLOTH_REGISTRY=f"static:users={users.url}"))
        gateway.serve(routes, {"users": [users], "orders": [orders]}, otlp_endpoint=endpoint)
        answer = gateway("POST /orders", {"content-type": "application/json"}, json.dumps({"user": 1, "item": "hammock"}))
        assert answer.status == 201
        call, event = (until(lambda name=name: find_chain(bodies, name)) for name in ("GET /names/{id}", "handle OrderPlaced"))

    def outline(chain):
        return [(service, Span.SpanKind.Name(span.kind).removeprefix("SPAN_KIND_").lower()) for service, span in chain]

    head = [("gateway", "server"), ("orders", "server")]
    assert outline(call) == [*head, ("orders", "client"), ("users", "server")]
    assert outline(event) == [*head, ("orders", "producer"), ("users", "consumer")]
    [trace] = {span.trace_id.hex() for _, span in call + event}
    assert [record["trace_id"] for record in users.records if "thank you" in record["message"]] == [trace]


def test_without_an_endpoint_opentelemetry_is_not_imported():
    program = "import sys, sloth.micro.serve, sloth.micro.tracing as t\nt.start_tracing('a')\nwith t.span('a'): t.inject({})\n"
    program += "assert not t.find_ids() and 'opentelemetry' not in sys.modules"
    subprocess.run([sys.executable, "-c", program], cwd=ROOT, env=clean_environment(), check=True, timeout=120)
