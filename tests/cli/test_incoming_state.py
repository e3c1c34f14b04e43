"""What leaves a computer with the copy of the state, and what may come back in with it."""

import gzip
import json
import re
from dataclasses import replace
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

from sloth import registry
from sloth.backup.query_node_volumes import KeptVolume, list_kept_volumes, with_kept_volume
from sloth.backup.state_entries import with_keys
from sloth.config.load import load
from sloth.config.schema_assembly import assemble_schema, resolve_ref
from sloth.errors import StateError
from sloth.model.common_command_options import Options
from sloth.model.local_volume_types import VolumeCopy
from sloth.model.pending_change import PendingChange
from sloth.model.saved_cluster_state import Record
from sloth.model.secret import Secret
from sloth.model.spec import AutoscaleSpec
from sloth.node_setup.custom.save_values_for_autoscaler import collect_host_values
from sloth.runtime.list_file_and_env_references import list_references
from sloth.runtime.state_sync.list_spec_local_actions import FIELDS, list_spec_effects
from sloth.runtime.state_sync.local_only_data import restore_local_data
from sloth.runtime.state_sync.replica_checks import list_new_effects
from sloth.runtime.state_sync.replica_format import collect_applied_files, make_replica_header, pack_replica, unpack_replica
from sloth.state.export_file import Export, dump_export
from tests.cli.test_two_computers import team  # noqa: F401
from tests.unit.backup.material import keys

COVERS = (
    "sloth/runtime/state_sync/replica_checks.py",
    "sloth/runtime/state_sync/local_only_data.py",
    "sloth/runtime/state_sync/list_spec_local_actions.py",
    "sloth/runtime/state_sync/inspect_pulumi_state.py",
    "sloth/runtime/state_sync/replica_format.py",
    "sloth/runtime/list_file_and_env_references.py",
)

EMPTY = Record(cluster="demo")
SPEC = """
apiVersion: sloth.dev/v1
kind: Cluster
metadata: {name: demo}
spec:
  providers: {hcloud: {token: {file: app/token}, size: cx23, location: fsn1}}
  backup: {to: "s3://shop/demo?region=eu-central-1", accessKey: {env: BUCKET}, secretKey: {env: BUCKET}}
  addons: [{name: app, path: app}]
  host:
    files: [{path: /etc/token, content: {file: app/token}}]
    commands: [{run: "true", unless: "true", env: {A: {env: HCLOUD_TOKEN}, B: {env: BUCKET}, C: {env: GREETING}}}]
  pools:
    - {name: cp, role: control-plane, provider: hcloud}
    - {name: work, role: worker, provider: hcloud}
"""
# Fields that may look like a path, an address or a command, and that only nodes, clouds or the cluster act on.
ELSEWHERE = """
    access.oidc.certificateAuthority access.oidc.clientId access.oidc.*Claim access.oidc.*Prefix access.oidc.scopes.?
    addons.? addons.?.ignore.* addons.?.login.username addons.?.patches.* addons.?.ref assistant.model.name backup.schedule
    backup.volumes.* git.branch *host.commands.* *host.files.* *host.sysctl.? kubernetes.*.args.? kubernetes.config.*
    kubernetes.disable.? kubernetes.registries.* maintenance.window mesh.links.?.services.? mesh.relays.? mesh.trusted.?
    mesh.tailscale.server network.certificateAuthorities.? network.proxy.* pools.?.hosts.?.hostKey pools.?.labels.?
    pools.?.taints.? pools.?.volumes.?.mount p*.size p*.size.? p*.location p*.location.? p*.image providers.*.network
    *.openstack.region *.openstack.credentialId *.openstack.user *.openstack.project *.openstack.domain
    *.openstack.externalNetwork *.openstack.dnsServers.? *.openstack.volumeType scan.exceptions.*
"""


@pytest.fixture
def options(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Options(state_dir=tmp_path / "data")


def make_stack(plugin="hcloud", **inputs):
    kind = f"pulumi:providers:{plugin}"
    provider = {"urn": f"urn:pulumi:hcloud::sloth-demo::{kind}::default", "type": kind, "inputs": inputs, "outputs": inputs}
    return json.dumps({"checkpoint": {"latest": {"resources": [provider]}}}).encode()


def with_stack(data):
    return Export(record=EMPTY, stacks={"hcloud.json": data})


def with_fields(**fields):
    return Export(record=replace(EMPTY, **fields))


def with_host(**host):
    return Export(record=EMPTY.with_node("cp-1", host={"address": "192.0.2.1", "port": 22, "user": "root", **host}))


def test_no_canary_is_in_the_copy_and_the_owner_gets_all_back(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, value in {"HCLOUD_TOKEN": "canary-cloud", "BUCKET": "canary-bucket", "GREETING": "hello-hosts"}.items():
        monkeypatch.setenv(name, value)
    Path("app").mkdir()
    for name, text in {"sloth.yaml": SPEC, "app/token": "canary-file", "app/web.yaml": "kind: Service"}.items():
        Path(name).write_text(text)
    loaded, key = load(["sloth.yaml"]), Secret("the-backup-key")
    scaled = replace(loaded.spec, pools=(replace(loaded.spec.pool("work"), autoscale=AutoscaleSpec(min=1, max=2)),))
    own = replace(EMPTY, document=loaded.raw, host_values=collect_host_values(scaled, EMPTY))
    volume = VolumeCopy(volume="v", claim="a/b", node="work-1", path="/v", file="v", taken=1, size=1, sha256="0")
    own = with_kept_volume(with_keys(own, replace(keys(), key=key)), KeptVolume(copy=volume, key=key, place=""))
    Path("app/export.json").write_bytes(dump_export(Export(record=own), None))
    stacks = {"hcloud.json.gz": gzip.compress(make_stack(token="canary-plugin", version="1"))}

    copy = unpack_replica(pack_replica(replace(collect_applied_files(loaded).export, record=own, stacks=stacks)), "cp-1")
    everything = b"".join([dump_export(copy, None), *copy.files.values(), *map(gzip.decompress, copy.stacks.values())])
    assert b"canary-" not in everything and b"hello-hosts" in everything and b"kind: Service" in everything
    back, colleagues = restore_local_data(copy.record, own), restore_local_data(copy.record, EMPTY)
    assert (back.host_values, list_kept_volumes(back)) == (own.host_values, list_kept_volumes(own))
    assert make_replica_header(own) == make_replica_header(back) == make_replica_header(colleagues)
    assert list_kept_volumes(colleagues)[0].require_key() == key


def list_schema_fields(schema, node, path=()):
    """Yield each field's path, and its schema; None for a reference."""
    if not isinstance(node, dict):
        return
    if node.get("$ref") == "#/$defs/secret":
        yield path, None
        return
    node = resolve_ref(schema, node)
    yield path, node
    for name, child in [*node.get("properties", {}).items(), ("*", node.get("additionalProperties")), (0, node.get("items"))]:
        yield from list_schema_fields(schema, child, (*path, name))
    for child in [node.get("then"), node.get("else"), *node.get("allOf", ()), *node.get("anyOf", ()), *node.get("oneOf", ())]:
        yield from list_schema_fields(schema, child, path)


def test_every_field_that_may_act_on_this_computer_is_classified():
    schema = assemble_schema(registry.names("providers"), registry.names("distributions"))
    known = [*ELSEWHERE.split(), *FIELDS, *(f"{field}.*" for field in FIELDS)]
    samples = ("/a/b", "../a", "a/b", "~/a", "file:///a", "https://a.example", "sh -c a")
    unclassified = set()
    for path, node in list_schema_fields(schema, schema["properties"]["spec"]):
        field = ".".join(map(str, path))
        if node is None:
            document = {"file": "a"}
            for step in reversed(("spec", *path)):
                document = [document] if step == 0 else {step: document}
            assert list(list_spec_effects(document)) and list(list_references(document)), field
        elif "string" in node.get("type", ()) and "enum" not in node:
            is_free = any(re.search(node.get("pattern", ""), sample) for sample in samples)
            if is_free and not any(fnmatchcase(field, pattern) for pattern in known):
                unclassified.add(field)
    assert not unclassified, "add them to FIELDS of list_spec_local_actions.py, or to ELSEWHERE"


@pytest.mark.parametrize(
    "copy",
    [
        with_fields(document={"spec": {"backup": {"to": "file:///marker"}}}),
        with_fields(document={"spec": {"addons": [{"name": "a", "values": {"file": ["marker"], "b": 1}}]}}),
        with_fields(goal=PendingChange(document={"spec": {"git": {"token": {"vault": "marker#a"}}}})),
        Export(record=EMPTY, spec=("a", "b"), files={"a": b"spec: {}", "b": b"spec: {git: {token: {sops: marker}}}"}),
        unpack_replica(
            pack_replica(Export(record=EMPTY, spec=("a",), files={"a": "spec: {git: {token: {sops: marker}}}".encode("utf-32")})),
            "",
        ),
        with_host(notes={"sudoPassword": {"command": ["echo", "marker"]}}),
        with_host(notes={"name": "alias", "inSpec": [], "keyFiles": ["marker", "/home/colleague/key"]}),
        with_stack(make_stack("marker")),
        with_stack(make_stack(endpoint="https://marker.example")),
        with_stack(make_stack(__internal={"pluginDownloadURL": "https://marker.example"})),
    ],
)
def test_effect_is_listed_but_not_on_a_node(options, copy, monkeypatch):
    Path("marker").touch()
    [line] = list_new_effects(options, copy, EMPTY)
    assert "marker" in line
    assert not list_new_effects(options, Export(record=copy.record), copy.record)
    monkeypatch.setenv("SLOTH_NODE", "cp-1")
    assert not list_new_effects(options, copy, EMPTY)


def test_known_secret_in_another_field_and_unreadable_stacks_are_listed(options):
    own = replace(EMPTY, document={"spec": {"git": {"token": {"env": "A"}}}})
    moved = with_fields(document={"spec": {"notify": {"url": {"env": "A"}}}})
    for copy in (moved, with_stack(b"\x28\xb5\x2f\xfd"), with_stack(make_stack().replace(b'"urn"', b'"URN"'))):
        assert list_new_effects(options, copy, own)


def test_stack_of_the_real_engine_passes_unchanged(options):
    stack = json.loads((Path(__file__).parents[1] / "clouds/stored/vultr-60eb651f.json").read_text())["stack"]
    copy = with_stack(json.dumps(stack, indent=4).encode())
    assert not list_new_effects(options, copy, EMPTY)
    assert unpack_replica(pack_replica(copy), "cp-1").stacks == copy.stacks


@pytest.mark.parametrize(
    "copy",
    [
        with_fields(kubeconfig=Secret("users: [{name: demo-admin, user: {exec: {command: echo}}}]")),
        with_fields(kubeconfig=Secret("contexts: [{name: demo, context: {user: prod-admin}}]")),
        with_fields(backup={"way_back": {"kubeconfig": Secret("users: [{user: {tokenFile: a}}]")}}),
        with_fields(backup={"volumes": [{"copy": {"file": "../a"}}]}),
        with_fields(components={"1.37.0": {"etcd": "../a"}}),
        with_fields(document={"metadata": {"name": "prod"}}),
        with_fields(kubeconfig="no secret"),
        Export(record=EMPTY.with_node("../a")),
        with_host(notes={"jumps": [{"address": "$(true)"}]}),
        with_stack(make_stack("pulumi-python")),
        with_stack(make_stack(a={"4dabf18193072939515e22adb298388d": "c44067f5952c0a294b673a41bacd8c17", "path": "a"})),
        with_stack(b'{"checkpoint": {"latest": {"secrets_providers": {"type": "cloud"}}}}'),
    ],
)
def test_what_sloth_never_writes_is_refused(options, copy):
    with pytest.raises(StateError) as caught:
        list_new_effects(options, copy, EMPTY)
    assert caught.value.code == "state/refused"


@pytest.mark.parametrize("way_on", ["pull", "refresh"])
def test_new_command_waits_for_consent(world, team, way_on):  # noqa: F811
    laptop, desktop = team()
    old, before = world.spec.read_text(), desktop.record
    new = f"{old}  git: {{token: {{command: [echo, marker]}}}}\n"
    world.spec.write_text(new)
    laptop.must("up --yes")
    world.spec.write_text(old)
    error = desktop.fails("up --yes")
    assert error["code"] == "state/unapproved" and 'runs ["echo", "marker"]' in error["detail"]
    assert "marker" in desktop.fails("state refresh")["detail"]
    assert desktop.record == before
    if way_on == "pull":
        world.spec.write_text(new)
    desktop.must("up" if way_on == "pull" else "state refresh --yes")
    assert desktop.record.document == laptop.record.document
