"""A managed cluster's API that was opened in the console is seen and closed."""

from __future__ import annotations

import json

from tests.managed.services.samples import plugins
from tests.managed.services.test_fields import sloth  # noqa: F401  a fixture


def test_an_opened_api_is_drift_and_is_closed(sloth, name):  # noqa: F811
    shop, run = sloth
    assert not run("up").get("errors")
    token = plugins(name)[0].cluster_type
    (cluster,) = shop.fake.all(token)
    allowed = list(shop.fake.sources(cluster))
    shop.fake.edit(cluster, **json.loads(json.dumps(cluster.inputs).replace(allowed[0], "0.0.0.0/0")))
    assert f"update cluster {cluster.name}" in [row["what"] for row in run("status --drift")["data"]["drift"]]
    assert not run("up").get("errors")
    assert list(shop.fake.sources(shop.fake.all(token)[0])) == allowed
    assert run("status --drift")["data"]["drift"] == []
