"""A soft threshold needs a grace period, and a period is a duration. What a kubelet starts with stays valid."""

from types import SimpleNamespace

import pytest

from sloth.config.validate_spec import check_spec
from sloth.config.yaml_tree_with_positions import Mark, build_tree
from sloth.errors import ConfigError

SOFT = {"evictionSoft": {"memory.available": "200Mi"}}


def period(text):
    return {"evictionSoftGracePeriod": {"memory.available": text}}


def judge(cluster, *pools, kept=None):
    """Check a spec with these settings of the cluster's kubelets, and of each pool's."""
    entries = [
        {"name": f"pool{number}", "role": "worker" if number else "control-plane", "kubelet": settings}
        for number, settings in enumerate(pools or [{}])
    ]
    document = {"metadata": {"name": "shop"}, "spec": {"kubernetes": {"kubelet": {"config": cluster}}, "pools": entries}}
    return check_spec(build_tree(document, Mark("sloth.yaml", 1, 1)), ["sloth.yaml"], kept)


@pytest.mark.parametrize(
    "layers",
    [
        *([SOFT | period(text)] for text in ("1m", "1m30s", "0", "0s", ".5h", "500ms")),
        [SOFT, period("1m"), period("2m")],
        [period("1m"), SOFT, {}],
        [SOFT | period("soon"), period("1m")],
        [period("1m")],
        [{"evictionSoft": {"nodefs.available": "0%", "imagefs.available": "100%"}}],
        [{"logging": {"flushFrequency": "5s"}}],
        [{"logging": {"flushFrequency": 5000000000}}],
    ],
)
def test_what_the_kubelet_takes_is_valid(layers):
    assert judge(*layers).warnings == ()


@pytest.mark.parametrize(
    "layers",
    [
        *([SOFT | period(text)] for text in ("1Mi", "60", "1d", "-1m", "")),
        [SOFT],
        [{}, SOFT],
        [SOFT, period("1m"), {}],
        [SOFT | {"evictionSoftGracePeriod": {"nodefs.available": "1m"}}],
        [period("1Mi")],
        [{"logging": {"flushFrequency": "5Mi"}}],
    ],
)
def test_what_stops_the_kubelet_is_refused(layers):
    with pytest.raises(ConfigError) as caught:
        judge(*layers)
    assert caught.value.code == "config/kubelet-period"


def test_a_cluster_that_has_the_mistake_can_still_be_operated_but_none_gets_it():
    def keeping(settings):
        applied = {"spec": {"kubernetes": {"kubelet": {"config": settings}}, "pools": [{"name": "pool0"}]}}
        return SimpleNamespace(kept_minor=lambda *_: "", applied_document=lambda _: applied)

    assert "the cluster has it" in judge(SOFT, kept=keeping(SOFT)).warnings[0]
    with pytest.raises(ConfigError):
        judge(SOFT, kept=keeping(SOFT | period("60s")))
