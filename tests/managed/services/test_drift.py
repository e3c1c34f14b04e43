"""Changes to a managed cluster in the console, and sizes that the cloud refuses."""

from __future__ import annotations

import json

from tests.clouds.fakes.rules import Unfinished
from tests.managed.services.samples import SIZES, plugins
from tests.managed.services.test_fields import sloth  # noqa: F401  a fixture


def test_an_opened_api_is_drift_and_is_closed(sloth, name):  # noqa: F811
    shop, run = sloth
    assert not run("up").get("errors")
    token = plugins(name)[0].cluster_type
    (cluster,) = shop.fake.all(token)
    allowed = list(shop.fake.sources(cluster))
    shop.fake.edit(cluster, **json.loads(json.dumps(cluster.inputs).replace(allowed[0], "0.0.0.0/0")))
    if name != "gke":  # Google's plugin does not show the labels of others
        shop.fake.edit(cluster, tags={**cluster["tags"], "owner": "finance"})
    assert f"update cluster {cluster.name}" in [row["what"] for row in run("status --drift")["data"]["drift"]]
    assert not run("up").get("errors")
    assert list(shop.fake.sources(shop.fake.all(token)[0])) == allowed
    assert name == "gke" or shop.fake.all(token)[0]["tags"]["owner"] == "finance"
    assert run("status --drift")["data"]["drift"] == []


def test_a_refused_pool_is_deleted_and_gets_the_next_size(shop, name, monkeypatch):
    scarce, other = SIZES[name]
    create = shop.fake.create

    def refuse_late(token, called, inputs):
        item = create(token, called, inputs)
        if scarce in json.dumps(inputs) and (name == "aks" or called == "work1"):
            refusal = shop.fake.refuse("capacity", size=scarce, location="")
            raise Unfinished(str(refusal), item) if name == "eks" else refusal
        return item

    monkeypatch.setattr(shop.fake, "create", refuse_late)
    for pool in shop.document["spec"]["pools"]:
        pool["size"] = [scarce, other]
    shop.save()
    shop.run("up")
    (pool,) = shop.fake.all(plugins(name)[0].pool_type)
    assert other in json.dumps(pool.inputs)
    assert shop.data("plan")["machines"] == []
