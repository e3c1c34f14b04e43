"""`autoscale` in a spec."""

import pytest
import yaml

from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.config.default_addons import with_defaults
from sloth.config.load import load
from sloth.errors import ConfigError
from sloth.model.autoscaler_server_placement import is_autoscaler_served_on_nodes
from sloth.runtime.state_sync.list_spec_local_actions import list_spec_effects

ADDON = "{name: autoscaler, values: {image: example.com/sloth:1, environment: {file: pod.env}}}"
SPEC = f"""apiVersion: sloth.dev/v1
kind: Cluster
metadata: {{name: demo}}
spec:
  access: {{ssh: [198.51.100.0/24], api: [198.51.100.0/24]}}
  addons: [{ADDON}]
  providers:
    hcloud: {{size: cx23, location: fsn1}}
  pools:
    - {{name: cp, role: control-plane, provider: hcloud, count: 1}}
    - {{name: work, role: worker, provider: hcloud, autoscale: {{min: 0, max: 3}}}}
"""


def spec_of(text):
    return load(["sloth.yaml"], texts={"sloth.yaml": text.encode()}).spec


def problems(text):
    with pytest.raises(ConfigError) as caught:
        spec_of(text)
    return "\n".join(each.summary for each in caught.value.problems or [caught.value])


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ("count: 1", "autoscale: {min: 1, max: 3}", "control-plane nodes, which cannot be autoscaled"),
        ("hcloud, auto", "ssh, hosts: [{name: a, address: 192.0.2.1}], auto", "existing hosts, which cannot"),
        ("min: 0", "min: 4", "below its `min`"),
        ("min: 0, ", "", "min"),
        ("max: 3", "max: 300", "301"),
        ("max: 3", "max: 3, resources: {cpu: many}", "cpu"),
        ("autoscale:", "count: 2, autoscale:", "takes no `count`"),
        ("autoscale: {min: 0, max: 3}", "count: 1", "no pool to scale"),
        ("hcloud, auto", "azure, size: Standard_D2s_v5, location: westeurope, auto", "does not report memory"),
        ("hcloud, auto", "local, auto", "from a pod"),
        (", environment: {file: pod.env}", "", "where sloth runs"),
        ("api: [198.51.100.0/24]", "api: [auto]", "would replace your address"),
        ("size: cx23", "token: {file: token}, size: cx23", "cannot follow the reference"),
    ],
)
def test_it_is_refused(old, new, why):
    assert why in problems(SPEC.replace(old, new))


SWITCH_ONLY = SPEC.replace(ADDON, "").replace("198.51.100.0/24", "auto")


@pytest.mark.parametrize(
    ("entry", "is_on_nodes"),
    [("", True), ("{name: autoscaler, values: {idleTime: 1m}}", True), ("{name: autoscaler, enabled: false}", False)],
)
def test_switch_alone_brings_the_addon_also_with_auto(entry, is_on_nodes):
    text = SWITCH_ONLY.replace("addons: []", f"addons: [{entry}]").replace("size: cx23", "outbound: [{port: 22}], size: cx23")
    spec = with_defaults(spec_of(text), None)
    # A copy of the state must not make this computer hand over its token unasked.
    assert any("autoscale" in effect.field for effect in list_spec_effects(yaml.safe_load(text))) == is_on_nodes
    assert (
        [each.enabled for each in spec.addons if each.name == "autoscaler"]
        == [is_on_nodes]
        == [is_autoscaler_served_on_nodes(spec)]
    )


def test_longhorn_beside_autoscaling_is_warned_of():
    spec = with_defaults(spec_of(SWITCH_ONLY.replace("addons: []", "addons: [longhorn]").replace("min: 0", "min: 3")), None)
    assert any("removing idle nodes" in text for text in list_addon_warnings(spec, spec.kubernetes.version))


@pytest.mark.parametrize(
    ("old", "new", "why"),
    [
        ("hcloud, auto", "local, auto", "cannot create machines of provider local"),
        ("size: cx23", "outbound: [{port: 23}], size: cx23", "could not log in to autoscaled nodes"),
        ("size: cx23", "image: ubuntu-22.04, size: cx23", "cannot run on ubuntu-22.04"),
        ("size: cx23", "bastion: {address: 192.0.2.1, user: ops}, size: cx23", "known_hosts for the bastion"),
    ],
)
def test_what_nodes_cannot_serve_is_refused(old, new, why):
    assert why in problems(SWITCH_ONLY.replace(old, new))
