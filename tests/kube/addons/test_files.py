"""The addresses and checksums of upstream's files in the catalogue."""

import pytest

from sloth.addon_manager.definition import catalogue, load_addon
from sloth.artifacts.download_addon_manifests import list_download_urls
from sloth.artifacts.mirror_layout import Variant
from tests import release_files

NEEDS = [need for each in catalogue() for release in each.releases for need in each.needs(release) if need.kind == "file"]
FILES = {f"{need.name}-{need.version}": need for need in NEEDS}


@pytest.mark.parametrize("name", FILES)
def test_file_is_at_its_address_with_its_checksum(name):
    assert not [url for url in list_download_urls(Variant(need=FILES[name], origin="upstream")) if "{" in url]
    ((artifact, _),) = release_files.fetch([FILES[name]])
    assert artifact.size > 500


def test_checksums_belong_to_listed_versions():
    """One for a mistyped version would have no effect."""
    given = {f"{file['name']}-{version}" for each in catalogue() for file in each.files for version in file.get("sha256", ())}
    assert given <= FILES.keys()


def test_new_clusters_get_a_release_of_external_secrets_for_their_kubernetes():
    """As in the project's docs/introduction/stability-support.md."""
    assert [load_addon("external-secrets").release(minor).version for minor in ("1.35", "1.36")] == ["v2.8.0", "v2.9.0"]
