"""Generates four weeks of resource usage for the demo's nodes, with a filling disk, a memory leak and a busy hour."""

from __future__ import annotations

import math
import random
import re
import time
import zlib
from collections.abc import Iterator
from typing import Any

from sloth.analytics.parse_usage_history import DAY, HOUR
from sloth.applications.render import PART_OF
from sloth.applications.render_site_ingress import build_traefik_name
from sloth.demo.fake_metrics_server import estimate_usage
from sloth.demo.shop_manifests import MACHINES, Machine
from sloth.kube.workloads.quantity import parse_quantity

Object = dict[str, Any]
_DAYS, _MIB = 28, 1024  # sizes are in KiB
DISK = 80_000  # MiB
_LEAKING, _LEAK = "checkout", 6 * _MIB  # a day


def render_history(pods: list[Object], now: float) -> dict[str, str]:
    """Return the simulated output of `read-history.sh` for each node."""
    texts = {}
    for machine in MACHINES:
        own = [each for each in pods if each["spec"].get("nodeName") == machine.name]
        lines = [
            f"now {now:.0f}",
            "mounts / /var/lib/containerd",
            *_render_node_samples(machine, len(own), now),
            *_render_container_samples(own, now),
        ]
        texts[machine.name] = "\n".join(lines)
    return texts


def render_samples(file: str, ages: range, namespace: str, pods: list[Object], claims: list[Object]) -> dict[str, str]:
    """Return the simulated output of `read-samples.sh` for each node. The current pods also stand in for earlier pods."""
    texts, now = {}, int(time.time())
    for machine in MACHINES:
        own = [pod for pod in pods if pod["spec"].get("nodeName") == machine.name]
        if file == "nodes":
            lines = (line.split(" ", 2) for line in _render_node_samples(machine, len(own), now))
            samples = {now - int(at): re.sub(r"disk:\S+", r"\g<0>/0", values) for _, at, values in lines}
        elif file in ("pods", "traffic"):
            started = [pod for pod in own if pod["metadata"]["namespace"] == namespace and pod["status"]["phase"] == "Running"]
            samples = {age: " ".join(_render_pod_sample(pod, now, age) for pod in started) for age in ages}
        else:
            bound = [claim for claim in claims if claim.get("status", {}).get("capacity")]
            samples = {age: " ".join(_render_volume_sample(claim, age) for claim in bound) for age in ages}
        texts[machine.name] = "\n".join(f"sample {age} {samples[age]}" for age in ages)
        if file == "traffic":
            sites = {pod["metadata"].get("labels", {}).get(PART_OF) for pod in pods if pod["metadata"]["namespace"] == namespace}
            services = [build_traefik_name(namespace, site, "http") for site in sites if site]
            texts[machine.name] += "".join(f"\ntraffic {age} {_render_traffic_sample(services, now - age, age)}" for age in ages)
    return texts


def _render_traffic_sample(services: list[str], at: float, age: int) -> str:
    """Render one node's share of the simulated requests, whose rate follows a daily cycle.

    The samples from about half an hour ago include slow and failed requests.
    """
    noise, is_failing = random.Random(at // 300).uniform(0.9, 1.1), 1500 <= age < 2100  # noqa: S311
    requests = (30 + 12 * math.sin(2 * math.pi * at / DAY)) * noise
    failed, milliseconds = requests * 0.08 * is_failing, requests * (190 if is_failing else 45) * noise
    amounts = {"200": requests - failed, "502": failed, "timed": requests, "ms": milliseconds}
    return " ".join(["traefiks=1", *(f"{service}/{key}={value:.2f}" for service in services for key, value in amounts.items())])


def _render_pod_sample(pod: Object, now: float, age: int) -> str:
    name = pod["metadata"]["name"]
    used = [estimate_usage(name + container["name"], now - age / 24) for container in pod["spec"]["containers"]]  # a wave a day
    return f"{name}={sum(cpu for cpu, _ in used):.1f}/{sum(memory for _, memory in used) * _MIB:.0f}/1"


def _render_volume_sample(claim: Object, age: int) -> str:
    size = int(parse_quantity(claim["status"]["capacity"].get("storage"))) // 1024
    return f"volume:{claim['spec'].get('volumeName')}={size * (0.4 - 0.005 * age / DAY):.0f}/{size}/0"


def get_disk_usage(machine: Machine) -> int:
    """Return the machine's current disk usage in MiB."""
    return {"worker-1": 50_000, "worker-2": 69_500}.get(machine.name, 16_000 + 4_000 * MACHINES.index(machine))


def _render_node_samples(machine: Machine, pods: int, now: float) -> Iterator[str]:
    noise, used = random.Random(machine.name).gauss, get_disk_usage(machine)  # noqa: S311
    for ago in (*range(_DAYS * DAY, DAY, -HOUR), *range(DAY, -1, -300)):
        days, rush = ago / DAY, max(0.0, math.sin(2 * math.pi * (now - ago) / DAY))
        disk = (used + 300 * rush + noise(0, 40)) * _MIB
        if machine.name == "worker-1":
            disk = (used - 600 * days + 600 * rush + noise(0, 120) + 6_000 * (9 < days < 11)) * _MIB
        elif machine.name == "worker-2":
            disk = (used - 200 * days + noise(0, 60)) * _MIB
        if not ago:
            disk = used * _MIB
        cpu = machine.cpus * (0.1 + 0.15 * rush + abs(noise(0, 0.01)))
        cpu += 2.2 * (machine.name == "worker-1" and 3 * HOUR < ago < 4 * HOUR)
        memory = (1_200 + 250 * pods + 150 * rush + noise(0, 15)) * _MIB
        etcd = f" etcd={(180 - days + noise(0, 1)) * _MIB:.0f}" if machine.role == "control-plane" else ""
        sizes = f"disk:/={disk:.0f}/{DISK * _MIB} memory={memory:.0f}/{machine.memory_gib << 20}"
        yield f"node {now - ago:.0f} {sizes} cpu={cpu:.3f}/{machine.cpus} pods={pods}{etcd}"


def _render_container_samples(pods: list[Object], now: float) -> Iterator[str]:
    for pod in pods:
        for name in (each["name"] for each in pod["spec"]["containers"]):
            seed = zlib.crc32(name.encode())
            for ago in range(_DAYS):
                used = (70 + seed % 130) * _MIB + (_LEAK * (_DAYS - ago) + 150 * _MIB) * (name == _LEAKING)
                high, mean = (210, 60) if name == "storefront" else (125 + seed % 40, 90)
                place = f"{pod['metadata']['namespace']} {pod['metadata']['name']} {name}"
                yield f"container {int(now // DAY) - ago} {place} {used + 8 * _MIB} {used} {high} {mean}"
