"""`sloth micro generate client`: the module passes mypy, and calls a real FastAPI app."""

import ast
import datetime
import importlib.util
import json
import os
import subprocess
import sys
from uuid import UUID

import pytest
import yaml
from msgspec.structs import astuple
from typer.testing import CliRunner

from sloth.cli.main import app
from sloth.micro.client.transport_protocol import Response
from sloth.micro.openapi import create_openapi
from tests.micro import guest_api
from tests.micro.call_contract import collect, fault_of
from tests.micro.callees import Notes
from tests.micro.peers import serve
from tests.micro.server import ROOT
from tests.micro.waiting import in_loop

TEXTS = [
    '"""\nraise SystemExit\n"""',
    "'); raise SystemExit; ('",
    "a\\",
    "class",
    "self",
    "str",
    "9",
    "名",
    "é\u2028",
    "{0}",
    "\0",
]


@pytest.fixture
def generate(tmp_path, monkeypatch):
    """The command's JSON. A dict is written to a file and named with --from."""
    monkeypatch.chdir(tmp_path)

    def run(name, *words):
        if words and isinstance(words[0], dict):
            (tmp_path / "api.json").write_text(json.dumps(words[0]))
            words = ("--from", "api.json", *words[1:])
        return json.loads(CliRunner().invoke(app, ["micro", "generate", "client", name, *words, "-o", "json"]).stdout)

    return run


@pytest.fixture
def load(tmp_path, monkeypatch):
    def load_file(name):
        spec = importlib.util.spec_from_file_location(name, tmp_path / f"{name}.py")
        monkeypatch.setitem(sys.modules, name, module := importlib.util.module_from_spec(spec))
        spec.loader.exec_module(module)
        return module

    return load_file


def describe(schema, **operation):
    answer = {"200": {"content": {"application/json": {"schema": schema}}}}
    return {"openapi": "3.0.3", "paths": {"/it": {"get": {"operationId": "it", "responses": answer, **operation}}}}


def describe_with_odd_texts():
    fields = {text: {"type": "string", "default": text} for text in TEXTS} | {"choice": {"enum": TEXTS}}
    paths = {}
    for number, text in enumerate(TEXTS):
        schema = {"type": "object", "description": text, "properties": fields}
        parameters = [
            {"in": place, "name": each, "schema": {"type": "string"}} for each in TEXTS for place in ("query", "header")
        ]
        item = describe(schema, operationId=text, summary=text, parameters=parameters)["paths"]["/it"]
        paths |= {f"/{number}/{{a-b}}": item, f"/{text}": item}
    return {"openapi": "3.1.0", "info": {"title": TEXTS[0]}, "paths": paths}


class Answer:
    def __init__(self, value):
        self.value = value

    async def send(self, endpoint, method, request):
        return Response(200, {}, json.dumps(self.value).encode())


@in_loop
async def test_client_calls_a_real_fastapi_app(generate, load, tmp_path):
    with serve(tmp_path, "tests.micro.guest_api:app") as server:
        data = generate("billing", "--from", f"{server.url}/openapi.json")["data"]
        assert data["methods"] == ["create", "find", "delete", "client2", "report"]
        assert [each.partition(":")[0] for each in data["skipped"]] == ["GET /invoices/{invoiceId}"]
        module = load("billing_client")
        billing = module.Billing.client(server.url)
        part = module.InvoiceInput(id=UUID(int=1), date=datetime.date(2030, 1, 2), from_="ann", state="paid", total_cents=5)
        created = await billing.create(module.InvoiceInput(id=part.id, date=part.date, from_="bob", parts=[part]))
        assert (created.from_, created.state) == ("bob", "open")
        assert [astuple(each) for each in created.parts] == [astuple(part)]
        assert await billing.find("a b?") == ["a b?", 20, None]
        assert await billing.find("a", page_size=5, state=["open", "paid"], x_tenant="t") == ["a", 5, "t", "open", "paid"]
        assert await billing.client2({"kind": "cash"}) == {"kind": "cash"}
        assert await billing.delete(1) is None
        assert str(await fault_of(billing.delete(2))) == "404 not-found: no such invoice"
        assert not module.Billing.forward_token
        assert generate("other", "--from", f"{server.url}/docs")["errors"][0]["code"] == "micro/bad-openapi"
        assert "404" in generate("other", "--from", f"{server.url}/nothing")["errors"][0]["detail"]


@in_loop
async def test_client_of_a_projects_service_has_its_streams(generate, load, tmp_path, monkeypatch):
    monkeypatch.setenv("PYTHONPATH", str(ROOT))
    (tmp_path / "pyproject.toml").write_text('[tool.sloth.micro]\nservices = ["tests.micro.callees:Notes"]')
    assert "it has notes" in generate("note")["errors"][0]["detail"]
    assert generate("notes")["data"]["skipped"] == []
    module = load("notes_client")
    assert (await fault_of(module.Notes.client().echo("a"))).status == 501
    with serve(tmp_path, "tests.micro.callees:Notes") as server:
        notes = module.Notes.client(server.url)
        assert await collect(notes.count(1)) == [await notes.add(module.Note(id=0, text="é"))]


def test_modules_pass_mypy_and_a_wrong_call_does_not(generate, tmp_path):
    documents = {"billing": guest_api.app.openapi(), "notes": create_openapi(Notes), "odd": describe_with_odd_texts()}
    files = [generate(name, document)["data"]["file"] for name, document in documents.items()]
    (tmp_path / "use.py").write_text('from billing_client import Billing\n\ncall = Billing.client().delete("x")\n')
    command = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", *files, "use.py"]
    done = subprocess.run(command, env=os.environ | {"MYPYPATH": str(ROOT)}, capture_output=True, text=True, check=False)
    errors = [line for line in done.stdout.splitlines() if "error:" in line]
    assert len(errors) == 1 and errors[0].startswith("use.py:3") and "arg-type" in errors[0], done.stdout + done.stderr


@in_loop
async def test_text_of_the_document_never_becomes_code(generate, load, tmp_path):
    methods = generate("odd", describe_with_odd_texts())["data"]["methods"]
    tree = ast.parse((tmp_path / "odd_client.py").read_text())
    assert "SystemExit" not in {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}
    client = load("odd_client").Odd.client(transport=Answer({"class": "x", "choice": TEXTS[0]}))
    answer = await getattr(client, methods[0])("a")
    assert (answer.class_, answer.self_, answer.choice) == ("x", "self", TEXTS[0])


@pytest.mark.parametrize(
    ("schema", "value", "expected"),
    [
        ({"type": "integer", "nullable": True}, None, "None"),
        ({"type": ["string", "number"]}, 1.5, "1.5"),
        ({"oneOf": [{"type": "string", "format": "uuid"}, {"enum": ["all"]}]}, "all", "'all'"),
        ({"enum": [1, "a", True, None]}, True, "True"),
        ({"allOf": [{"$ref": "#/x/Base"}, {"properties": {"b": {}}, "required": ["a"]}]}, {"a": 1, "b": 2}, "ItAnswer(a=1, b=2)"),
        ({"$ref": "#/x/Tree"}, [[[]]], "[[[]]]"),
    ],
)
@in_loop
async def test_schemas(generate, load, schema, value, expected):
    shared = {"Base": {"properties": {"a": {"type": "integer"}}}, "Tree": {"type": "array", "items": {"$ref": "#/x/Tree"}}}
    generate("api", describe(schema) | {"x": shared})
    assert repr(await load("api_client").Api.client(transport=Answer(value)).it()) == expected


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("dump", [json.dumps, yaml.safe_dump])
def test_files_as_people_save_them(generate, tmp_path, encoding, dump):
    document = describe({}, responses={200: {"description": "a status without quotes"}})
    (tmp_path / "api").write_bytes(dump(document, indent=2).replace("\n", "\r\n").encode(encoding))
    assert generate("api", "--from", "api")["data"]["methods"] == ["it"]


@pytest.mark.parametrize(
    ("document", "cause"),
    [
        ({"swagger": "2.0"}, "Swagger 2"),
        ({"openapi": "3.1.0", "paths": []}, "wrong type"),
        (describe({"$ref": "other.json#/A"}), "another document"),
        (describe({"$ref": "#/nothing"}), "not found"),
        (describe({"$ref": "#/a"}) | {"a": {"$ref": "#/a"}}, "circle"),
        (describe({}, parameters=[{"in": "cookie", "name": "id", "required": True}]), "cookie parameter id"),
    ],
)
def test_wrong_document_names_the_cause(generate, tmp_path, document, cause):
    (error,) = generate("api", document)["errors"]
    assert error["code"] == "micro/bad-openapi" and cause in error["detail"]
    assert not list(tmp_path.glob("*.py"))


def test_never_overwrites(generate, tmp_path):
    (tmp_path / "api_client.py").write_text("mine")
    assert generate("api", describe({}))["errors"][0]["code"] == "micro/already-exists"
    assert generate("api", describe({}), "--out", "clients/api.py")["data"]["file"] == "clients/api.py"
    assert (tmp_path / "api_client.py").read_text() == "mine"
