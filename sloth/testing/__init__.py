"""Provides fakes and contract checks for the tests of users and plugin authors.

`FakeHost` stands in for a node, and raises `Unexpected` for a command without a handler. `FakeMachines` stands in for a provider.
"""

from sloth.testing.host import FakeHost, FakeHosts, Unexpected
from sloth.testing.machines import FakeMachines
from sloth.testing.script import rehearse

__all__ = ["FakeHost", "FakeHosts", "FakeMachines", "Unexpected", "rehearse"]
