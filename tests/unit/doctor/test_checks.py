"""What each check says of machines that are well and machines that are not."""

from __future__ import annotations

import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from sloth.operations.doctor import checks as doctor
from sloth.operations.doctor import docker_and_go_checks, host_checks, kernel_checks
from sloth.operations.doctor.checks import Context, Finding
from sloth.operations.doctor.finding_and_context_types import Membership

DEBIAN = 'ID=ubuntu\nID_LIKE="debian"\n'


class Machine(Context):
    """A context whose commands and network are given, not asked for."""

    commands: dict[str, tuple[int, str]]
    programs: tuple[str, ...]
    online: bool

    def ask(self, *command: str, timeout: float = 15.0) -> tuple[int, str]:
        return self.commands.get(" ".join(command[:2]), (127, "not found"))

    def which(self, name: str) -> str:
        return f"/usr/bin/{name}" if name in self.programs else ""

    def find_membership(self, user: str, group: str) -> Membership:
        return "none"

    def reaches(self, host: str, port: int = 443, timeout: float = 3.0) -> bool:
        return self.online


def machine(
    root: Path,
    *,
    commands: dict[str, tuple[int, str]] | None = None,
    programs: tuple[str, ...] = (),
    online: bool = False,
    **fields: Any,
) -> Machine:
    made = Machine(**{"providers": ("local",), "data_dir": root / "data", "root": root, "platform": "linux", **fields})
    for name, value in (("commands", commands or {}), ("programs", programs), ("online", online)):
        object.__setattr__(made, name, value)
    return made


def put(root: Path, name: str, text: str = "") -> None:
    path = root / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, "utf-8")


def well(root: Path) -> Machine:
    put(root, "etc/os-release", DEBIAN)
    put(root, "proc/meminfo", "MemTotal: 9000000 kB\nMemAvailable: 8388608 kB\n")
    put(root, "proc/filesystems", "nodev\tproc\nnodev\toverlay\n")
    put(root, "proc/sys/net/ipv4/ip_forward", "1\n")
    put(root, "dev/net/tun")
    put(root, "proc/sys/net/bridge/bridge-nf-call-iptables", "1\n")
    (root / "sys/module/wireguard").mkdir(parents=True)
    commands = {
        "docker version": (0, "28.0.0"), "go env": (0, "go1.24.1"),
        "timedatectl show": (0, "yes"),
    }  # fmt: skip
    return machine(root, commands=commands, programs=("docker", "mmdebstrap", "go"))


def test_all_is_well(tmp_path: Path) -> None:
    findings = doctor.collect_findings(well(tmp_path))
    disk = [finding for finding in findings if finding.id == "disk"]
    assert [finding.id for finding in findings if not finding.ok and finding not in disk] == []
    assert len({finding.id for finding in findings}) == len(findings) == 16


def test_nothing_is_well(tmp_path: Path) -> None:
    put(tmp_path, "proc/meminfo", "MemAvailable: 1000 kB\n")
    (tmp_path / "data").mkdir(mode=0o755)
    context = machine(tmp_path, commands={"timedatectl show": (0, "no")})
    findings = {finding.id: finding for finding in doctor.collect_findings(context)}
    bad = {name for name, finding in findings.items() if not finding.ok}
    expected = {
        "data-dir", "memory", "clock", "docker-cli", "docker-engine", "overlay", "br-netfilter",
        "tun", "wireguard", "ip-forward", "base-image", "go",
    }  # fmt: skip
    assert bad - {"disk"} == expected
    assert all(findings[name].hint and findings[name].detail is not None for name in bad)
    assert {name for name in bad if not findings[name].required} == {"memory", "clock", "go"}
    assert findings["overlay"].as_dict()["ok"] is False


@pytest.mark.parametrize("platform", ["linux", "darwin"])
def test_a_machine_that_tells_nothing_gets_no_tick(tmp_path: Path, platform: str) -> None:
    findings = doctor.collect_findings(machine(tmp_path, platform=platform))
    assert len(findings) == 16  # scripts look them up in the JSON
    assert {each.id for each in findings if each.ok and each.checked} <= {"python", "disk"}  # these ask the real machine


@pytest.mark.parametrize(
    ("response", "expected"),
    [
        ((0, "28.0.0"), {"docker-engine": True, "docker-socket": True, "docker-kind": True}),
        ((1, "Cannot connect to the Docker daemon"), {"docker-engine": False}),
        ((124, "timed out after 15 s"), {"docker-engine": False}),
        ((1, "permission denied while trying to connect"), {"docker-socket": False}),
    ],
)
def test_only_what_docker_has_shown_counts_as_checked(tmp_path: Path, response: tuple[int, str], expected: dict) -> None:
    context = machine(tmp_path, commands={"docker version": response, "docker info": response})
    found = [
        check(context).as_dict()
        for check in (
            docker_and_go_checks.check_docker_running,
            docker_and_go_checks.check_docker_socket,
            docker_and_go_checks.check_docker_kind,
        )
    ]
    assert {each["id"]: each["ok"] for each in found if each["checked"]} == expected
    assert all(each["ok"] for each in found if not each["checked"])  # so they change neither the exit code nor the fixes


def test_without_local_nodes_docker_is_nobodys_business(tmp_path: Path) -> None:
    found = {finding.id for finding in doctor.collect_findings(machine(tmp_path, providers=("ssh",)))}
    assert found == {"python", "data-dir", "disk", "memory", "clock", "go"}


def test_elsewhere_the_kernel_is_dockers_own(tmp_path: Path) -> None:
    context = machine(tmp_path, platform="darwin")
    assert [(each.ok, each.checked) for each in kernel_checks.check_kernel(context)] == [(True, False)] * 5
    assert docker_and_go_checks.check_docker_running(context).hint == "start Docker Desktop, OrbStack or Colima"
    assert not context.debian


def test_br_netfilter_may_be_unloaded_if_it_is_installed(tmp_path: Path) -> None:
    finding = kernel_checks.check_bridge_netfilter(
        machine(tmp_path, commands={"modinfo br_netfilter": (0, "filename: br_netfilter.ko")})
    )
    assert finding.ok and "sloth loads it" in finding.detail


def test_a_refused_user_without_a_name_is_told_the_option_of_docker_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("getpass.getuser", lambda: {}["uid"])
    text = "permission denied while trying to connect to the Docker daemon socket"
    finding = docker_and_go_checks.check_docker_socket(machine(tmp_path, commands={"docker version": (1, text)}))
    assert not finding.ok and not finding.commands and "--group-add" in finding.hint


def test_a_refused_user_is_not_a_stopped_engine(tmp_path: Path) -> None:
    text = "Got\npermission denied while trying to connect to the Docker daemon socket"
    context = machine(tmp_path, commands={"docker version": (1, text)})
    assert docker_and_go_checks.check_docker_running(context).ok
    finding = docker_and_go_checks.check_docker_socket(context)
    assert not finding.ok and finding.commands[0][:3] == ("usermod", "-aG", "docker")


@pytest.mark.parametrize(
    ("version", "online", "policy", "ok", "packages"),
    [
        ("go1.24.1", False, "", True, ()),
        ("go1.19.8", False, "  Candidate: 2:1.19~1", False, ()),
        ("go1.19.8", False, "  Candidate: 2:1.22~2build1", False, ("golang-go",)),
        ("", True, "", True, ()),
        ("", False, "", False, ()),
    ],
)
def test_go_is_wanted_where_releases_cannot_be_reached(
    tmp_path: Path, version: str, online: bool, policy: str, ok: bool, packages: tuple[str, ...]
) -> None:
    put(tmp_path, "etc/os-release", DEBIAN)
    commands = {"go env": (0, version), "apt-cache policy": (0, policy)}
    context = machine(tmp_path, commands=commands, programs=("go",) if version else (), online=online)
    finding = docker_and_go_checks.check_go(context)
    assert (finding.ok, finding.packages) == (ok, packages)


def test_a_registry_or_mmdebstrap_is_enough(tmp_path: Path) -> None:
    assert docker_and_go_checks.check_base_image(machine(tmp_path, online=True)).ok
    assert docker_and_go_checks.check_base_image(machine(tmp_path, programs=("mmdebstrap",))).ok
    assert "uidmap" not in docker_and_go_checks.check_base_image(machine(tmp_path, uid=0)).packages
    assert "uidmap" in docker_and_go_checks.check_base_image(machine(tmp_path, uid=1000)).packages


@pytest.mark.parametrize(("mode", "ok"), [(0o700, True), (0o750, False), (0o600, False)])
def test_the_data_directory_is_private(tmp_path: Path, mode: int, ok: bool) -> None:
    (tmp_path / "data").mkdir()
    (tmp_path / "data").chmod(mode)
    assert host_checks.data_dir(machine(tmp_path)).ok is ok
    other = host_checks.data_dir(machine(tmp_path, uid=os.geteuid() + 1))
    assert not other.ok and not other.fix and "SLOTH_DATA_DIR" in other.hint


def test_a_data_directory_whose_disk_is_missing_is_not_a_new_one(tmp_path: Path) -> None:
    context = machine(tmp_path)
    assert not context.data_dir.exists() and host_checks.data_dir(context).ok
    context.data_dir.symlink_to(tmp_path / "disk")
    found = host_checks.data_dir(context)
    assert not found.ok and found.hint == f"ls -ld {context.data_dir}"


def test_little_disk_is_said(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    import shutil
    from types import SimpleNamespace

    monkeypatch.setattr(shutil, "disk_usage", lambda place: SimpleNamespace(free=5 << 30))
    assert not host_checks.check_disk(machine(tmp_path)).ok
    assert host_checks.check_disk(machine(tmp_path, providers=("ssh",))).ok


def test_what_cannot_be_told_is_not_called_bad(tmp_path: Path) -> None:
    context = machine(tmp_path)
    assert host_checks.check_memory(context).ok and host_checks.check_clock(context).ok
    assert "cannot be determined" in host_checks.check_memory(context).detail


def test_the_real_machine_can_be_asked(tmp_path: Path) -> None:
    context = Context(providers=("local",), data_dir=tmp_path)
    assert context.ask("sh", "-c", "echo out; echo err >&2; exit 3") == (3, "out\nerr")
    assert context.ask("/no/such/command")[0] == 127
    assert context.ask("sleep", "30", timeout=0.1)[0] == 124
    assert context.which("sh") and not context.which("no-such-command")
    assert not context.reaches("127.0.0.1", 9, timeout=1)
    assert context.systemd == Path("/run/systemd/system").is_dir()
    findings = doctor.run_checks(tmp_path)
    assert all(isinstance(finding, Finding) and finding.title for finding in findings)


def test_an_open_port_is_reached(tmp_path: Path) -> None:
    import socket

    with socket.create_server(("127.0.0.1", 0)) as server:
        assert Context(providers=(), data_dir=tmp_path).reaches("127.0.0.1", server.getsockname()[1])


def test_a_docker_client_without_an_engine_gets_the_engine_installed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    put(tmp_path, "etc/os-release", DEBIAN)
    put(tmp_path, "etc/ssl/certs/ca-certificates.crt")
    silent = {"docker version": (1, "Cannot connect to the Docker daemon")}
    alone = docker_and_go_checks.check_docker_running(machine(tmp_path, commands=silent, programs=("docker",)))
    assert (alone.ok, alone.packages, alone.engine) == (False, ("docker.io",), True)
    assert alone.hint == "apt-get install docker.io"
    both = docker_and_go_checks.check_docker_running(machine(tmp_path, commands=silent, programs=("docker", "dockerd")))
    assert (both.packages, both.hint) == ((), "dockerd")
    monkeypatch.setenv("DOCKER_HOST", "tcp://192.0.2.1:2376")  # another machine's engine: one of our own would not help
    assert docker_and_go_checks.check_docker_running(machine(tmp_path, commands=silent, programs=("docker",))).packages == ()


def test_a_spec_with_a_mirror_needs_neither_go_nor_the_release_server(tmp_path: Path) -> None:
    loaded = SimpleNamespace(spec=SimpleNamespace(artifacts=SimpleNamespace(mirror="https://mirror.test", source="auto")))
    found = docker_and_go_checks.check_go(machine(tmp_path, loaded=loaded))
    assert (found.ok, found.checked) == (True, False)
