"""The real controller binds the claims of `volumes adopt` and `volumes restore --into`."""

import pytest

from sloth.cluster.volume_restore.create_local_pv_and_pvc import CreateClaim
from sloth.errors import UsageError
from sloth.kube import Client
from sloth.model.node_step_types import Result
from sloth.model.phase_and_request_types import Api
from tests.search.objects.cluster import make, wait_until
from tests.unit.phases import orders

pytestmark = pytest.mark.kube


def run(client, **fields):
    phase = CreateClaim(node="cp-1", path="/opt/copy", **fields).run(orders.cluster("cp-1", joined=("cp-1",)))
    answer = None
    with pytest.raises(StopIteration):
        while True:
            order = phase.send(answer)
            answer = order.work(client, None) if isinstance(order, Api) else {"cp-1": Result(out=str(2**20 + 1))}


@pytest.mark.parametrize(("like", "size"), [("old", "5Gi"), ("deleted", "2Gi")])
def test_claim_is_bound_also_after_it_was_deleted_once(cluster, like, size):
    space = f"beside-{like}"
    fields = {"claim": f"{space}/new", "volume": f"pvc-{space}", "like": f"{space}/{like}"}
    with Client(cluster.connection) as client:
        with pytest.raises(UsageError, match="does not exist"):
            run(client, **fields, fill=lambda: pytest.fail("a folder was filled for a claim without a namespace"))
        client.create(make("Namespace", space))
        spec = {"accessModes": ["ReadWriteOncePod"], "resources": {"requests": {"storage": "5Gi"}}, "storageClassName": "slow"}
        client.create(make("PersistentVolumeClaim", "old", space, spec=spec))
        for _ in range(2):
            run(client, **fields)
            capacity = wait_until(lambda: client.get("pvc", "new", space)["status"].get("capacity"), "the claim is not bound")
            assert capacity == {"storage": size}
            client.delete("pvc", "new", space)
            wait_until(lambda: client.get("pv", fields["volume"])["status"]["phase"] == "Released", "the claim stays")
        client.delete("pv", fields["volume"])
