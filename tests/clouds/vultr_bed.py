"""sloth's client for Vultr's servers before the fake API, without the engine, and with a clock that only pretends."""

from __future__ import annotations

from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any

import pytest

from sloth import registry
from sloth.pulumi.cloud_api_client import PluginApi
from tests.clouds import strict
from tests.clouds.fakes import rest, vultr

KEY = "vultr-key-Hq72mXa"


@dataclass
class Bed:
    """An account with a cluster's network, and no server yet."""

    fake: Any
    servers: Any
    wanted: dict[str, Any]  # the server as the program declares it
    sent_at: list[float]  # of each request, by the pretended clock

    def sent(self, method: str) -> list[Any]:
        """Return the requests of a method."""
        return [request for request in self.fake.api.requests if request.method == method]


@pytest.fixture
def bed(monkeypatch):
    now, sent_at = [0.0], []

    class Timed(PluginApi):
        def send(self, *request):
            sent_at.append(now[0])
            return super().send(*request)

    clock = SimpleNamespace(monotonic=lambda: now[0], sleep=lambda seconds: now.__setitem__(0, now[0] + seconds))
    cloud = registry.provider("vultr")
    monkeypatch.setattr(cloud._part("client"), "time", clock)
    monkeypatch.setenv("VULTR_API_KEY", KEY)
    fake = strict.made("vultr", strict.plan_of("vultr", "single"))
    (server,) = fake.all(vultr.INSTANCE)
    fake.forget([server])
    fake.catch_up()
    wanted = server.inputs | {"tags": sorted({*server["tags"], "sloth:id:ours"})}
    with rest.serve(fake):
        yield Bed(fake, cloud.direct_resources(Timed())[vultr.INSTANCE], wanted, sent_at)
    fake.assert_strangers_unchanged()
