"""Implements `sloth conformance`: start a run or follow the existing run, fetch its results, and clean up."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from pathlib import Path

from sloth.artifacts.blob_store import Store
from sloth.contracts.provider import Emit
from sloth.engine.event_bus import EventBus
from sloth.errors import Interrupted, KubernetesError, SlothError, UsageError
from sloth.files.data_and_cache_directories import cache_dir
from sloth.kube import Client
from sloth.kube.wire import Object
from sloth.kube.workloads.object_health import is_node_ready
from sloth.model.common_command_options import Options, Outcome
from sloth.model.progress_event_types import Event
from sloth.model.text_formatting import pluralize
from sloth.operations.conformance import image_delivery, suite_pod
from sloth.operations.conformance.build_test_images import build_images
from sloth.operations.conformance.parse_and_write_results import (
    FILES,
    LOG,
    REPORT,
    Results,
    parse_junit_report,
    write_result_files,
)
from sloth.operations.conformance.settings import NEEDS_REGISTRY, Settings, strip_version_suffix
from sloth.operations.conformance.source_buildable_versions import require_recipe
from sloth.runtime.confirmation import confirm
from sloth.runtime.load_spec_and_state import load_selected_spec
from sloth.runtime.refuse_wrong_spec import enforce_protection


@dataclass(frozen=True, kw_only=True)
class Target:
    """The cluster under test. `is_own` means that sloth created the cluster, and that `options` select it."""

    name: str
    client: Client
    options: Options
    is_own: bool


def run_conformance(target: Target, wanted: Settings, folder: Path | None, *, yes: bool) -> Outcome:
    """Start or follow the conformance tests, and report the results. Raises SlothError. After Ctrl-C the tests continue."""
    folder = _choose_results_dir(target, folder)
    settings = suite_pod.find_run(target.client)
    if settings and suite_pod.has_pod(target.client):
        if (settings.focus, settings.skip) != (wanted.focus, wanted.skip) and not wanted.is_whole:
            raise UsageError("conformance/in-use", f"other tests are running in {target.name}", hint="sloth conformance --stop")
        target.options.user.notify("following the run that was started earlier")
    elif settings:
        summary = f"a run in {target.name} is being prepared, or was cut off"
        raise UsageError("conformance/in-use", summary, hint="sloth conformance --stop")
    else:
        nodes = _check_preconditions(target, wanted, yes=yes)
        settings = _start_with_fallback(target, wanted, nodes)
    return _await_and_report(target, settings, folder)


def stop_conformance(target: Target, folder: Path | None) -> Outcome:
    """Stop the conformance tests, save the results so far, and clean up. Raises SlothError."""
    settings = suite_pod.find_run(target.client)
    data, lines = {"cluster": target.name, "stopped": settings is not None}, []
    if settings is None:
        return Outcome("ConformanceStopped", data=data, text=f"{target.name}: no conformance tests are running")
    folder = _choose_results_dir(target, folder)
    with suppress(KubernetesError):  # without a pod that runs there is nothing to keep
        suite_pod.interrupt_tests(target.client)
        _follow_progress(target)
        _fetch_results(target, settings, folder)
        lines.append(f"the results so far are in {folder}")
    _clean_up_tests(target, settings)
    return Outcome("ConformanceStopped", data=data, text="\n".join([f"{target.name}: the tests are stopped", *lines]))


def _choose_results_dir(target: Target, folder: Path | None) -> Path:
    name = re.sub(r"[^\w.-]+", "-", target.name)
    folder = folder or Path(f"conformance-{name}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}")
    if folder.is_file() or any((folder / each).exists() for each in FILES):
        summary = f"results would overwrite what is in {folder}"
        raise UsageError("conformance/results-exist", summary, hint="name a new directory with --results")
    return folder


def _check_preconditions(target: Target, settings: Settings, *, yes: bool) -> list[Object]:
    """Check that the tests may run, and return the nodes. The suite would wait half an hour for a node, or fail after an hour."""
    nodes = list(target.client.list("nodes"))
    absent = [node["metadata"]["name"] for node in nodes if not is_node_ready(node)]
    free = [node for node in nodes if not any(x["effect"] != "PreferNoSchedule" for x in node["spec"].get("taints", ()))]
    needed = 2 if settings.is_whole else 1
    if absent or len(free) < needed:
        raise KubernetesError(
            "conformance/nodes",
            f"the tests need all nodes Ready, and {needed} without a taint",
            detail=f"not Ready: {', '.join(absent)}" if absent else f"{target.name} has {len(free)}",
            hint="sloth conformance --quick" if free and not absent else "sloth kube get nodes",
        )
    if settings.is_quick:
        return nodes
    if target.is_own:
        try:
            enforce_protection(target.options, load_selected_spec(target.options), "the tests evict its pods")
        except UsageError as error:
            if error.code == "usage/protected":
                error.hint = "sloth conformance --quick"
            raise
    if not yes:
        effects = "taint nodes, which evicts other pods, and fill nodes for a while; all of them take about two hours"
        confirm(target.options.user, f"The tests run as administrator in {target.name}. Some {effects}. Continue?")
    return nodes


def _start_with_fallback(target: Target, settings: Settings, nodes: Sequence[Object]) -> Settings:
    """Start the tests with the official images.

    If nodes cannot pull them and sloth created the cluster, build the images here.
    """
    try:
        _launch_tests(target, settings, nodes)
    except KubernetesError as error:
        if error.code != "conformance/no-image" or settings.from_source or settings.registry or not target.is_own:
            raise
        target.options.user.notify(f"{error.summary}: building the tests from source")
        settings = replace(settings, from_source=True)
        _launch_tests(target, settings, nodes)
    return settings


def _launch_tests(target: Target, settings: Settings, nodes: Sequence[Object]) -> None:
    """Prepare the images and start the tests' pod. Leaves nothing in the cluster unless the pod runs."""
    version, images = strip_version_suffix(target.client.version()["gitVersion"]), {}
    if settings.from_source:
        architectures = sorted({node["status"]["nodeInfo"]["architecture"] for node in nodes})
        _require_image_delivery(target, settings, architectures)
        require_recipe(version)
        with _show_phase(target, "Build the tests") as emit:
            images = build_images(Store(cache_dir()), architectures[0], version, emit)
            if settings.registry:
                image_delivery.push_images(images, settings)
    suite_pod.create_run_namespace(target.client, settings)
    try:
        if settings.is_loaded:
            image_delivery.load_images(images, target.options)
        with _show_phase(target, "Start the tests"):
            taints = sorted({taint["key"] for node in nodes for taint in node["spec"].get("taints", ())})
            suite_pod.start_suite_pod(target.client, settings, version, taints)
    except BaseException:
        with suppress(SlothError):
            _clean_up_tests(target, settings)
        raise


def _require_image_delivery(target: Target, settings: Settings, architectures: Sequence[str]) -> None:
    if len(architectures) > 1:
        summary = f"images from source are for one architecture, and the nodes have {', '.join(architectures)}"
        raise UsageError("conformance/no-image", summary, hint="fill in `sloth conformance --registry HOST/PATH`")
    if settings.is_loaded and not target.is_own:
        summary = f"sloth did not create {target.name}, so it cannot copy images to its nodes"
        raise UsageError("conformance/no-image", summary, hint="fill in `sloth conformance --from-source --registry HOST/PATH`")


def _await_and_report(target: Target, settings: Settings, folder: Path) -> Outcome:
    try:
        state = _follow_progress(target)
    except KeyboardInterrupt:
        raise Interrupted(
            "run/interrupted",
            "the tests go on in the cluster",
            detail="`sloth conformance` follows them again and fetches their results",
            hint="sloth conformance --stop",
        ) from None
    server, results = _fetch_results(target, settings, folder)
    _clean_up_tests(target, settings)
    passed, failed = (results.passed, results.failed) if results else ([], {})
    skipped = max(0, state.total - len(passed) - len(failed))
    text = f"{target.name}, Kubernetes {server}: {len(passed)} passed, {len(failed)} failed, {skipped} skipped"
    warnings = (f"left out, because it needs --registry: {NEEDS_REGISTRY}",) if settings.is_loaded and settings.is_whole else ()
    lines = [*(f"FAILED {name}\n  {why}" for name, why in failed.items()), text, *warnings, f"the results are in {folder}"]
    data = {
        "cluster": target.name,
        "kubernetes": server,
        "passed": passed,
        "failed": [{"test": name, "message": why} for name, why in failed.items()],
        "skipped": skipped,
        "images": "source" if settings.from_source else "official",
        "results": str(folder),
    }
    outcome = Outcome("Conformance", data=data, text="\n".join(lines), warnings=warnings)
    if passed and not failed and state.exit == 0:
        return outcome
    summary = f"{pluralize(len(failed), 'test')} failed" if failed else "the suite ran no test, or did not end well"
    failure = KubernetesError("conformance/failed", summary, hint=f"read {folder / LOG}")
    return replace(outcome, text="\n".join([*lines, *([] if failed else [summary])]), failure=failure, exit=failure.exit)


def _follow_progress(target: Target) -> suite_pod.State:
    last = None
    with _show_phase(target, "Conformance tests") as emit:
        for state in suite_pod.follow_progress(target.client):
            if state != last and state.total:
                detail = f"{state.ended} of {state.total}, {state.failed} failed"
                emit(Event(kind="progress", title="tests", detail=detail, done=state.ended, total=state.total))
            last = state
    return state


def _fetch_results(target: Target, settings: Settings, folder: Path) -> tuple[str, Results | None]:
    server = target.client.version()["gitVersion"]
    log, report = (suite_pod.read_result(target.client, name) for name in (LOG, REPORT))
    write_result_files(folder, log, report, settings, server)
    return server, parse_junit_report(report)


def _clean_up_tests(target: Target, settings: Settings) -> None:
    if settings.is_loaded and target.is_own:
        image_delivery.remove_loaded_images(target.options)
    suite_pod.delete_run_namespace(target.client)


@contextmanager
def _show_phase(target: Target, title: str) -> Iterator[Emit]:
    with EventBus(target.options.user.make_listeners()) as bus:
        bus.emit(Event(kind="phase-started", phase=title, title=title))
        ok = False
        try:
            yield lambda event: bus.emit(replace(event, phase=title))
            ok = True
        finally:
            bus.emit(Event(kind="phase-finished", phase=title, title=title, ok=ok))
