"""What a class declares takes effect, or stops the start."""

import asyncio
import subprocess
import sys
import textwrap
from typing import ClassVar

import msgspec
import pydantic
import pytest

from sloth.errors import ConfigError
from sloth.micro import Fault, Service, get, on, publish
from sloth.micro.app import App
from sloth.micro.describe import describe_service
from sloth.micro.events import wait_for_events
from sloth.micro.testing import acting_as, serving
from tests.micro.asgi import call
from tests.micro.waiting import in_loop

HEAD = """\
import fastapi, msgspec, pydantic
from fastapi import Depends
from typing import Annotated, Any, NewType
from sloth.micro import *
async def login(context): ...
async def needy(token: str = ""): ...
class Deep(msgspec.Struct): age: Annotated[int, pydantic.Field(gt=0)]
class Marked(msgspec.Struct): user: Annotated[str, Header()]
class Filter(msgspec.Struct): age: int = 0
@pydantic.dataclasses.dataclass
class Checked: age: int
class Model(pydantic.BaseModel): user: Annotated[str, Depends(login)]
class Outer(pydantic.BaseModel): all: list[Model]
Twin = msgspec.defstruct("Filter", [])
class Users(Service):
"""


@pytest.fixture
def mistake(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)

    def find(body):
        (tmp_path / f"{tmp_path.name}.py").write_text(HEAD + textwrap.indent(body, "    "))
        with pytest.raises(ConfigError) as caught:
            describe_service(f"{tmp_path.name}:Users")
        assert caught.value.detail.startswith(f"{tmp_path.name}.py:16: Users.")
        return caught.value.detail

    return find


@pytest.mark.parametrize(
    ("parameters", "said"),
    [
        ("a: Annotated[str, Depends(login)]", "provided(function)"),
        ("a: Annotated[str, Query(), fastapi.Security(login)] | None", "fastapi.Security"),
        ("a: NewType('Me', Annotated[str, Depends(login)])", "fastapi.Depends"),
        ("a: Annotated[str, provided(login)]", "= provided(function)"),
        ("a: Annotated[str, fastapi.Header()]", "Header from sloth.micro"),
        ("a: Any = Depends(login)", "fastapi.Depends"),
        ("a: Filter = Depends()", "fastapi.Depends"),
        ("a: str = Header()", "Annotated[Type, Header()]"),
        ("a: int = ...", "ellipsis"),
        ("a: int = 'ten'", "expected int"),
        ("a: list[Deep]", "Deep.age"),
        ("a: Outer", "Model.user"),
        ("a: Marked", "Marked.user"),
        ("a: Checked", "validators would not run"),
        ("a: Caller", "provided(function)"),
        ("a: Context", "provided(function)"),
        ("a: dict[int | str, int]", "keys of a dict"),
        ("a: Annotated[str, Header(), Query()]", "two places"),
        ("a: Annotated[int, Query(10)]", "takes a name"),
        ("a: list[File]", "Form()"),
        ("a: File, b: Annotated[str, Form()]", "so is the form"),
        ("a: Annotated[dict[str, str], Form()]", "only simple types"),
        ("a: Annotated[Filter, Form('f')]", "several fields"),
        ("a: Annotated[File, Body(max_bytes='1M')]", "max_bytes"),
        ("a: Annotated[pydantic.UUID4, Depends(login)]", "provided(function)"),
        ("a: pydantic.UUID4 = fastapi.Header()", "Header from sloth.micro"),
        ("a: Annotated[pydantic.PositiveInt, msgspec.Meta(le=9)]", "pydantic ignores"),
        ("a: dict[str, pydantic.UUID4]", "make it a pydantic model"),
        ("a: Annotated[list[pydantic.UUID4], Header()]", "takes no list"),
        ("a: int = pydantic.Field(default_factory=int)", "default_factory"),
        ("a: Annotated[Filter, pydantic.Field()]", "cannot be checked by pydantic"),
        ("a: str = provided(print)", "`async def`"),
        ("a: str = provided(needy)", "cannot be given `token`"),
    ],
)
def test_a_parameter_that_would_be_ignored_stops_the_start(mistake, parameters, said):
    assert said in mistake(f'@post("/")\nasync def one(self, {parameters}) -> None: ...')


@pytest.mark.parametrize(
    ("body", "said"),
    [
        ("guards = [login]", "service_guards"),
        ("service_guard = [login]", "did you mean service_guards"),
        ("service_guards = login", "takes a list"),
        ("roles = ['admin']", "roles=... at each route"),
        ("auth: str = 'jwt'", "auth=... at each route"),
        ("login = Login()", "service_login"),
        ("threads_per_handler = 0", "above 0"),
        ("@post('/')\ndef one(self) -> None: publish(Filter())", "run_async(publish(...))"),
        ("@on(Filter)\ndef one(self, event): self.may()\nasync def may(self): ...", "run_async(self.may(...))"),
        ("@on(Filter)\ndef one(self, event): yield", "yields"),
        ("internal = True", "at each route"),
        ("limit = '10/s'", "at each route"),
        ("dependencies = [Depends(login)]", "provided"),
        ("user = provided(login)", "in each handler"),
        ("pass_headers = 'x-tenant'", "list of names"),
        ("async def on_startup(self): ...", "use on_start"),
        ("async def error_body(self, fault): ...", "without `async`"),
        ("def error_body(self, fault) -> Service: ...", "cannot be sent"),
        ("@on(Filter)\n@on(Twin)\nasync def one(self, event): ...", "both the event Filter"),
        ("@on(Filter)\nasync def one(self, event, db=Depends(login)): ...", "provided"),
        ("@staticmethod\n@on(Filter)\nasync def one(event): ...", "plain method"),
    ],
)
def test_an_attribute_that_would_be_ignored_stops_the_start(mistake, body, said):
    assert said in mistake(body)


def test_data_may_have_the_name_of_a_rule():
    data = {"cache": {}, "limit": 10, "timeout": 2.5, "roles": {"ann": "admin"}, "guards": ["Bob"], "auth": Service.client()}
    assert type("Data", (Service,), data | {"service_codes": [1], "base_headers": {}}).actions() == ()


async def compares(context):
    return context.headers.get("key") == "right"


async def short_circuits(context):
    key = context.headers.get("key")
    return key and key == "right"


async def only_admits(context):
    if await compares(context):
        return True


async def only_refuses(context):
    if not await compares(context):
        return False


async def forgets_raise(context):
    if not await compares(context):
        return Fault(403)


async def hands_over(context):
    return await only_refuses(context)


def guarded(*guards):
    class Reports(Service):
        @get("/", guards=guards)
        async def read(self) -> None: ...

    return Reports()


@pytest.mark.parametrize("guard", [compares, short_circuits, only_admits, only_refuses, hands_over])
def test_a_guard_admits_the_right_key_only(guard):
    keys = [{"key": "right"}, {"key": "wrong"}, {"key": ""}, {}]
    assert [call(guarded(guard), "GET", "/", **key).status for key in keys] == [204, 403, 403, 403]


def test_an_unclear_result_admits_nobody():
    async def forgets_await(context):
        return asyncio.Future()

    assert [call(guarded(it), "GET", "/").status for it in (forgets_await, lambda _: True, forgets_raise)] == [500] * 3


def test_inherited_guards_and_roles_apply():
    def note(name):
        async def guard(context):
            ran.append(name)

        return guard

    class Mixin:
        service_guards = [note("mixin")]

    class Base(Service):
        service_guards = [note("base")]

        @get("/", roles=["admin"], guards=[note("route")])
        async def read(self) -> None: ...

    class Child(Base, Mixin):
        service_guards = [*Base.service_guards, note("child")]

        @get("/new", guards=[note("override")])
        async def read(self) -> None: ...

    ran, child = [], Child()
    child.service_guards = [note("instance")]
    for roles, status in ([], 403), (["admin"], 204):
        with acting_as("ann", roles=roles):
            assert call(child, "GET", "/new").status == status
    assert ran == ["mixin", "base", "child", "instance", "route", "override"]
    child.guards = [compares]
    with pytest.raises(ConfigError):
        App(child)


def test_an_override_without_a_decorator_is_checked_too():
    class Child(type(guarded())):
        async def read(self, user: str = pydantic.Field()) -> None: ...

    with pytest.raises(ConfigError, match="`user` of the override"):
        Child.actions()


def listening(kind, name):
    class Listener(Service, name=name):
        seen = []

        @on(kind)
        async def handle(self, event):
            self.seen.append(event)

    return Listener()


@in_loop
async def test_an_event_is_not_taken_for_another():
    account, comment = (msgspec.defstruct("Deleted", [("id", int)]) for _ in range(2))
    purged = msgspec.defstruct("Purged", [], bases=(account,))
    async with serving(listening(account, "a")):
        for event, said in (comment(7), "both the event"), (purged(7), "would not reach"), (account("x"), "expected int"):
            with pytest.raises(TypeError, match=said):
                await publish(event)
        with pytest.raises(ConfigError, match="both the event"):
            await serving(listening(comment, "b")).__aenter__()
    await publish(comment(7))


@in_loop
async def test_two_services_may_name_one_event_on_purpose():
    class Model(pydantic.BaseModel):
        event_name: ClassVar[str] = "orders.paid"
        id: int

    struct = msgspec.defstruct("Paid", [("id", int)], namespace={"event_name": "orders.paid"})
    async with serving(a := listening(Model, "a"), b := listening(struct, "b")):
        await publish(Model(id=7))
        await wait_for_events()
    assert a.seen + b.seen == [Model(id=7), struct(7)]


def test_a_clash_with_an_event_that_is_only_published_stops_the_start(tmp_path):
    head = "from msgspec import Struct\nfrom sloth.micro import *\nclass Deleted(Struct): id: int\n"
    (tmp_path / "a.py").write_text(head + "class A(Service):\n @on(Deleted)\n async def erase(self, event): ...")
    (tmp_path / "b.py").write_text(head + "class B(Service):\n async def f(self):\n  it = Deleted(7)\n  await publish(it)")
    done = subprocess.run(
        [sys.executable, "-m", "sloth.micro.describe", "a:A", "b:B"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == ConfigError.exit
    assert done.stderr.startswith("b.py:7: Deleted (b.py:3) and Deleted (a.py:3) are both")


@pytest.mark.parametrize(
    ("defined", "answer", "said"),
    [
        ("Deleted(Struct)", "None", "are both the event"),
        ("Purged(a.Deleted)", "None", "would not reach"),
        ("Deleted(Struct)", "Deleted", ""),
    ],
)
def test_a_publish_that_names_no_class_counts_for_those_outside_routes(tmp_path, defined, answer, said):
    head = "import a\nfrom msgspec import Struct\nfrom sloth.micro import *\nclass {}: id: int\nclass {}(Service):\n "
    (tmp_path / "a.py").write_text(head.format("Deleted(Struct)", "A") + "@on(Deleted)\n async def erase(self, event): ...")
    route = f"@post('/')\n async def flush(self) -> {answer}: await publish(self.outbox.pop())"
    (tmp_path / "b.py").write_text(head.format(defined, "B") + route)
    done = subprocess.run(
        [sys.executable, "-m", "sloth.micro.describe", "a:A", "b:B"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == (ConfigError.exit if said else 0)
    assert said in done.stderr


@pytest.mark.parametrize(("broker", "warnings"), [("", 1), ("memory", 0)])
@in_loop
async def test_the_first_event_without_a_broker_is_reported(monkeypatch, caplog, broker, warnings):
    monkeypatch.setenv("SLOTH_BROKER", broker)
    for _ in range(2):
        await publish(msgspec.defstruct("Paid", [])())
    assert caplog.text.count("events Paid are lost: SLOTH_BROKER is not set") == warnings
