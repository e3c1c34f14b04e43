"""The survey of all kinds is bounded, and says where it was cut short."""

import asyncio
from types import SimpleNamespace

from msgspec.structs import replace

from sloth.assistant.diagnosis import list_other_unhealthy_objects
from sloth.assistant.diagnosis.cluster_reader import Reader
from sloth.assistant.object_lookup import find_builtin_resource
from sloth.web.overview import cache
from tests.web.states import VELERO, Case

COVERS = ("sloth/assistant/diagnosis/list_other_unhealthy_objects.py", "sloth/assistant/diagnosis/cluster_reader.py")


def survey(objects):
    """Survey a cluster with these objects by plural. The list of a kind with None never answers."""

    async def resources():
        return [
            replace(find_builtin_resource("pods"), group="example.com", plural=name, verbs=("list", "watch")) for name in objects
        ]

    async def each(kind, namespace):
        if objects[kind.plural] is None:
            await asyncio.Event().wait()
        for item in objects[kind.plural]:
            yield item

    reader = Reader(SimpleNamespace(client=SimpleNamespace(resources=resources, each=each)))
    found = asyncio.run(list_other_unhealthy_objects.list_unhealthy_objects(reader, "*"))
    return [item["metadata"]["name"] for item in found], reader.failed


def build(name, phase, count=1, **meta):
    return [Case("", VELERO, "Backup", name, {"phase": phase}).build(uid=name, **meta)] * count


def test_a_flood_is_counted_and_hides_no_other_problem():
    calm = {f"calm{number}": build("calm", "Completed", 10) for number in range(300)}
    last = build("busy", "Pending", 1000) + build("rare", "Failed")
    names, failed = survey({"floods": build("flood", "Failed", 900), **calm, "lasts": last})
    assert (names.count("flood"), names.count("busy"), names.count("rare")) == (500, 500, 1)
    assert list(failed) == ["400 more objects"]


def test_a_long_history_is_no_flood():
    schedule = {"labels": {"velero.io/schedule-name": "hourly"}}
    assert survey({"backups": build("old", "Failed", 900, **schedule) + build("new", "Completed", **schedule)}) == ([], {})


def test_kinds_beyond_the_deadline_are_one_failure(monkeypatch):
    monkeypatch.setattr(list_other_unhealthy_objects, "_SECONDS", 0.05)
    names, failed = survey({"backups": build("daily", "Failed"), **{f"silent{number}": None for number in range(300)}})
    assert (names, list(failed)) == (["daily"], ["300 kinds"])
    assert "(300 kinds)" in failed["300 kinds"]


def test_an_old_verdict_does_not_stand_while_the_next_load_hangs(monkeypatch):
    async def ask():
        cached, hang = cache.CachedResult(), asyncio.Event().wait
        await cached.get(lambda: asyncio.sleep(0, "healthy"), age=0, patience=None)
        early = await cached.get(hang, age=0, patience=0, urgent=True)
        monkeypatch.setattr(cache, "_MAX_STALE_SECONDS", -1)
        return early.value, (await cached.get(hang, age=0, patience=0)).value

    assert asyncio.run(ask()) == ("healthy", None)
