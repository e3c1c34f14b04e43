"""Which volumes a deletion leaves, because they are on somebody else's server."""

from types import SimpleNamespace

import pytest

from sloth.api import Found
from sloth.pulumi.find_resources_only_in_state import find_moved_volumes

OURS, THEIRS = 1, 2


@pytest.mark.parametrize("stored", [OURS, THEIRS])
@pytest.mark.parametrize("live", [OURS, THEIRS, None])
def test_the_nodes_server_decides_whatever_the_state_has_learned(stored, live):
    disk = Found(kind="volume", id="7", name="data", node="work-1", token="Volume")
    server = Found(kind="server", id=str(OURS), name="work-1", node="work-1")
    state = [{"urn": "urn:pulumi:a::b::Volume::data", "type": "Volume", "id": "7", "inputs": {"serverId": stored}}]
    reader = SimpleNamespace(read=lambda *_: {"7": {"serverId": live}})
    assert find_moved_volumes([disk], [server], state, "serverId", reader) == ([disk] if live == THEIRS else [])
