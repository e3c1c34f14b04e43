"""Checks the Linux kernel features that containers need.

On other operating systems, Docker's virtual machine has its own kernel.
"""

from __future__ import annotations

from dataclasses import replace

from sloth.operations.doctor.finding_and_context_types import Context, Finding


def check_tun(context: Context) -> Finding:
    """Check the device that wireguard-go needs."""
    ok = context.path("dev/net/tun").exists()
    return Finding(
        id="tun",
        title="/dev/net/tun exists",
        ok=ok,
        detail="there" if ok else "missing",
        fix="load the kernel module tun",
        hint="modprobe tun",
        commands=(("modprobe", "tun"),),
    )


def check_wireguard(context: Context) -> Finding:
    """Check WireGuard: the kernel module is faster, wireguard-go is the fallback."""
    inside = (
        context.path("sys/module/wireguard").is_dir() or context.ask(context.which("modinfo") or "modinfo", "wireguard")[0] == 0
    )
    ok = inside or context.path("dev/net/tun").exists()
    how = "kernel module" if inside else "wireguard-go, over /dev/net/tun" if ok else "neither kernel module nor tun device"
    return Finding(
        id="wireguard",
        title="WireGuard is available",
        ok=ok,
        detail=how,
        fix="load the kernel module tun",
        hint="modprobe wireguard || modprobe tun",
        commands=(("modprobe", "tun"),),
    )


def check_ip_forwarding(context: Context) -> Finding:
    """Check IP forwarding, which nodes need to reach each other and the internet."""
    value = context.read("proc/sys/net/ipv4/ip_forward").strip()
    return Finding(
        id="ip-forward",
        title="IPv4 forwarding is on",
        ok=value == "1",
        detail=f"net.ipv4.ip_forward = {value or 'unknown'}",
        fix="turn on IPv4 forwarding",
        hint="sysctl -w net.ipv4.ip_forward=1",
        commands=(("sysctl", "-w", "net.ipv4.ip_forward=1"),),
    )


def check_overlay_fs(context: Context) -> Finding:
    """Check the overlay file system, which Docker and containerd need."""
    words = context.read("proc/filesystems").split()
    ok = "overlay" in words
    return Finding(
        id="overlay",
        title="overlay file system is available",
        ok=ok,
        detail="there" if ok else "not in /proc/filesystems",
        fix="load the kernel module overlay",
        hint="modprobe overlay",
        commands=(("modprobe", "overlay"),),
    )


def check_bridge_netfilter(context: Context) -> Finding:
    """Check br_netfilter, which pods need to reach Services on their own node."""
    loaded = context.path("proc/sys/net/bridge/bridge-nf-call-iptables").exists()
    ok = loaded or context.ask(context.which("modinfo") or "modinfo", "br_netfilter")[0] == 0
    state = "loaded" if loaded else "sloth loads it when nodes start" if ok else "not found; after a kernel update, reboot"
    return Finding(
        id="br-netfilter",
        title="br_netfilter is available",
        ok=ok,
        detail=state,
        fix="load the kernel module br_netfilter",
        hint="sudo modprobe br_netfilter",
        commands=(("modprobe", "br_netfilter"),),
    )


def check_kernel(context: Context) -> list[Finding]:
    """Run all checks of the kernel."""
    found = [
        check(context) for check in (check_overlay_fs, check_bridge_netfilter, check_tun, check_wireguard, check_ip_forwarding)
    ]
    detail = "determined by Docker's virtual machine"
    return found if context.linux else [replace(each, ok=True, checked=False, detail=detail) for each in found]
