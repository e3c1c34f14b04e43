"""`recover` asks and reports as every change of nodes does."""

import pytest

from tests.search.volumes import test_cases

COVERS = ("sloth/operations/recover", "sloth/cluster/lost_volumes.py")

pytestmark = pytest.mark.needs("openssl")
shop = test_cases.shop


def test_it_names_the_replacement_that_it_finishes_and_the_volume_that_moves(shop):
    shop.run("nodes replace work-2 --yes", lambda _: shop.world.state.load().node("work-2").leaving)
    host = shop.world.host("work-1")
    host.files.pop(f"{host.mesh.peers}/cp-1.conf")
    question = " ".join(test_cases.refused(shop, "recover", "usage/no-terminal").split())
    moves = shop.ask("recover --yes").get("moved_volumes", ())
    assert ("deleted and recreated: work-2" in question, [move["from"] for move in moves]) == (True, ["work-2"]), question
    assert shop.read("orders") == shop.files
