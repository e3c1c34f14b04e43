"""Provides fakes and contract checks for the tests of users and plugin authors.

`FakeHost` stands in for a node, and raises `Unexpected` for a command without a handler. `FakeMachines` stands in for a provider.
"""

from sloth.testing.dry_run_script_steps import rehearse
from sloth.testing.fake_host import FakeHost, FakeHosts, Unexpected
from sloth.testing.fake_provider import FakeMachines

__all__ = ["FakeHost", "FakeHosts", "FakeMachines", "Unexpected", "rehearse"]
