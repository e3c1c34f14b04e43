"""A `docker` command over a JSON file: what provider `local` may ask of it, and nothing else.

Exit 97 and a line in `unexpected` for any argument that it does not know. `calls` lists every call.
"""

import fcntl
import io
import json
import os
import re
import sys

STATE = os.environ["FAKE_DOCKER"]
FLAGS = {"--privileged", "--interactive", "--rm", "--quiet", "--force", "--volumes", "--all", "--no-trunc", "-W", "-db", "-i"}
VALUES = {
    "--name", "--hostname", "--network", "--ip", "--publish", "--tmpfs", "--mount", "--label", "--cap-add", "--cap-drop",
    "--security-opt", "--device-cgroup-rule", "--device", "--stop-signal", "--entrypoint", "--user", "--filter", "--format",
    "--change", "--driver", "--subnet", "--gateway", "--signal", "--tail", "--tag", "--platform", "--opt",
}  # fmt: skip


class Unexpected(Exception):
    pass


def parse(words):
    options, rest = {}, []
    words = list(words)
    while words:
        word = words.pop(0)
        if rest:
            rest.append(word)
        elif word.startswith("--") and "=" in word:
            options.setdefault(word.split("=")[0], []).append(word.split("=", 1)[1])
        elif word in FLAGS:
            options[word] = [True]
        elif word in VALUES:
            options.setdefault(word, []).append(words.pop(0))
        elif word.startswith("-") and word != "-":
            raise Unexpected(word)
        else:
            rest.append(word)
    return options, rest


def labels_of(options):
    return dict(item.split("=", 1) for item in options.get("--label", []))


def matches(labels, options):
    for item in options.get("--filter", []):
        key, _, value = item.removeprefix("label=").partition("=")
        if key not in labels or (value and labels[key] != value):
            return False
    return True


def render(template, item):
    def value(match):
        expression = match[1]
        label = re.fullmatch(r'\(\.Label "(.+)"\)', expression)
        keys = {".ID": "id", ".State": "state", ".Image": "image", ".Names": "name", ".Mounts": "mounts"}
        if expression == ".Networks":  # tests/e2e has containers with a second one
            return json.dumps(",".join(item.get("options", {}).get("--network", [])))
        return json.dumps(item["labels"].get(label[1], "") if label else item[keys[expression]])

    return re.sub(r"{{json (.+?)}}", value, template)


def fail(text, status=1):
    sys.stderr.write(text + "\n")
    raise SystemExit(status)


def find(state, key):
    for item in state["containers"]:
        if key in (item["id"], item["name"]):
            return item
    return fail(f"Error response from daemon: No such container: {key}")


def list_connected(state, name):
    return [item for item in state["containers"] if name in item.get("options", {}).get("--network", [])]


def ps(state, options, rest):
    def mounts(item):  # docker/cli: cli/command/formatter/container.go, `Mounts`
        return ",".join(each["name"] for each in state["volumes"] if each["owner"] == item["id"])

    key, _, name = options.get("--filter", [""])[0].partition("=")
    if key == "network":
        return "\n".join(item["id"] for item in list_connected(state, name))
    found = [item for item in state["containers"] if matches(item["labels"], options)]
    return "\n".join(render(options["--format"][0], {**item, "mounts": mounts(item)}) for item in found)


def create(state, options, rest):
    name, image = options["--name"][0], rest[0]
    if image not in state["images"]:
        fail(f"No such image: {image}")
    if any(item["name"] == name for item in state["containers"]):
        fail(f"the container name {name} is in use")
    item = {
        "id": os.urandom(32).hex(), "name": name, "state": "created", "image": image, "files": {}, "options": options,
        "labels": {**state["images"][image], **labels_of(options)}, "command": rest[1:],
    }  # fmt: skip
    state["containers"].append(item)
    for mount in options.get("--mount", []):
        fields = dict(part.split("=", 1) for part in mount.split(","))
        label = fields["volume-label"].split("=", 1)
        state["volumes"].append({"name": os.urandom(32).hex(), "labels": {label[0]: label[1]}, "owner": item["id"]})
    return item["id"]


def cp(state, options, rest):
    import tarfile  # here, because this program starts thousands of times

    source, target = rest
    if source == "-":
        item = find(state, target.removesuffix(":/"))
        with tarfile.open(fileobj=io.BytesIO(sys.stdin.buffer.read())) as tar:
            for member in tar:
                content = tar.extractfile(member).read()
                if len(content) < 100_000:
                    item["files"][member.name] = [content.decode(), member.mode]
        return ""
    name, path = source.split(":/")
    item = find(state, name)
    if path not in item["files"]:
        fail("no such file")
    data = item["files"][path][0].encode()
    info = tarfile.TarInfo(os.path.basename(path))
    info.size = len(data)
    with tarfile.open(fileobj=sys.stdout.buffer, mode="w|") as tar:
        tar.addfile(info, io.BytesIO(data))
    return None


def start(state, options, rest):
    item = find(state, rest[0])
    for port in item["options"].get("--publish", []):
        number = int(port.split(":")[1])
        if number in state["busy_ports"]:
            fail(f"Bind for 127.0.0.1:{number} failed: port is already allocated")
    if item["name"] in state["stillborn"]:
        item["state"] = "exited"
    else:
        item["state"] = "running"
    return rest[0]


def rm(state, options, rest):
    for key in rest:
        item = find(state, key)
        state["containers"].remove(item)
        if "--volumes" in options:
            state["volumes"] = [volume for volume in state["volumes"] if volume["owner"] != item["id"]]
    return ""


def unpause(state, options, rest):
    find(state, rest[0])["state"] = "running"
    return ""


def kill(state, options, rest):
    find(state, rest[0]).setdefault("signals", []).append(options["--signal"][0])
    return ""


def logs(state, options, rest):
    return "the last words"


def info(state, options, rest):
    template = options["--format"][0]
    if "Mirrors" in template:
        return state["mirrors"]
    if "SecurityOptions" in template:  # moby: daemon/info.go, fillSecurityOptions
        return json.dumps(["name=seccomp,profile=builtin", *state["security"]])
    template = template.replace("{{.Driver}}", state.get("driver", "overlay2"))
    return template.replace("{{.NCPU}}", "8").replace("{{.CgroupVersion}}", state["cgroup"])


def container(state, options, rest):
    """`container inspect`, for limits: tests/lab has nodes with some."""
    verb, *rest, _, _ = rest  # the last two: --format TEMPLATE
    if verb != "inspect":
        raise Unexpected(verb)
    return "\n".join(json.dumps({"CpuQuota": 0, "Memory": 0, "MemorySwap": 0}) for key in rest if find(state, key))


def create_network(state, options, rest):
    if options["--subnet"][0] in state["foreign"]:
        fail("Pool overlaps with other one on this address space")
    if state["network_fault"]:
        fail(state["network_fault"])
    state["networks"].append({"name": rest[0], "subnet": options["--subnet"][0], "labels": labels_of(options)})


def network(state, options, rest):
    verb, *rest = rest
    options, rest = parse(rest)
    nets = state["networks"]
    if verb == "create" and options.get("--opt") == ["com.docker.network.bridge.enable_icc=false"]:
        if "engine" in state["loaders"]:  # moby: libnetwork/drivers/bridge, enableBrNfCallIptables
            state["kernel"].append("br_netfilter")
        nets.append({"name": rest[0], "subnet": "192.168.0.0/20", "labels": {}})
    elif verb == "inspect" and rest == ["bridge"]:
        return state["mtu"]
    elif verb == "create":
        create_network(state, options, rest)
    elif verb == "ls":
        return "\n".join(net["name"] for net in nets if matches(net["labels"], options))
    elif verb == "inspect":
        return "\n".join(json.dumps([{"Subnet": net["subnet"]}]) for net in nets if net["name"] in rest)
    elif verb == "disconnect":
        find(state, rest[1])["options"]["--network"].remove(rest[0])
    elif verb == "rm":
        if any(item["state"] == "running" for name in rest for item in list_connected(state, name)):
            fail("error while removing network: network has active endpoints")  # as Docker 20.10 does
        state["networks"] = [net for net in nets if net["name"] not in rest]
    else:
        raise Unexpected(verb)
    return ""


def volume(state, options, rest):
    verb, *rest = rest
    options, rest = parse(rest)
    if verb == "ls":
        return "\n".join(item["name"] for item in state["volumes"] if matches(item["labels"], options))
    if verb == "rm":
        state["volumes"] = [item for item in state["volumes"] if item["name"] not in rest]
        return ""
    raise Unexpected(verb)


def image(state, options, rest):
    verb, *rest = rest
    _, rest = parse(rest)
    if rest[0] not in state["images"]:
        fail(f"No such image: {rest[0]}")
    if verb == "inspect":
        return json.dumps(state["images"][rest[0]])
    if verb == "rm":
        del state["images"][rest[0]]
        return ""
    raise Unexpected(verb)


def build(state, options, rest):
    folder = rest[0]
    if sorted(os.listdir(folder)) != ["Dockerfile", "packages.txt"]:
        raise Unexpected(folder)
    if state["build_fault"]:
        fail(state["build_fault"])
    state["images"][options["--tag"][0]] = {}
    return ""


def import_(state, options, rest):
    state["imported"] = len(sys.stdin.buffer.read())
    state["platform"] = options["--platform"][0]  # docs.docker.com/reference/cli/docker/image/import
    if state["import_fault"]:
        fail(state["import_fault"])
    state["images"][rest[1]] = {}
    return ""


def tag(state, options, rest):
    state["images"][rest[1]] = state["images"][rest[0]]
    return ""


def run(state, options, rest):
    if options["--entrypoint"] == ["true"]:
        if "--privileged" in options and not state["privileged"]:
            fail("unable to apply caps: operation not permitted", 125)
        return ""
    if options["--entrypoint"] == ["sh"]:
        return "\n".join(state["kernel"])
    if options["--entrypoint"] == ["modprobe"]:
        if "modprobe" not in state["loaders"]:
            fail("bind source path does not exist: /lib/modules", 125)
        state["kernel"] += rest[2:]
        return ""
    raise Unexpected("run")


def version(state, options, rest):
    return state.get("arch", "amd64") if "--format" in options else state["version"]


def exec_(state, options, rest):
    name, *command = rest
    item = find(state, name)
    if command == ["true"] or command[:2] == ["sh", "-c"]:  # a note about an image that was imported
        return ""
    if command == ["sh", "-s"]:
        item.setdefault("programs", []).append(sys.stdin.read().splitlines()[0])
        return ""
    if command[:4] != ["ctr", "-n", "k8s.io", "images"]:
        raise Unexpected(" ".join(command))
    if command[4] == "import":
        item.setdefault("refs", []).append(sys.stdin.read().strip())
        return ""
    return "\n".join(item["refs"])


def commit(state, options, rest):
    item = find(state, rest[0])
    words = " ".join(options["--change"]).split()
    state["images"][rest[1]] = {**item["labels"], **dict(word.split("=", 1) for word in words if word.startswith("sloth."))}
    state["baked"] = item
    return ""


VERBS = {
    "ps": ps, "create": create, "cp": cp, "start": start, "rm": rm, "unpause": unpause, "kill": kill, "logs": logs,
    "info": info, "network": network, "volume": volume, "image": image, "build": build, "import": import_, "tag": tag,
    "run": run, "exec": exec_, "commit": commit, "version": version, "container": container,
}  # fmt: skip


def change(act):
    with open(STATE + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        with open(STATE) as handle:
            state = json.load(handle)
        try:
            return act(state)
        finally:
            with open(STATE, "w") as handle:
                handle.write(json.dumps(state))


def oven(options, rest):
    """A container that lives as long as its stdin."""

    def begin(state):
        state["calls"].append(["run", *options["--name"]])
        if state["oven_fault"]:
            fail(state["oven_fault"], 125)
        item = {
            "id": os.urandom(32).hex(), "name": options["--name"][0], "state": "running", "image": rest[0], "files": {},
            "labels": labels_of(options), "options": options,
        }  # fmt: skip
        state["containers"].append(item)

    change(begin)
    sys.stdin.buffer.read()
    name = options["--name"][0]
    change(lambda state: state.update(containers=[c for c in state["containers"] if c["name"] != name]))


def main():
    verb, *words = sys.argv[1:]
    options, rest = parse(words)
    if verb == "run" and options["--entrypoint"] == ["cat"]:
        return oven(options, rest)

    def act(state):
        state["calls"].append([verb, *words])
        try:
            if state["engine_fault"]:
                fail(state["engine_fault"])
            return VERBS[verb](state, options, rest)
        except (Unexpected, KeyError) as error:
            state["unexpected"].append(f"{' '.join(sys.argv[1:])}: {error!r}")
            return fail(f"unexpected: {error!r}", 97)

    answer = change(act)
    if answer is not None:
        print(answer)
    return None


main()
