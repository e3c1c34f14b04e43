"""Forms, uploads, raw bodies and downloads. httpx2 writes the requests."""

import asyncio
import importlib
import random
from typing import Annotated

import fastapi
import httpx2
import pytest
import schemathesis
from msgspec import Meta, Struct

from sloth.micro import Body, File, Form, Service, current, get, post
from sloth.micro.app import App
from sloth.micro.client.in_process_transport import MemoryTransport
from sloth.micro.openapi import create_openapi
from sloth.operations.micro.openapi_client.render_client_source import render_client_module
from tests.micro.asgi import ask, call, scope_of


class Profile(Struct):
    name: Annotated[str, Meta(min_length=2)]
    age: int | None = None
    public: bool = False
    tags: list[str] = []


class Photos(Service):
    max_body_bytes = 100

    @post("/profile")
    async def save(self, profile: Annotated[Profile, Form()]) -> Profile:
        return profile

    @post("/photos")
    async def upload(
        self, title: Annotated[str, Form()], photos: Annotated[list[File], Form("photo", max_bytes=200_000)]
    ) -> list[str]:
        return [title, *(f"{photo.name} {photo.media_type} {photo.content.hex()}" for photo in photos)]

    @post("/echo")
    async def echo(self, body: Annotated[File, Body(max_bytes=500)]) -> File:
        return body


def submit(path, **parts):
    request = httpx2.Request("POST", "http://localhost", **parts)
    return call(Photos(), "POST", path, request.read(), content_type=request.headers.get("content-type", ""))


def test_a_form_is_read_as_a_browser_means_it():
    saved = submit("/profile", data={"name": "Zoë &", "age": "", "public": "on", "tags": ["a", ""], "button": "Save"})
    assert saved.json == {"name": "Zoë &", "age": None, "public": True, "tags": ["a", ""]}
    assert [error["field"] for error in submit("/profile", data={"name": "a", "age": "x"}).json["errors"]] == ["name", "age"]


@pytest.mark.parametrize(("given", "name"), [("é.png", "é.png"), ("../../a", "a"), ("C:\\b\\a", "a"), ("C:a", "a"), ("a/..", "")])
def test_an_upload_keeps_its_bytes_and_loses_its_folder(given, name):
    answer = submit("/photos", data={"title": "é"}, files=[("photo", (given, b"\xff\r\n", "image/png"))] * 2)
    assert answer.json == ["é", *[f"{name} image/png ff0d0a"] * 2]


@pytest.mark.parametrize(
    ("path", "parts", "expected"),
    [
        ("/profile", {"json": {"name": "ann"}}, (415, "content-type")),
        ("/profile", {"data": {"name": "a" * 100}}, (413, "form")),
        ("/profile", {"data": {"name": ["ann", "bob"]}}, (422, "name")),
        ("/profile", {}, (422, "name")),
        ("/photos", {"files": {"photo": b"x" * 200_000}}, (413, "form")),
        ("/photos", {"files": [("photo", b"x")] * 1001}, (400, "form")),
        ("/photos", {"files": {"title": b"x"}}, (422, "title")),
        ("/photos", {"data": {"title": "a", "photo": "a.png"}}, (422, "photo")),
        ("/photos", {"content": b"x", "headers": {"content-type": "multipart/form-data"}}, (400, "form")),
        ("/photos", {"files": {"photo": ("a", b"YQ==", "a/b", {"Content-Transfer-Encoding": "base64"})}}, (415, "form")),
        ("/echo", {"content": b"x" * 501}, (413, "body")),
        ("/echo", {"files": {"body": b"x"}}, (415, "content-type")),
    ],
)
def test_what_does_not_fit_is_refused(path, parts, expected):
    assert submit(path, **parts).fault == expected


def test_a_cut_form_is_refused_and_no_damage_gives_a_500():
    kind, chance, app = "multipart/form-data; boundary=edge", random.Random(1), App(Photos())
    body = httpx2.Request("POST", "/", data={"title": "a"}, files={"photo": b"abc"}, headers={"content-type": kind}).read()

    async def check():
        for at in range(1, len(body) - 2):
            assert (await ask(app, "POST", "/photos", body[:at], content_type=kind)).status == 400
            damaged = body[:at] + chance.randbytes(2) + body[at + 1 :]
            assert (await ask(app, "POST", "/photos", damaged, content_type=kind)).status < 500

    asyncio.run(check())


@pytest.mark.parametrize(("trusted", "policies"), [(False, {b"sandbox", b"img-src *"}), (True, {b"img-src *"})])
def test_only_a_trusted_file_leaves_the_sandbox(trusted, policies):
    class Pages(Service):
        @get("/page")
        async def page(self) -> File:
            current().set_header("content-security-policy", "img-src *")
            return File(b"<script></script>", "text/html", trusted=trusted)

    sent = []

    async def send(message):
        sent.append(message)

    asyncio.run(App(Pages())(scope_of("http", "/page", {}) | {"method": "GET"}, asyncio.Event().wait, send))
    assert {value for name, value in sent[0]["headers"] if name == b"content-security-policy"} == policies


@pytest.mark.parametrize(
    ("kind", "policy"), [("text/html", "sandbox"), ("application/pdf; a=b, text/html", "sandbox"), ("application/pdf", None)]
)
def test_a_returned_upload_is_sandboxed_unless_it_is_a_pdf(kind, policy):
    answer = call(Photos(), "POST", "/echo", b"<script></script>", content_type=kind)
    assert (answer.headers["content-type"], answer.headers.get("content-security-policy")) == (kind, policy)
    assert answer.headers["x-content-type-options"] == "nosniff"


def test_a_raw_body_and_a_download_are_untouched():
    signed = b'\xef\xbb\xbf{ "a":1 }\r\n'
    answer = call(Photos(), "POST", "/echo", signed, content_type="application/json", accept="text/html")
    assert (answer.body, answer.headers["x-content-type-options"]) == (signed, "nosniff")
    file = File(b"a,b", "text/csv", 'Zoë "1".csv')
    assert asyncio.run(Photos.client().echo(file)) == file


def test_the_document_describes_forms_and_files():
    document = create_openapi(Photos)
    schemathesis.openapi.from_dict(document).validate()
    form, upload, raw = (item["post"]["requestBody"]["content"] for item in document["paths"].values())
    assert form["application/x-www-form-urlencoded"]["schema"]["required"] == ["name"]
    assert upload["multipart/form-data"]["schema"]["properties"]["photo"]["items"]["format"] == "binary"
    assert raw == document["paths"]["/echo"]["post"]["responses"]["200"]["content"]


@pytest.fixture
def generate_client(tmp_path, monkeypatch):
    def generate(document, app):
        module = render_client_module("photos", document, forward_token=False)
        assert module.skipped == []
        (tmp_path / f"{tmp_path.name}.py").write_text(module.source)
        monkeypatch.syspath_prepend(tmp_path)
        return importlib.import_module(tmp_path.name).Photos.client(transport=MemoryTransport(app))

    return generate


def test_a_generated_client_sends_forms_and_files(generate_client):
    client, file = generate_client(create_openapi(Photos), App(Photos())), File(b"\xff", "image/png", "a.png")
    assert asyncio.run(client.save("ann", tags=["a"])).tags == ["a"]
    assert asyncio.run(client.upload("a", photo=[file])) == ["a", "a.png image/png ff"]
    assert asyncio.run(client.echo(file)) == file


def test_fastapi_reads_the_upload_of_a_client(generate_client):
    app = fastapi.FastAPI()

    @app.post("/")
    async def upload(title: Annotated[str, fastapi.Form()], photo: fastapi.UploadFile) -> list[str]:
        return [title, photo.filename, (await photo.read()).hex()]

    client = generate_client(app.openapi(), app)
    assert asyncio.run(client.upload("é", File(b"\xff", name='é "1"'))) == ["é", 'é "1"', "ff"]
