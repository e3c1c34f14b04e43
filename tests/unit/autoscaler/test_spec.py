"""`autoscale` in a spec."""

import pytest

from sloth.config.load import load
from sloth.errors import ConfigError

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
        (ADDON, "", "needs its addon"),
        (ADDON, "autoscaler", "where sloth runs"),
        ("api: [198.51.100.0/24]", "api: [auto]", "would replace your address"),
        ("size: cx23", "token: {file: token}, size: cx23", "cannot follow the reference"),
    ],
)
def test_it_is_refused(old, new, why):
    assert why in problems(SPEC.replace(old, new))
