"""A stack whose stored provider settings clash with today's is run with the former ones."""

from types import SimpleNamespace

import pytest

from sloth import registry
from sloth.errors import MachinesError
from sloth.pulumi.stack import PulumiStack
from sloth.pulumi.translate_progress_events import Report
from sloth.pulumi.workspace import SCRATCH_KEY, Engine

# terraform-provider-azurerm, provider.go
CLASH = "provider property `skip_provider_registration` cannot be set at the same time as `resource_provider_registrations`"


@pytest.mark.parametrize(("text", "tried"), [(CLASH, [("none", ""), ("", "true")]), ("broken", [("none", "")])])
def test_only_that_clash_is_tried_again_and_only_once(text, tried, tmp_path, monkeypatch):
    azure = registry.provider("azure")
    engine = Engine(
        cloud="azure",
        project="shop",
        command=SimpleNamespace(signals=0),
        home=tmp_path,
        work=tmp_path,
        backend="",
        passphrase=SCRATCH_KEY,
        environment=azure.settings,
        former_settings=azure.former_settings,
    )
    seen = []

    def fail(stack, act):
        variables = stack.engine.variables()
        seen.append((variables["ARM_RESOURCE_PROVIDER_REGISTRATIONS"], variables["ARM_SKIP_PROVIDER_REGISTRATION"]))
        return Report(errors=[text]), Exception()

    monkeypatch.setattr(PulumiStack, "_attempt", fail)
    with pytest.raises(MachinesError):
        PulumiStack(engine, "azure").destroy()
    assert seen == tried
