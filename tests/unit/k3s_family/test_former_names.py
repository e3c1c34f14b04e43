"""Plugins that were written when `variant` had another name."""

from dataclasses import replace

from .clusters import K3S

FORMER = "flavour"


def test_plugin_may_set_former_name():
    own = replace(K3S.variant, name="own")
    assert type("Own", (type(K3S),), {FORMER: own})().variant is own


def test_plugin_may_read_former_name():
    assert getattr(K3S, FORMER) is K3S.variant
