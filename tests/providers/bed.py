"""One user with one cluster, whose cloud is the real provider in front of a stand-in."""

from __future__ import annotations

import json
import operator
import os
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from unittest.mock import patch

from sloth.files.data_and_cache_directories import cache_dir
from sloth.model.common_command_options import Options
from sloth.pulumi.install import install_pulumi_cli
from sloth.runtime.load_spec_and_state import state_of
from tests.clouds.runs.bed import Done, Forks
from tests.providers.adapter import Adapter
from tests.providers.install import install
from tests.providers.namespace import require_no_route
from tests.providers.stand_in import StandIn
from tests.providers.terraform.provider import Process, Provider


class Bed:
    def __init__(self, folder: Path, api: StandIn, adapter: Adapter, forks: Forks) -> None:
        self.folder = folder
        self.api = api
        self.adapter = adapter
        self.metadata = {"name": "shop", "labels": {"team": "web"}}
        self.spec: dict = {}
        self.initial_inventory = api.inventory()
        self.env = {
            **_environment(folder, api),
            "PULUMI_DEBUG_PROVIDERS": adapter.address,
            "SLOTH_CACHE_DIR": str(cache_dir()),
            "SLOTH_DATA_DIR": str(folder / "data"),
        }
        self._forks = forks

    def pool(self, name: str) -> dict:
        return next(pool for pool in self.spec["pools"] if pool["name"] == name)

    def sloth(self, *words: str, code: int | None = 0) -> Done:
        """Run sloth on the present spec. Afterwards the notes of the adapter and the stand-in's calls are those of this run."""
        document = {"apiVersion": "sloth.dev/v1", "kind": "Cluster", "metadata": self.metadata, "spec": self.spec}
        (self.folder / "sloth.yaml").write_text(json.dumps(document))
        for notes in (self.adapter.differences, self.adapter.changes, self.api.calls, self.api.crashes):
            notes.clear()
        stdout = self.folder / "stdout"
        stderr = self.folder / "stderr"
        pid = self._forks.start((*words, "--output", "json"), self.env, self.folder, stdout, stderr)
        done = Done(words, self._forks.wait(pid), stdout.read_text(), stderr.read_text())
        assert not self.api.crashes, self.api.crashes[0]
        replacements = [difference for difference in self.adapter.differences if difference.replaces]
        assert code in (None, done.code), f"{done.text}\nrefused rights: {self.api.refused}\nreplacements: {replacements}"
        return done

    def up(self) -> Done:
        return self.sloth("up", "--yes")

    def up_before_ids(self) -> Done:
        """Run `up` like a release from before clusters had ids."""
        with patch.dict(self.env, TEST_BEFORE_IDS="1"):
            return self.up()

    def cluster_id(self) -> str:
        """Return the id in the record; "" if it has none."""
        return state_of(Options(state_dir=self.folder / "data"), self.metadata["name"]).load().cluster_id

    def applied(self, operation: str) -> set[str]:
        """Name the resources that the last run had the provider create, update or delete."""
        return {name for applied, name in self.adapter.changes if applied == operation}

    def forget_notes(self) -> None:
        """Make the next run ask the provider about everything, as a run on another machine does."""
        for note in self.folder.rglob("*.note"):
            note.unlink()

    def lose_state(self, *names: str) -> None:
        """Take resources and their dependents out of the engine's state, as a kill during their creation does."""
        self.forget_notes()
        lost = set()
        for path in self.folder.glob("data/**/stacks/*/*.json"):
            state = json.loads(path.read_text())
            resources = state["checkpoint"].get("latest", {}).get("resources", [])
            for resource in list(resources):
                if resource["urn"].split("::")[-1] in names or lost.intersection(resource.get("dependencies", ())):
                    lost.add(resource["urn"])
                    resources.remove(resource)
            path.write_text(json.dumps(state))
        assert set(names) <= {urn.split("::")[-1] for urn in lost}, f"the state lacks one of {names}"


@contextmanager
def open_adapter(folder: Path, api: StandIn, inside: Callable = operator.call) -> Iterator[Adapter]:
    """Start the real provider behind an adapter. `inside` calls a function in the stand-in's network namespace."""
    with ExitStack() as stack:
        process = inside(Process, install(api.cloud), _environment(folder, api), folder / "provider.log")
        stack.callback(process.close)
        provider = stack.enter_context(closing(Provider(process)))
        yield stack.enter_context(closing(Adapter(provider, api)))


@contextmanager
def open_bed(folder: Path, stand_in: Callable[[Path], StandIn], allows: Callable[[str], bool]) -> Iterator[Bed]:
    require_no_route()
    install_pulumi_cli()
    with ExitStack() as stack:
        api = stack.enter_context(closing(stand_in(folder)))
        api.allows = allows
        forks = stack.enter_context(closing(Forks([sys.executable, "-m", "tests.providers.driver", api.cloud])))
        yield Bed(folder, api, stack.enter_context(open_adapter(folder, api)), forks)


def _environment(folder: Path, api: StandIn) -> dict[str, str]:
    """Build an environment without the credentials of whoever runs the tests."""
    return {"PATH": os.environ["PATH"], "HOME": str(folder), "TMPDIR": str(folder), "NO_COLOR": "1", **api.env}
