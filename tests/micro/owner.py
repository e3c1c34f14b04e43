"""A FastAPI app with all that a document does not list, and with more spellings of its paths than the gateway knows."""

import asyncio
from pathlib import Path

from fastapi import APIRouter, FastAPI, Request, UploadFile, WebSocket
from fastapi.responses import StreamingResponse
from fastapi.staticfiles import StaticFiles

ADMIN = {"x-sloth": {"roles": ["admin"]}}
app, router, slow_calls = FastAPI(), APIRouter(prefix="/v1"), []
app.mount("/assets", StaticFiles(directory=Path(__file__).parent), name="assets")


def forgive_spelling(app):
    async def rewrite(scope, receive, send):
        path = scope.get("path", "").lower().removeprefix("/en").partition(";")[0]
        await app({**scope, "path": path}, receive, send)

    return rewrite


@app.get("/admin", openapi_extra=ADMIN)
@app.get("/repos/{name:path}/keys", openapi_extra=ADMIN)
@app.get("/inside", openapi_extra={"x-sloth": {"internal": True}})
@app.post("/login", openapi_extra={"x-sloth": {"auth": "jwt", "login": {"cookie": "session"}}})
@router.get("/users/{id}", openapi_extra=ADMIN)
async def secret():
    return "SECRET"


@app.get("/who")
@app.get("/cached", openapi_extra={"x-sloth": {"cache": "1m"}})
@app.get("/login", include_in_schema=False)
@app.get("/metrics", include_in_schema=False)
@app.api_route("/orders/{rest:path}", methods=["GET", "POST"], include_in_schema=False)
async def who(request: Request):
    return [request.client.host, str(request.url_for("assets", path="a"))]


@app.get("/claims", openapi_extra={"x-sloth": {"auth": "optional", "login": {"cookie": "session"}}})
async def claims(request: Request):
    return request.headers.get("x-sloth-claims")


@app.get("/path")
async def path(request: Request):
    return request.url.path


@app.post("/upload")
@app.post("/avatar", openapi_extra={"x-sloth": {"max_body": "1kB"}})
async def upload(file: UploadFile):
    return file.size


@app.put("/raw", include_in_schema=False)
async def raw(request: Request):
    return len(await request.body())


@app.post("/json")
async def parse(values: list[int]):
    return len(values)


@app.get("/events")
async def events():
    async def tick():
        yield "data: first\n\n"
        await asyncio.sleep(3)
        yield "data: last\n\n"

    return StreamingResponse(tick(), media_type="text/event-stream")


@app.get("/slow")
async def slow(seconds: int):
    slow_calls.append(seconds)
    await asyncio.sleep(seconds)
    return slow_calls


@app.websocket("/chat")
@app.websocket("/who")
async def chat(socket: WebSocket):
    await socket.accept()
    await socket.send_text(f"{await socket.receive_text()} {socket.client.host}")
    await socket.close()


app.include_router(router)
app.add_middleware(forgive_spelling)
