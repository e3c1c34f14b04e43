"""A state of the first schema is read in today's form, and keeps its schema until `up` raises it."""

import json
from dataclasses import replace

import pytest
import yaml

from sloth.backup.state_entries import with_next_revision
from sloth.backup.track_restore_lineage import get_recorded_lineage
from sloth.model.pending_change import PendingChange
from sloth.model.saved_cluster_state import FIRST_SCHEMA, SCHEMA, NodeRecord, Record
from sloth.model.secret import Secret
from sloth.state.export_file import Export, dump_export, parse_export
from sloth.state.migrations import ALWAYS_WRITTEN, ALWAYS_WRITTEN_FOR_NODES
from sloth.state.record_json import NewerRecord, dump_record, parse_record

COVERS = ("sloth/state/migrations.py", "sloth/state/record_json.py")

BILLION = 1_000_000_000
LINEAGE = {"id": "a", "cluster": "demo", "source": "", "at": 1, "ended": [""], "certificates": [], "until": 0, "later": []}


def read_old(**fields):
    migrated = parse_record(dump_record(Record(cluster="demo", schema=FIRST_SCHEMA, **fields)))
    assert migrated.schema == FIRST_SCHEMA
    assert dump_record(parse_record(dump_record(migrated))) == dump_record(migrated)
    return migrated


@pytest.mark.parametrize(
    ("stored", "read"),
    [("fd00:77::a", "[fd00:77::a]"), ("[fd00:77::a]", "[fd00:77::a]"), ("192.0.2.1", "192.0.2.1"), ("cafe.de", "cafe.de")],
)
def test_only_a_bare_ipv6_address_is_repaired(stored, read):
    text = "clusters:\n- cluster:\n    server: https://{}:6443\n"
    assert read_old(kubeconfig=Secret(text.format(stored))).kubeconfig.reveal() == text.format(read)


def test_both_versions_of_an_upgrade_get_the_components_that_were_installed():
    components = read_old(kubernetes_version="v1.35.4", upgrade={"to": "v1.36.3"}).components
    assert {version: each["etcd"] for version, each in components.items()} == {"v1.35.4": "3.6.6-0", "v1.36.3": "3.6.8-0"}


def test_listed_components_and_other_distributions_stay_as_they_are():
    listed = {"v1.36.3": {"etcd": "3.6.16-0"}}
    assert read_old(kubernetes_version="v1.36.3", components=listed).components == listed
    k3s = {"spec": {"kubernetes": {"distribution": "k3s"}}}
    assert read_old(kubernetes_version="v1.36.3+k3s1", document=k3s).components == {}


@pytest.mark.parametrize(("described", "machines"), [("a", ["m"]), ("an earlier restore", [])])
def test_the_second_entry_of_a_lineage_counts_only_for_the_same_restore(described, machines):
    record = read_old(backup={"lineage": LINEAGE, "lineage_more": {"id": described, "machines": ["m"], "void": []}})
    assert get_recorded_lineage(record).machines == machines


def test_a_restore_starts_above_the_unrecorded_revisions_of_earlier_restores():
    record = read_old(backup={"restored": {"name": "demo-1", "at": 1, "seconds": 1}})
    assert with_next_revision(record, 5).backup["revision"]["first"] > 100 * BILLION
    assert with_next_revision(read_old(), 5).backup["revision"]["first"] == BILLION + 5


def test_an_export_without_a_kit_gets_its_applied_spec_as_a_file():
    document = {"metadata": {"name": "demo"}}
    export = parse_export(dump_record(Record(cluster="demo", schema=FIRST_SCHEMA, document=document)))
    assert [yaml.safe_load(export.files[name]) for name in export.spec] == [document]


@pytest.mark.parametrize(
    ("stored", "read"), [("utf-32", "utf-8"), ("utf-16-le", "utf-8"), ("utf-16", "utf-16"), ("utf-8", "utf-8")]
)
def test_a_stored_spec_is_converted_only_if_its_encoding_is_no_longer_accepted(stored, read):
    export = Export(record=read_old(), spec=("sloth.yaml",), files={"sloth.yaml": "# café\n".encode(stored), "data": b"\0a\0b"})
    assert parse_export(dump_export(export, None)).files == {"sloth.yaml": "# café\n".encode(read), "data": b"\0a\0b"}


def test_a_new_field_is_stored_only_when_it_is_used():
    stored = json.loads(dump_record(Record(cluster="demo", commit="abc", nodes={"cp-1": NodeRecord(setup_pending=True)})))
    assert stored.keys() - ALWAYS_WRITTEN == {"cluster", "commit"}
    assert stored["nodes"]["cp-1"].keys() - ALWAYS_WRITTEN_FOR_NODES == {"setup_pending"}


@pytest.mark.parametrize("after", ["cluster", "joined", "commands"])
def test_an_unknown_field_is_refused_at_every_depth(after):
    record = Record(cluster="demo", nodes={"cp-1": NodeRecord(joined=True)}, goal=PendingChange())
    with pytest.raises(NewerRecord, match="moons"):
        parse_record(dump_record(record).replace(f'"{after}"'.encode(), f'"moons":2,"{after}"'.encode()))


def test_a_newer_schema_is_refused():
    with pytest.raises(NewerRecord, match="schema"):
        parse_record(dump_record(replace(Record(cluster="demo"), schema=SCHEMA + 1)))
