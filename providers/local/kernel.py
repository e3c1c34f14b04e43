"""Prepares Docker's kernel, which all nodes share: loads the required modules, and detects which mode kube-proxy can use."""

from __future__ import annotations

from importlib.resources import files

from sloth.api import MachinesError

from .docker import Docker
from .profile import IPTABLES, NFTABLES, run_options

_MODULES = ("overlay", "br_netfilter")
_NETWORK = "sloth-br-netfilter"


def prepare_kernel(docker: Docker, image: str, mode: str) -> str:
    """Load missing kernel modules, and return the mode that kube-proxy can use.

    A reboot unloads the modules, so call this function whenever nodes start. Raises MachinesError.
    """
    features = _probe_kernel_features(docker, image, mode)
    if not features.issuperset(_MODULES):
        _load_modules_with_docker(docker)
        _load_modules_with_modprobe(docker, image, mode)
        features = _probe_kernel_features(docker, image, mode)
    missing = [name for name in _MODULES if name not in features]
    if missing:
        raise MachinesError(
            "local/kernel-module",
            f"cannot load {' and '.join(missing)} into the kernel that Docker runs on",
            detail="nodes share the kernel of this machine, or of Docker's virtual machine; after a kernel update, reboot first",
            hint=f"sudo modprobe -a {' '.join(missing)}",
        )
    return _choose_proxy_mode(features)


def _choose_proxy_mode(features: set[str]) -> str:
    if features >= {"nft_nat", "nft_fib_ipv4", "nft_numgen"}:
        return NFTABLES
    if features >= {"nft_nat", "xt_statistic"}:
        return IPTABLES
    missing = [name for name in ("nft_nat", "nft_fib_ipv4", "nft_numgen", "xt_statistic") if name not in features]
    raise MachinesError(
        "local/kernel-netfilter",
        f"the kernel that Docker runs on lacks {', '.join(missing)}",
        detail="pods need nft_nat; Services need nft_fib_ipv4 and nft_numgen, or else xt_statistic",
        hint="update Docker Desktop or this machine's kernel, and restart it; in WSL 2: wsl.exe --update",
    )


def _probe_kernel_features(docker: Docker, image: str, mode: str) -> set[str]:
    script = (files("sloth.templates") / "local" / "kernel.sh").read_bytes()
    options = ("--rm", "--interactive", *run_options(mode), "--network", "none", "--entrypoint", "sh")
    return set(docker.call("run", *options, image, "-s", stdin=script).split())


def _load_modules_with_docker(docker: Docker) -> None:
    """Make Docker load br_netfilter by creating a temporary network with inter-container communication disabled.

    Since 27.3, Docker loads the module only for such a network (moby: libnetwork/drivers/bridge).
    """
    docker.attempt("network", "create", "--opt", "com.docker.network.bridge.enable_icc=false", _NETWORK)
    docker.attempt("network", "rm", _NETWORK)


def _load_modules_with_modprobe(docker: Docker, image: str, mode: str) -> None:
    """Load the modules with modprobe, for a Docker that is older or does not manage the firewall.

    Fails if the modules are not in /lib/modules, as on NixOS.
    """
    modules = "type=bind,src=/lib/modules,dst=/lib/modules,readonly"
    options = ("--rm", *run_options(mode), "--network", "none", "--mount", modules, "--entrypoint", "modprobe")
    docker.attempt("run", *options, image, "-a", *_MODULES)
