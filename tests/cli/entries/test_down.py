"""The entries about Crossplane."""

from sloth.phases.addons import crossplane_removal_guard

COVERS = ("sloth/phases/addons/crossplane_removal_guard.py", "sloth/cluster/delete_cluster.py")


def test_cluster_stays_while_crossplane_manages_something(demo, monkeypatch):
    monkeypatch.setattr(
        crossplane_removal_guard, "list_managed_resources", lambda *_: ["clusters.eks.aws.m.upbound.io default/shop"]
    )
    demo.fails("sloth down --yes", "addons/crossplane-in-use")
    demo.works("sloth nodes list")
    demo.follow("addons/crossplane-in-use")
