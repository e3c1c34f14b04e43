"""Runs a project locally with reloading. New services start beside the old ones, and get requests only once they are ready."""

from __future__ import annotations

import asyncio
import os
import shlex
import signal
import socket
import ssl
import tempfile
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack, suppress
from pathlib import Path

import watchfiles
from msgspec.structs import replace

from sloth.errors import ConfigError, MachinesError, SlothError, UsageError
from sloth.micro.gateway.config_publisher import Publisher, open_publisher, replace_file
from sloth.micro.gateway.envoy.common import GatewayLayout
from sloth.micro.gateway.pod_arguments_and_mounts import envoy_arguments
from sloth.micro.gateway.resolve_route_conflicts import DOCS_PATH, METRICS_PATH, Claimant, decide_claims
from sloth.micro.gateway.settings import GatewaySettings, Jwt, Tls, read_settings
from sloth.micro.route_types_and_checks import OWNS_VARIABLE, PEERS_VARIABLE
from sloth.model.common_command_options import Options, Outcome
from sloth.model.text_formatting import make_printable
from sloth.model.timeout_factor import stretched
from sloth.operations.micro.dev_tokens import dev_issuer, dev_key_file
from sloth.operations.micro.format_gateway_routes import RouteList, explain_omissions
from sloth.operations.micro.load_project import FILE, Project, describe_project, load_project
from sloth.operations.micro.read_local_env_variables import ENV_FILE, read_env_file, read_local_variables
from sloth.operations.micro.running.child_process import ChildProcess
from sloth.operations.micro.running.find_envoy_binary import find_envoy

_HOST = "127.0.0.1"
_START_SECONDS, _STOP_SECONDS = 60, 5
_DRAIN_SECONDS = 30  # 20 for requests in flight, and the rest for `on_stop`
_MAX_FOLDER = 85  # bytes; the path of a Unix socket in it may have 103


def run_project(options: Options, say: Callable[[str], None], *, port: int, reload: bool, real_issuer: bool) -> Outcome:
    """Serve until Ctrl-C or SIGTERM. Raises SlothError."""
    project = load_project(Path())
    _require_free_port(port)
    issuer, envoy = None if real_issuer else dev_issuer(options), find_envoy(say)
    key = None if real_issuer else dev_key_file(options)
    parent = None if len(os.fsencode(tempfile.gettempdir())) + 20 < _MAX_FOLDER else "/tmp"  # noqa: S108
    with tempfile.TemporaryDirectory(prefix="sloth-run-", dir=parent) as folder:
        asyncio.run(
            _DevServer(project.folder, GatewayLayout(Path(folder), _HOST, port), issuer, key, say).serve(envoy, reload=reload)
        )
    return Outcome("Run", data={"project": project.name, "port": port})


class _DevServer:
    def __init__(
        self, folder: Path, place: GatewayLayout, issuer: Jwt | None, key: Path | None, say: Callable[[str], None]
    ) -> None:
        self._folder, self._place, self._issuer, self._say = folder, place, issuer, say
        self._key = key
        self._children: list[ChildProcess] = []
        self._saved = asyncio.Event()
        self._shown = ""

    async def serve(self, envoy: Path, *, reload: bool) -> None:
        """Serve the project until a signal arrives. Raises SlothError."""
        stop = asyncio.Event()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            asyncio.get_running_loop().add_signal_handler(number, stop.set)
        async with open_publisher(self._place) as publisher:
            gateway = await self._start([envoy, *envoy_arguments(self._place.folder)])
            watching = asyncio.create_task(self._watch_files(stop) if reload else stop.wait())
            loading = asyncio.create_task(self._load_on_save(publisher, reload=reload))
            try:
                done, _ = await asyncio.wait([watching, loading, gateway.ended], return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    task.result()
                if not stop.is_set():
                    detail = "\n".join(gateway.tail)
                    raise MachinesError("gateway/envoy-ended", "Envoy ended", detail=detail, hint="sloth micro run")
            finally:
                stop.set()
                loading.cancel()
                await asyncio.wait([watching, loading])
                await self._stop(gateway, stop)

    async def _stop(self, gateway: ChildProcess, signalled: asyncio.Event) -> None:
        """Stop all children, the gateway last because it carries the responses in flight. A second signal ends the wait."""
        signalled.clear()
        others = [each for each in self._children if each is not gateway]
        for child in others:
            child.terminate()
        ended = asyncio.gather(*(each.ended for each in others))
        await asyncio.wait([ended], timeout=1)
        if not ended.done():
            with suppress(OSError):  # the terminal may be closed
                self._say("waiting for requests in flight; press Ctrl-C again to cut them off")
        deadline = time.monotonic() + _DRAIN_SECONDS
        while not (ended.done() or signalled.is_set()) and time.monotonic() < deadline:
            await asyncio.sleep(0.02)
        gateway.is_quiet = True  # Envoy logs its SIGTERM as a warning
        await asyncio.gather(gateway.stop(_STOP_SECONDS), *(each.stop(1) for each in others))

    async def _migrate(self, project: Project) -> None:
        """Run the project's migration. This happens only at the start, because a reload could apply a half-written migration."""
        self._say(f"migrating: python {shlex.join(project.migrate)}")
        passed = self._place.folder / "migrated"  # a Child has no exit code
        command: list[str | Path] = ["/bin/sh", "-c", '"$@" && : > "$0"', passed, project.python, "-u", *project.migrate]
        # Without `deploy.env`, which may name the database of production.
        migration = await self._start(command, read_env_file(project.folder) | project.environment)
        await asyncio.wait([migration.ended])
        if not passed.exists():
            summary, hint = "the migration failed: no service was started", "correct that, then `sloth micro run`"
            raise ConfigError("micro/migration-failed", summary, detail="the log above says why", hint=hint)

    async def _start(self, command: list[str | Path], env: dict[str, str] | None = None) -> ChildProcess:
        child = await ChildProcess.start(command, self._say, self._folder, env)
        self._children = [*(each for each in self._children if not each.ended.done()), child]
        return child

    async def _watch_files(self, stop: asyncio.Event) -> None:
        sources = watchfiles.PythonFilter(extra_extensions=[FILE], ignore_paths=[self._folder / "venv"])

        def is_source(change: watchfiles.Change, path: str) -> bool:
            if Path(path) == self._folder / ENV_FILE:
                return True
            return sources(change, path) and not Path(path).name.startswith(".")  # editors' lock files

        async for changes in watchfiles.awatch(
            self._folder, watch_filter=is_source, stop_event=stop, ignore_permission_denied=True
        ):
            _drop_bytecode(Path(path) for _, path in changes)
            self._saved.set()

    async def _load_on_save(self, publisher: Publisher, *, reload: bool) -> None:
        while await publisher.ask("/ready") is None:  # or nobody would tell us when the routes are loaded
            await asyncio.sleep(0.02)
        project = load_project(self._folder)
        if project.migrate:
            await asyncio.to_thread(describe_project, project, read_local_variables(project))  # broken code migrates nothing
            await self._migrate(project)
        services = await self._start_services(publisher)
        while True:
            while not self._saved.is_set() and not services.ended.done():
                await asyncio.sleep(0.05)
            if not self._saved.is_set():
                if not reload:
                    raise _broken_service_error("the services ended")
                self._say("the services ended; save a file to start them again")
                await self._saved.wait()
            self._saved.clear()
            try:
                old, services = services, await self._start_services(publisher)
                old.terminate()
            except SlothError as error:
                stays = "" if services.ended.done() else "the last version keeps serving"
                self._say(make_printable("\n".join(filter(None, (error.summary, error.detail, stays))), lines=True))

    async def _start_services(self, publisher: Publisher) -> ChildProcess:
        project = load_project(self._folder)
        variables = read_local_variables(project) | project.environment
        settings = self._read_gateway_settings(project, variables)
        described = await asyncio.to_thread(describe_project, project, variables)
        ports = dict(zip((each.name for each in described), _find_free_ports(len(described)), strict=True))
        words = [f"{each.target}={ports[each.name]}" for each in described]
        command: list[str | Path] = [project.python, "-u", "-m", "sloth.micro.serve_together", project.name, *words]
        services = await self._start(command, self._build_environment(variables, settings, ports))
        table = decide_claims(
            [Claimant(name=each.name, routes=each.routes, openapi=each.openapi) for each in described], settings
        )
        try:
            await _await_ports(services, ports.values())
            await publisher.publish(table, settings, {name: [(_HOST, port)] for name, port in ports.items()})
        except SlothError:
            services.terminate()
            raise
        for name in ports:
            publisher.cache.invalidate(name)
        lines = [RouteList.from_table(table).format(), *explain_omissions(described, settings)]
        shown = "\n".join([*lines, "", self._describe_gateway(settings)])
        self._say("reloaded" if shown == self._shown else f"{shown}\nreloaded" if self._shown else shown)
        self._shown = shown
        return services

    def _read_gateway_settings(self, project: Project, variables: dict[str, str]) -> GatewaySettings:
        settings = read_settings(project.gateway)
        if not (self._issuer or settings.jwt):
            raise UsageError("gateway/bad-settings", "--real-issuer needs [tool.sloth.micro.gateway.jwt]", hint="sloth micro run")
        # The project's collector is the cluster's; here the environment names one, as it does for the services.
        collector = read_settings(
            {"otlp_endpoint": variables.get("OTEL_EXPORTER_OTLP_ENDPOINT", "")}, "OTEL_EXPORTER_OTLP_ENDPOINT"
        )
        tls = _check_tls(settings.tls, project.folder) if settings.tls and settings.tls.cert else None
        jwt = self._issuer or settings.jwt
        return replace(settings, jwt=jwt, tls=tls, public_metrics=True, prefixes={}, otlp_endpoint=collector.otlp_endpoint)

    def _build_environment(self, variables: dict[str, str], settings: GatewaySettings, ports: dict[str, int]) -> dict[str, str]:
        env = {name: value for name, value in variables.items() if not name.startswith(("SLOTH_TLS_", "SLOTH_ADVERTISE"))}
        env["SLOTH_REGISTRY"] = "static:" + ",".join(f"{name}=http://{_HOST}:{port}" for name, port in ports.items())
        env["SLOTH_AUTH_TRUST_GATEWAY"] = "1" if settings.tls and settings.tls.client_ca else ""
        env[OWNS_VARIABLE] = "1"  # the services listen only behind sloth's gateway
        env[PEERS_VARIABLE] = _HOST
        if self._key:
            env["SLOTH_AUTH_KEY"] = str(self._key)
        if jwt := settings.jwt:
            keys = self._place.folder / "jwks.json"
            if jwt.is_inline:
                replace_file(keys, jwt.jwks.encode())
            env |= {
                "SLOTH_AUTH_ISSUER": jwt.issuer,
                "SLOTH_AUTH_AUDIENCE": jwt.audience,
                "SLOTH_AUTH_ROLES_CLAIM": jwt.roles_claim,
            }
            env["SLOTH_AUTH_JWKS"] = str(keys) if jwt.is_inline else jwt.jwks
        return env

    def _describe_gateway(self, settings: GatewaySettings) -> str:
        pages = [*([f"docs {DOCS_PATH}"] if settings.docs else []), f"metrics {METRICS_PATH}"]
        tokens = "sloth micro token --role ROLE" if self._issuer else "those of the project's issuer"
        return f"gateway  http{'s' if settings.tls else ''}://{_HOST}:{self._place.port}  {'  '.join(pages)}\ntokens   {tokens}"


def _broken_service_error(summary: str) -> ConfigError:
    return ConfigError(
        "micro/broken-service", summary, detail="the log above says why", hint="correct that, then `sloth micro run`"
    )


async def _await_ports(services: ChildProcess, ports: Iterable[int]) -> None:
    """Wait until the services listen on all `ports`. A service listens once its start hooks have run."""
    deadline = time.monotonic() + stretched(_START_SECONDS)
    for port in ports:
        while not _is_listening(port):
            if services.ended.done() or time.monotonic() > deadline:
                raise _broken_service_error(
                    "the services did not start" if services.ended.done() else "timed out while the services started"
                )
            await asyncio.sleep(0.02)


def _is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((_HOST, port)) == 0 and probe.getsockname()[1] != port  # a socket can connect to itself


def _find_free_ports(count: int) -> list[int]:
    with ExitStack() as held:
        return [held.enter_context(socket.create_server((_HOST, 0))).getsockname()[1] for _ in range(count)]


def _require_free_port(port: int) -> None:
    try:
        socket.create_server((_HOST, port)).close()
    except OSError as error:
        summary = f"cannot listen on {_HOST}:{port}: {os.strerror(error.errno or 0).lower()}"
        raise UsageError("gateway/port-busy", summary, hint=f"sloth micro run --port {_find_free_ports(1)[0]}") from None


def _check_tls(tls: Tls, folder: Path) -> Tls:
    """Validate the TLS files, and return the settings with absolute paths. Envoy would only log a bad file, and not listen."""
    cert, key, client_ca = (name and str(folder / name) for name in (tls.cert, tls.key, tls.client_ca))
    try:
        trial = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        trial.load_cert_chain(cert, key, password="")
        if client_ca:
            trial.load_verify_locations(client_ca)
    except OSError as error:
        summary = f"the files of [tool.sloth.micro.gateway.tls] cannot be used: {error}"
        raise ConfigError("gateway/bad-settings", summary, hint=f"correct them in {FILE}") from None
    return Tls(cert=cert, key=key, client_ca=client_ca, require_client_cert=tls.require_client_cert and bool(client_ca))


def _drop_bytecode(sources: Iterable[Path]) -> None:
    """Delete the cached bytecode of changed files.

    Python treats a file of the same size, saved within the same second, as unchanged.
    """
    for source in sources:
        with suppress(OSError):
            for compiled in (source.parent / "__pycache__").iterdir():
                if compiled.name.startswith(f"{source.stem}."):
                    compiled.unlink()
