"""Stands in for a pod network's eBPF programs. Run it in a lab's host: `python3 - tcx|tcx-head|tc|tc-auto|xdp INTERFACE`.

It translates PUBLISHED to the pod, and the answers of port 81 back. It sends packets for the pod straight to `lxc1`, past
netfilter. It attaches as Cilium (pkg/datapath/loader/tc.go, tcx.go) and Calico (felix/bpf/tc/attach.go) do: as a pinned link
at the tail of tcx, deleting all tc filters; or with tc, at priority 1 and handle 1, or at a priority that the kernel picks.
"""

import ctypes
import os
import socket
import struct
import subprocess
import sys

POD = "10.42.1.2"
PUBLISHED = "10.41.1.3"  # has the same checksum
CLUSTER_IP = "10.43.1.1"  # this too; the answers of port 82 get it


def call_bpf(command, layout, *values):
    buffers = [ctypes.create_string_buffer(value) if isinstance(value, bytes) else value for value in values]
    numbers = [each if isinstance(each, int) else ctypes.addressof(each) for each in buffers]
    attributes = ctypes.create_string_buffer(struct.pack(layout, *numbers), 128)
    number = 321 if os.uname().machine == "x86_64" else 280
    result = ctypes.CDLL(None, use_errno=True).syscall(number, command, attributes, 128)
    assert result >= 0, os.strerror(ctypes.get_errno())
    return result


def encode(operation, register=0, source=0, offset=0, constant=0):
    return struct.pack("BBhi", operation, source << 4 | register, offset, constant)


def to_word(address):
    return struct.unpack("i", socket.inet_aton(address))[0]


def build_program(side):
    body = []
    if side == "ingress":
        for address in (PUBLISHED, CLUSTER_IP):  # read the destination, compare, write
            body += [encode(0x61, 4, 2, 30), encode(0x56, 4, 0, 1, to_word(address)), encode(0x62, 2, 0, 30, to_word(POD))]
        arguments = enumerate([socket.if_nametoindex("lxc1"), 0, 0, 0], 1)
        redirect = [*(encode(0xB7, register, constant=value) for register, value in arguments), encode(0x85, constant=152)]
        body += [encode(0x61, 4, 2, 30), encode(0x56, 4, 0, len(redirect), to_word(POD)), *redirect]
    else:
        for port, address in ((81, PUBLISHED), (82, CLUSTER_IP)):
            body += [encode(0x69, 4, 2, 34), encode(0x56, 4, 0, 1, socket.htons(port)), encode(0x62, 2, 0, 26, to_word(address))]
    bounds = [encode(0x61, 2, 1, 76), encode(0x61, 3, 1, 80), encode(0xBF, 4, 2), encode(0x07, 4, constant=38)]
    return [encode(0xB7), *bounds, encode(0x2D, 4, 3, len(body)), *body, encode(0x95)]


def load(kind, code):
    return call_bpf(5, "IIQQ", kind, len(code), b"".join(code), b"")


def pin(descriptor):
    path = f"/sys/fs/bpf/plugin_{os.getpid()}_{descriptor}"
    call_bpf(6, "QI", path.encode(), descriptor)
    return path


def run(command, check=True):
    subprocess.run(command.split(), check=check)


def attach(way, interface):
    if not os.path.ismount("/sys/fs/bpf"):
        run("mount -t bpf none /sys/fs/bpf")
    if way == "xdp":
        run(f"ip link set {interface} xdpgeneric pinned {pin(load(6, [encode(0xB7, constant=2), encode(0x95)]))}")
        return
    for side, hook in (("ingress", 46), ("egress", 47)):
        program = load(3, build_program(side))
        if way.startswith("tcx"):
            pin(call_bpf(28, "IIII", program, socket.if_nametoindex(interface), hook, 8 if way == "tcx-head" else 0))
            run(f"tc qdisc delete dev {interface} clsact", check=False)
        else:
            place = "pref 1 handle 1" if way == "tc" else ""
            run(f"tc qdisc replace dev {interface} clsact")
            run(f"tc filter replace dev {interface} {side} {place} bpf da pinned {pin(program)}")


if __name__ == "__main__":
    attach(*sys.argv[1:])
