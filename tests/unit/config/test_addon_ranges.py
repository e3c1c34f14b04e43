"""An addon's range of Kubernetes versions: the upper bound warns, and only a known break refuses."""

from dataclasses import replace

import pytest
import yaml

from sloth.addon_manager import definition
from sloth.addon_manager.definition import catalogue, load_addon
from sloth.addon_manager.select_and_order_addons import chosen
from sloth.addon_manager.spec_warnings import list_addon_warnings
from sloth.config.default_addons import with_defaults
from sloth.config.starter_specs import list_spec_templates, render_starter_spec
from sloth.errors import ConfigError
from sloth.model.kubernetes_version_rules import format_minor_version
from sloth.model.saved_cluster_state import Record
from sloth.model.spec import AddonSpec, ClusterSpec
from tests.version_data import OWN

# No statement of their projects is known that covers the default Kubernetes. Only these may warn.
BEHIND = """calico cilium descheduler digitalocean-ccm envoy-gateway external-secrets
    gcp-csi hcloud-ccm hcloud-csi kube-vip kyverno monitoring"""


def spec_with(name, version=""):
    return ClusterSpec(name="demo", addons=(AddonSpec(name=name, version=version),))


@pytest.mark.parametrize("template", list_spec_templates())
def test_in_every_template_an_addon_is_the_newest_that_fits_and_warns_only_if_upstream_is_behind(template):
    spec = yaml.safe_load(render_starter_spec("demo", template))["spec"]
    version = spec.get("kubernetes", {}).get("version", ClusterSpec(name="demo").kubernetes.version)
    pinned = {entry["name"]: entry.get("version", "") for entry in spec.get("addons", ()) if isinstance(entry, dict)}
    for declared in catalogue():
        [found] = chosen(spec_with(declared.name, pinned.get(declared.name, "")), version)
        usable = [release.version for release in declared.usable_releases(version)]
        assert found.release.version == max(usable, key=lambda text: [*map(int, text.lstrip("v").split("."))])
        assert declared.name in BEHIND.split() or not declared.untested_warning(found.release, version)


@pytest.mark.parametrize("minor", range(29, 41))
def test_a_release_is_installed_or_refused_but_never_dropped_or_replaced(minor):
    for declared in catalogue():
        for release in declared.releases:
            spec = spec_with(declared.name, release.version)
            first, last = (int(bound[2:]) for bound in release.kubernetes)
            if minor < first:
                with pytest.raises(ConfigError, match=declared.name):
                    chosen(spec, f"1.{minor}")
                continue
            assert [found.release for found in chosen(spec, f"v1.{minor}.2+k3s1")] == [release]
            assert ("untested" in str(list_addon_warnings(spec, f"1.{minor}"))) == (minor > last)


@pytest.mark.parametrize("version", OWN.releases["kubeadm"])
def test_an_addon_that_is_tied_to_a_minor_follows_to_every_listed_one(version):
    tied = [declared for declared in catalogue() if all(len(set(release.kubernetes)) == 1 for release in declared.releases)]
    assert "autoscaler" in [declared.name for declared in tied]
    for declared in tied:
        for installed in ("", *(release.version for release in declared.releases)):
            assert declared.release(version, installed).kubernetes[0] == format_minor_version(version), declared.name


def test_a_known_break_is_refused_with_its_reason(monkeypatch):
    kured = load_addon("kured")
    broken = replace(kured.releases[0], broken_since="1.50", broken_reason="its API is gone")
    monkeypatch.setattr(definition, "load_addon", lambda _: replace(kured, releases=(broken,)))
    assert chosen(spec_with("kured"), "1.49")
    with pytest.raises(ConfigError) as caught:
        chosen(spec_with("kured"), "1.50")
    assert "its API is gone" in caught.value.detail


@pytest.mark.parametrize(
    ("name", "installed", "expected"), [("cert-manager", "v1.20.2", "v1.20.2"), ("aws-ccm", "v1.35.2", "v1.36.1")]
)
def test_an_installed_release_stays_unless_it_belongs_to_one_minor(name, installed, expected):
    spec = with_defaults(spec_with(name), Record(cluster="demo", addons={name: installed}))
    assert f"{name} {expected}" in [found.title for found in chosen(spec, "1.36")]
