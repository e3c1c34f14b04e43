"""Services that the tests of clients call, in this process or served."""

import asyncio
import os
from collections.abc import AsyncIterator
from typing import Annotated

from msgspec import Struct

from sloth.micro import Fault, Header, Service, current, get, on, post, publish, stream
from sloth.micro.context import remaining_seconds


class Note(Struct):
    id: int
    text: str


class Seen(Struct):
    headers: dict[str, str]
    left: float | None


class Notes(Service):
    def __init__(self):
        self.arrived, self.all_here, self.open_streams = 0, asyncio.Event(), 0

    @get("/notes/{text}/echo")
    async def echo(self, text: str, query: str = "", tags: tuple[str, ...] = ()) -> list[str]:
        return [text, query, *tags]

    @post("/notes")
    async def add(self, note: Note) -> Note:
        return note

    @post("/admin/notes", roles=["admin"])
    async def add_as_admin(self, note: Note) -> None: ...

    @post("/slow")
    async def wait_for_file(self, path: str) -> int:
        self.open_streams += 1
        while not os.path.exists(path):
            await asyncio.sleep(0.01)
        return os.getpid()

    @post("/nothing")
    async def nothing(self) -> None:
        current().set_header("set-cookie", "session=ann")

    @post("/replica")
    async def replica(self) -> int:
        return os.getpid()

    @get("/refuse")
    async def refuse(self) -> int:
        raise Fault(409, "the note <b>exists</b> ✓", code="taken", field="id")

    @get("/crash")
    async def crash(self) -> int:
        raise RuntimeError("the password is hunter2")

    @get("/secret", roles=["admin"])
    async def secret(self) -> str:
        return current().caller.subject

    @get("/certified", auth="mtls")
    async def certified(self) -> bool:
        return True

    @get("/seen")
    async def seen(self, x_tag: Annotated[str | None, Header()] = None) -> Seen:
        return Seen(dict(current().headers), remaining_seconds())

    @get("/hang")
    async def hang(self) -> int:
        await asyncio.Event().wait()

    @get("/meet/{count}")
    async def meet(self, count: int) -> str:
        """Answers when so many calls are here at once."""
        self.arrived += 1
        if self.arrived == count:
            self.all_here.set()
        await self.all_here.wait()
        return f"{current().scope['http_version']} {current().scope['client']}"

    @get("/streams")
    async def count_streams(self) -> int:
        return self.open_streams

    @stream("/count/{to}")
    async def count(self, to: int, fail: bool = False) -> AsyncIterator[Note]:
        self.open_streams += 1
        try:
            for number in range(to):
                yield Note(number, "é")
            if fail:
                raise Fault(409, "enough", code="taken")
        finally:
            self.open_streams -= 1

    @stream("/shout")
    async def shout(self, words: AsyncIterator[str]) -> AsyncIterator[str]:
        async for word in words:
            yield word.upper()
        yield "END"

    @stream("/secrets", roles=["admin"])
    async def secrets(self) -> AsyncIterator[int]:
        yield 1


class Copied(Struct):
    id: int


class Copier(Service):
    @on(Note)
    async def copy(self, note: Note) -> None:
        await asyncio.sleep(0.01)
        await publish(Copied(note.id))
