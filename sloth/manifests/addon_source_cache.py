"""Reads the source of each addon once per run, and checks that the source matches the plan being applied."""

from __future__ import annotations

import base64
import gzip
import json
import shutil
import tempfile
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from sloth.addon_manager.manifest_source_protocols import Rendering, Sample, ServiceCalls, Source
from sloth.contracts.resolve_secret_references import next_to_spec, resolve
from sloth.errors import CredentialsError, SlothError, StateError, UsageError
from sloth.manifests.plan_with_unreadable_secrets import PlanSecrets, SecretRequired
from sloth.manifests.source_pins import SourcePins
from sloth.model.cloud_plugin_types import EMPTY
from sloth.model.secret import learn
from sloth.model.spec import AddonSpec, ClusterSpec

if TYPE_CHECKING:
    from sloth.addon_manager.install_external_addon import ExternalAddon
    from sloth.kube.applying.extract_and_encrypt_secrets import Seal

_SEALED = "the charts of a saved plan"


class ExternalAddons:
    """Implements `catalogue.source.Fetcher`.

    Relative paths start at `below`, the spec's directory, which is None if the spec comes from the record.
    """

    def __init__(
        self,
        below: Path | None,
        pins: SourcePins | None = None,
        cluster: ClusterSpec | None = None,
        warn: Callable[[str], None] = lambda _: None,
        replaced: Mapping[str, Mapping[str, Any]] = EMPTY,
        *,
        seal: Seal | None = None,
        may_restore: Callable[[AddonSpec, str], bool] = lambda _entry, _name: False,
    ) -> None:
        self._may_restore = may_restore
        self.replaced, self.seal = replaced, seal
        self._present: dict[tuple[str, str], str] = {}  # by addon and variable
        self._below, self._pins, self._cluster, self._warn = below, pins or SourcePins(), cluster or ClusterSpec(name=""), warn
        self.samples: dict[str, Sample] = {}
        self.plan_secrets = PlanSecrets()
        self._sources: dict[str, tuple[AddonSpec, Source]] = {}
        self._secrets: dict[str, str] = {}
        self._approved: dict[str, str] = {}  # addon -> digest of its source
        self._folders: list[str] = []
        self._lock = threading.Lock()
        self._calls: dict[str, ServiceCalls] = {}
        self._entry_locks: dict[str, threading.RLock] = {}  # entries are compared side by side, and read each other
        self.close = weakref.finalize(self, _delete_folders, self._folders)

    def fetch(self, spec: AddonSpec) -> Source:
        """Return the addon's source, which is read once per run. Raises SlothError."""
        with self._entry_locks.setdefault(spec.name, threading.RLock()):
            return self._fetch(spec)

    def load_template_class(self) -> type[ExternalAddon]:
        from sloth.applications.deploy import TemplateAddon  # slow to import

        return TemplateAddon

    def read_calls(self, spec: AddonSpec) -> ServiceCalls:
        """Find the addresses that an entry names, once for the run."""
        from sloth.manifests.find_referenced_services import read_entry_calls  # only isolated entries need it

        with self._entry_locks.setdefault(spec.name, threading.RLock()):
            if spec.name not in self._calls:
                # `fetch` remembers an application with the image that is deployed, which `spec` may lack.
                fetch, locate = self._read if spec.use else self.fetch, partial(self._resolve_path, spec)
                self._calls[spec.name] = read_entry_calls(spec, fetch, locate, partial(self.secret, spec))
            return self._calls[spec.name]

    def _fetch(self, spec: AddonSpec) -> Source:
        known = self._sources.get(spec.name)
        if known is None or known[0] != spec:
            known = self._sources[spec.name] = (spec, self._read(spec))
            if self._approved.get(spec.name, known[1].digest) != known[1].digest:
                del self._sources[spec.name]
                raise StateError(
                    "plan/moved",
                    f"the source of {spec.name} has changed while the plan was applied; {spec.name} was not changed",
                    hint="fill in `sloth plan --out FILE`",
                )
        return known[1]

    def _read(self, spec: AddonSpec) -> Source:
        # Slow to import, and most clusters have no such addon.
        from sloth.manifests.addon_source import AddonSource
        from sloth.manifests.render_template_addon import read_template_source

        if spec.use:
            locate = partial(self._resolve_path, spec)
            return read_template_source(spec, locate, partial(self.secret, spec), partial(self._may_restore, spec))
        self._folders.append(folder := tempfile.mkdtemp(prefix="sloth-addon-"))
        source = AddonSource(
            spec=spec,
            cluster=self._cluster,
            folder=Path(folder),
            pins=self._pins,
            locate=lambda path: self._resolve_path(spec, path),
            reveal=partial(self.secret, spec),
            spec_folder=self._below,
        )
        return source.read()

    def lacks_version(self, spec: AddonSpec) -> bool:
        """Return whether the addon names a chart in a repository but no version.

        The spec's validation cannot tell such a chart from a directory.
        """
        if not spec.chart or spec.version or spec.has_local_chart or ".tgz" in spec.chart:
            return False
        return spec.chart.startswith("http://") if "://" in spec.chart else not self._resolve_path(spec, spec.chart).exists()

    def require(self, rehearsed: ExternalAddons) -> None:
        """Accept only the sources that the dry run read, since a branch may move or a file may change in the meantime."""
        secrets = rehearsed.plan_secrets
        self.plan_secrets = PlanSecrets(unread=secrets.unread)
        self._approved = {
            name: source.digest
            for name, (spec, source) in rehearsed._sources.items()
            if not (spec.use and secrets.has_stand_in(name))  # an application's digest covers the values of its secrets
        }
        self._secrets = dict(rehearsed._secrets)
        self.samples = dict(rehearsed.samples)

    def seal_samples(self, seal: Seal) -> str:
        """Encrypt the renderings of charts for a plan file; "" if there are none. Raises CredentialsError."""
        if not self.samples:
            return ""
        text = json.dumps({name: asdict(sample) for name, sample in self.samples.items()})
        return base64.b64encode(seal.close(gzip.compress(text.encode()), _SEALED)).decode()

    def open_samples(self, sealed: str, seal: Seal) -> None:
        """Decrypt and load the chart renderings of a plan file. Raises KubernetesError (`kube/sealed`) or CredentialsError."""
        for name, sample in json.loads(gzip.decompress(seal.open(base64.b64decode(sealed), _SEALED))).items():
            first, second = Rendering(**sample["first"]), Rendering(**sample["second"])
            self.samples[name] = Sample(inputs=sample["inputs"], revision=sample["revision"], first=first, second=second)

    def secret(self, spec: AddonSpec, reference: Mapping[str, Any]) -> str:
        """Return the value of an addon's secret, without the newline after a single line. Raises CredentialsError."""
        variable = str(reference.get("env"))
        present = self._present.get((spec.name, variable))
        read = partial(self.read_secret, reference)
        try:
            return self.plan_secrets.get_value(spec, reference, read, can_keep=bool(spec.use or present))
        except CredentialsError as error:
            if not present or isinstance(error, SecretRequired):
                raise
            shared = ", which is also the main cluster's" if present in self.read_main_values([variable]) else ""
            self._warn(f"{spec.name} keeps its value of {variable}{shared}: {error.summary}")
            return present

    def offer_present(self, spec: AddonSpec, values: Mapping[str, str]) -> None:
        for variable, value in values.items():
            learn(value)
            self._present[spec.name, variable] = value

    def read_main_values(self, sources: Iterable[str]) -> set[str]:
        from sloth.files.env_file import read_secret_file  # an idle `up` without applications does not load it

        found = set()
        for source in sources:
            reference = self.replaced.get(source, {})
            with suppress(SlothError):
                if source.endswith(".env") and reference and self._below:
                    found |= {*read_secret_file(self._below / Path(reference["file"]).expanduser(), strict=True).values()}
                elif reference.keys() & {"env", "file"}:  # the other kinds run a program or ask a server
                    found.add(self.read_secret(reference))
        return found

    def read_secret(self, reference: Mapping[str, Any]) -> str:
        """Read a secret once for the run. Raises CredentialsError."""
        with self._lock:  # a password manager asks its owner once
            if repr(reference) not in self._secrets:
                located = next_to_spec(reference, self._below, self._warn) if self._below else reference
                value = resolve(located, exact=True).reveal()
                learn(base64.b64encode(value.encode()).decode())
                self._secrets[repr(reference)] = value
            return self._secrets[repr(reference)]

    def _resolve_path(self, spec: AddonSpec, path: str) -> Path:
        if self._below is None and not Path(path).expanduser().is_absolute():
            raise UsageError(
                "addons/no-folder",
                f"{spec.name} comes from {path}, which is next to the spec file",
                hint="use --file with the spec instead of --cluster",
            )
        return (self._below or Path()) / Path(path).expanduser()


def _delete_folders(folders: list[str]) -> None:
    for each in folders:
        shutil.rmtree(each, ignore_errors=True)
