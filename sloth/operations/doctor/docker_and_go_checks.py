"""Checks of the programs for local nodes and for builds from source."""

from __future__ import annotations

import getpass
import os
import re
from dataclasses import replace

from sloth import registry
from sloth.config.schema_assembly import DEFAULT_PROVIDER
from sloth.contracts.provider import NeedsEngine
from sloth.operations.doctor.finding_and_context_types import Context, Finding

_REGISTRY, _UPSTREAM = "registry-1.docker.io", "dl.k8s.io"
_GO = (1, 21)  # from this version on, Go fetches by itself the exact toolchain that a module asks for


def check_docker_cli(context: Context) -> Finding:
    """Check for the `docker` command."""
    path = context.which("docker")
    packages = () if path else _list_docker_packages(context)
    return Finding(
        id="docker-cli",
        title="docker command",
        ok=bool(path),
        detail=path or "not in PATH",
        fix="install Docker",
        hint=_format_docker_install_hint(context, packages),
        packages=packages,
        engine=not _find_docker_override(),
    )


def check_docker_running(context: Context) -> Finding:
    """Check that the Docker daemon is running. That cannot be determined if the socket refuses this user."""
    status, text = _query_docker_version(context)
    ok = status == 0 or _is_permission_denied(text)
    start = "systemctl start docker" if context.systemd else "dockerd"
    # A client alone is common: a CI image, or one that was meant for another machine's engine.
    missing = _needs_docker_daemon(context)
    packages = _list_docker_packages(context) if missing and not ok else ()
    hint = _format_docker_install_hint(context, packages) if missing else start
    finding = Finding(
        id="docker-engine",
        title="Docker engine is running",
        ok=ok,
        checked=not _is_permission_denied(text),
        detail=text.splitlines()[-1] if text else "",
        fix=f"{'install (docker.io) and ' if missing else ''}start the Docker engine",
        hint=hint if context.linux else "start Docker Desktop, OrbStack or Colima",
        packages=packages,
        engine=True,
    )
    if variable := _find_docker_override():
        return replace(finding, fix="", engine=False, hint=f"start the engine that {variable} names, or run `unset {variable}`")
    return finding


def _find_user_name() -> str:
    """Return the user's name, or "" for a user ID without a name, which is common in containers."""
    try:
        return getpass.getuser()
    except (KeyError, OSError):
        return ""


def check_docker_socket(context: Context) -> Finding:
    """Check that the user can access the Docker daemon."""
    status, text = _query_docker_version(context)
    refused = _is_permission_denied(text)
    user = _find_user_name() if refused else ""
    finding = Finding(
        id="docker-socket",
        title="this user can access the Docker engine",
        ok=not refused,
        checked=refused or status == 0,
        detail=text.splitlines()[-1] if refused else "",
        fix=f"add user {user} to the group docker (log in again afterwards)",
        hint=f"sudo usermod -aG docker {user}, then log in again",
        commands=(("usermod", "-aG", "docker", user),),
    )
    if refused and not user:
        hint = 'start the container with --group-add "$(stat -c %g /var/run/docker.sock)"'
        return replace(finding, fix="", commands=(), hint=hint)
    membership = context.find_membership(user, "docker") if refused else "none"
    if membership == "next-login":
        detail = f"{user} joined the group docker after this login"
        return replace(finding, detail=detail, fix="", commands=(), hint="log in again, or run `newgrp docker` in this shell")
    if membership == "active":  # so the socket belongs to another group
        return replace(finding, fix="", commands=(), hint="ls -lL /var/run/docker.sock")
    return finding


def check_docker_kind(context: Context) -> Finding:
    """Check that the Docker daemon is of a kind that can run nodes."""
    provider = registry.provider(DEFAULT_PROVIDER)
    problem = provider.engine_problem() if isinstance(provider, NeedsEngine) and context.which("docker") else None
    return Finding(
        id="docker-kind",
        title="the engine can run nodes",
        ok=problem is None,
        checked=problem is not None or context.ask("docker", "info")[0] == 0,
        detail="; ".join([problem.summary, *problem.detail.splitlines()]) if problem else "",
        hint=problem.hint if problem else "",
    )


def check_base_image(context: Context) -> Finding:
    """Check for a base image: Debian from a registry, or from packages."""
    tool = context.which("mmdebstrap")
    ok = bool(tool) or context.reaches(_REGISTRY)
    more = () if context.uid == 0 else ("uidmap",)  # mmdebstrap without root works in a user namespace
    return Finding(
        id="base-image",
        title="a registry or mmdebstrap is available",
        ok=ok,
        detail=tool or (_REGISTRY if ok else "neither"),
        fix="install the package mmdebstrap",
        hint=f"allow this machine to reach {_REGISTRY}",
        packages=("mmdebstrap", "debian-archive-keyring", *more),
    )


def check_go(context: Context) -> Finding:
    """Check for Go, which builds Kubernetes if its release server cannot be reached."""
    found = _parse_go_version(context.ask("go", "env", "GOVERSION")[1]) if context.which("go") else None
    new_enough = found is not None and found >= _GO
    artifacts = context.loaded.spec.artifacts if context.loaded else None
    has_mirror = bool(artifacts and artifacts.mirror and artifacts.source in ("auto", "mirror"))
    ok = has_mirror or new_enough or context.reaches(_UPSTREAM)
    offered = None if ok else _parse_go_version(context.find_package_version("golang-go"))
    version = f"Go {found[0]}.{found[1]}" if found else "neither"
    can = offered is not None and offered >= _GO
    return Finding(
        id="go",
        title=f"{_UPSTREAM} or Go is available",
        ok=ok,
        checked=not has_mirror,
        detail="the spec has a mirror" if has_mirror else _UPSTREAM if ok and not new_enough else version,
        required=False,
        fix="install the package golang-go" if can else "",
        packages=("golang-go",) if can else (),
        hint="install Go 1.21 or newer (https://go.dev/doc/install), or set spec.artifacts.mirror",
    )


def _query_docker_version(context: Context) -> tuple[int, str]:
    return context.ask("docker", "version", "--format", "{{.Server.Version}}")


def _is_permission_denied(text: str) -> bool:
    return "permission denied" in text.lower()


def _needs_docker_daemon(context: Context) -> bool:
    return context.linux and not context.which("dockerd") and not _find_docker_override()


def _find_docker_override() -> str:
    """Return the environment variable that selects a Docker daemon other than the default local daemon, or ""."""
    if host := os.environ.get("DOCKER_HOST"):
        return "" if host in ("unix:///var/run/docker.sock", "unix:///run/docker.sock") else "DOCKER_HOST"
    return "" if os.environ.get("DOCKER_CONTEXT", "") in ("", "default") else "DOCKER_CONTEXT"


def _list_docker_packages(context: Context) -> tuple[str, ...]:
    """Return the packages for the missing parts of Docker, including the recommended packages that nodes need.

    buildx is not included: without buildx, `docker build` uses the classic builder, which can build the node image.
    """
    packages = set()
    if not context.which("docker"):
        # Debian 13 has the command in a package of its own; in Debian 12 and Ubuntu it comes with the engine.
        packages.add("docker-cli" if context.find_package_version("docker-cli") else "docker.io")
    if _needs_docker_daemon(context):
        packages.add("docker.io")
        if not context.path("etc/ssl/certs/ca-certificates.crt").exists():  # to pull images
            packages.add("ca-certificates")
        # Where the kernel has AppArmor, the engine starts no container without loading its profile.
        if context.read("sys/module/apparmor/parameters/enabled").startswith("Y") and not context.which("apparmor_parser"):
            packages.add("apparmor")
    return tuple(sorted(packages))


def _format_docker_install_hint(context: Context, packages: tuple[str, ...]) -> str:
    if context.debian:
        return f"apt-get install {' '.join(packages or ('docker.io',))}"
    return "install Docker: https://docs.docker.com/get-started/get-docker/"


def _parse_go_version(text: str) -> tuple[int, int] | None:
    match = re.search(r"go(\d+)\.(\d+)", text) or re.match(r"(?:\d+:)?(\d+)\.(\d+)", text)
    return (int(match[1]), int(match[2])) if match else None
