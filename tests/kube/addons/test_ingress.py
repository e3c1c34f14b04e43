"""Which clusters have an ingress, and what `sloth status` says of it."""

import pytest

from sloth.addon_manager.locate_ingress_controller import has_ingress
from sloth.model.common_command_options import Options
from sloth.model.spec import AddonSpec, ClusterSpec, KubernetesSpec
from sloth.operations.health.print_command_output import print_ingress

COVERS = ("sloth/operations/health/print_command_output.py",)


@pytest.mark.parametrize(
    ("distribution", "disabled", "addons", "expected"),
    [
        ("kubeadm", [], [], False),
        ("kubeadm", [], [AddonSpec(name="traefik")], True),
        ("kubeadm", [], [AddonSpec(name="traefik", enabled=False)], False),
        ("k3s", [], [], True),
        ("k3s", ["traefik"], [], False),
        ("rke2", [], [], True),
        ("rke2", ["rke2-ingress-nginx"], [], False),
        ("rke2", ["rke2-metrics-server"], [], True),
    ],
)
def test_it_comes_with_an_addon_or_the_distribution(distribution, disabled, addons, expected):
    kubernetes = KubernetesSpec(distribution=distribution, options={"disable": disabled})
    assert has_ingress(ClusterSpec(name="demo", kubernetes=kubernetes, addons=tuple(addons))) is expected


@pytest.mark.parametrize(
    ("addresses", "said"),
    [
        (None, ""),
        ({"http": "127.0.0.1:1", "https": "127.0.0.1:2"}, "ingress: http://127.0.0.1:1, https://127.0.0.1:2\n"),
        ({"http": "", "https": ""}, "ingress: this machine has no ports for it yet: sloth up --cluster demo\n"),
    ],
)
def test_status_names_the_ports_or_what_opens_them(addresses, said, capsys):
    print_ingress({"ingress": addresses}, Options(no_color=True, cluster="demo"))
    assert capsys.readouterr().out == said
