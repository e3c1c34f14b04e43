"""The ASGI application: the API below /api, files below /static, and the page at every other path."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from fastapi import Depends, FastAPI, Request
from fastapi.responses import HTMLResponse
from fastapi.staticfiles import StaticFiles
from limits.storage import MemoryStorage
from limits.strategies import FixedWindowRateLimiter
from starlette.exceptions import HTTPException

from sloth import __version__
from sloth.web import prometheus_exporter
from sloth.web.extend_openapi_schema import Api
from sloth.web.failures import Failure, register_error_handlers
from sloth.web.login.close_streams_on_logout import StreamExpiryMiddleware
from sloth.web.route_dependencies import enforce_request_limits
from sloth.web.routes import PRIVATE, PUBLIC
from sloth.web.security_middleware import Guard
from sloth.web.shared_server_state import Server

STATIC = Path(__file__).parent / "static"
_FAILURES: dict[int | str, dict[str, Any]] = {
    "4XX": {"model": Failure, "description": "The request was refused."},
    "5XX": {"model": Failure, "description": "A cluster failed or did not respond."},
}


def create_app(server: Server) -> FastAPI:
    """Create the application. When the application shuts down, the server's cluster clients are closed."""

    @asynccontextmanager
    async def lifespan(app: FastAPI) -> AsyncIterator[None]:
        yield
        await server.clusters.close()

    app = Api(
        title="sloth",
        version=__version__,
        openapi_url="/api/openapi.json",
        docs_url=None,  # FastAPI's pages load from a CDN
        redoc_url=None,
        lifespan=lifespan,
        servers=[{"url": server.base_path}] if server.base_path else None,
        generate_unique_id_function=lambda route: route.name,
    )
    # Fixed windows: the storage never forgets the key of a moving one, and anybody can invent names to log in with.
    app.state.server, app.state.limiter, app.state.sockets = server, FixedWindowRateLimiter(MemoryStorage()), Counter()
    app.add_middleware(StreamExpiryMiddleware, logins=server.logins, stopping=server.stopping)
    app.add_middleware(Guard, origins=server.origins, logins=server.logins, base_path=server.base_path)
    app.state.metrics = prometheus_exporter.Metrics()
    app.add_middleware(prometheus_exporter.MetricsMiddleware, metrics=app.state.metrics)
    register_error_handlers(app)
    for router in PUBLIC:
        app.include_router(router, prefix="/api", responses=_FAILURES)
    for router in PRIVATE:
        app.include_router(router, prefix="/api", responses=_FAILURES, dependencies=[Depends(enforce_request_limits)])
    app.include_router(prometheus_exporter.router, responses=_FAILURES, dependencies=[Depends(enforce_request_limits)])
    app.mount("/static", StaticFiles(directory=STATIC))
    app.add_api_route("/{path:path}", _serve_page, include_in_schema=False)
    return app


async def _serve_page(request: Request, path: str) -> HTMLResponse:
    if path.startswith("api/") and path != "api/docs":
        raise HTTPException(404)
    server: Server = request.app.state.server
    page = (STATIC / "index.html").read_text("utf-8")
    mode = "read-only" if server.read_only else ""
    return HTMLResponse(page.format(nonce=request.state.nonce, base=server.base_path, mode=mode))
