"""Entries about addons, followed on a toy cluster with a fake API server."""

from sloth.kube import Client

COVERS = ("sloth/operations/addons",)


def test_an_addon_that_the_spec_names_is_not_removed_without_its_file(greeted):
    away = greeted.world.spec.rename("away.yaml")
    greeted.fails("sloth addons remove hello --yes --cluster demo", "addons/in-spec")
    away.rename(greeted.world.spec)
    greeted.world.addons("[{name: hello, enabled: false}]")
    greeted.follow("addons/in-spec", NAME="hello")


def test_an_addon_that_is_not_installed(greeted):
    greeted.works("sloth addons remove hello --yes")
    greeted.fails("sloth addons remove hello --yes", "addons/not-installed")
    greeted.follow("addons/not-installed")


def test_an_addon_that_the_spec_does_not_name(greeted):
    greeted.fails("sloth addons plan hello", "addons/not-in-spec")
    greeted.follow("addons/not-in-spec")


def test_a_cluster_that_does_not_exist_yet(greeted):
    greeted.works("sloth down --yes")
    greeted.fails("sloth addons plan", "addons/no-cluster")
    greeted.follow("addons/no-cluster")


def test_an_addon_that_others_installed(greeted):
    greeted.works("sloth addons remove hello --yes")
    with Client(greeted.server.connection) as client:
        client.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "hello", "namespace": "kube-system"}})
        greeted.world.addons("[hello]")
        greeted.fails("sloth up", "addons/installed-by-others")
        client.delete("configmaps", "hello", "kube-system")
    greeted.follow("addons/installed-by-others")


def test_an_addon_without_what_it_requires(greeted):
    folder = greeted.world.directory / "addons" / "hello" / "addon.yaml"
    folder.write_text(folder.read_text() + "requires: [storage]\n")
    greeted.world.addons("[hello]")
    from sloth.addon_manager.definition import load_addon

    load_addon.cache_clear()
    greeted.fails("sloth validate", "config/addon-requires")
    greeted.world.addons("[]")
    greeted.follow("config/addon-requires", NAME="hello")


def newest(greeted, text):
    """Have the catalogue offer another newest version."""
    from sloth.addon_manager.definition import load_addon

    folder = greeted.world.directory / "addons" / "hello" / "addon.yaml"
    folder.write_text(folder.read_text().replace("versions: [", f"versions: [{text}, "))
    load_addon.cache_clear()


def test_a_version_that_the_spec_names(greeted):
    newest(greeted, '{version: v1.3.0, kubernetes: ["1.30", "1.99"]}')
    greeted.world.addons("[{name: hello, version: v1.2.0}]")
    greeted.fails("sloth addons upgrade hello", "addons/version-in-spec")
    greeted.world.addons("[{name: hello, version: v1.3.0}]")
    greeted.follow("addons/version-in-spec", NAME="hello")


def test_a_version_that_nobody_has(greeted):
    greeted.world.addons("[hello]")
    greeted.fails("sloth addons upgrade hello --to v9.9.9", "addons/unknown-version")
    greeted.follow("addons/unknown-version", NAME="hello")


def test_an_addon_that_does_not_work_yet(greeted, monkeypatch):
    folder = greeted.world.directory / "addons" / "hello" / "addon.yaml"
    given = folder.read_text()
    folder.write_text(given + "ready: [{get: kube-system/hello:80/healthz}]\n")
    from sloth.addon_manager.definition import load_addon

    load_addon.cache_clear()
    monkeypatch.setattr("sloth.addon_manager.installer.FAIL_TIMEOUT", 0.0)
    greeted.world.addons("[hello]")
    greeted.fails("sloth addons apply hello", "addons/not-ready")
    folder.write_text(given)
    load_addon.cache_clear()
    greeted.follow("addons/not-ready")
    greeted.works("sloth addons apply hello")
