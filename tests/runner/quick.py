"""`make quick`: run the fast tests that cover the edited files, up to the first failure."""

from __future__ import annotations

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from sloth.model.text_formatting import format_short_list
from tests.mirrored import find_newest
from tests.runner.changes import NoBaseError, list_changed_files, list_edited_lines
from tests.runner.homes import memory, new_home
from tests.runner.selection import Selection, select_tests
from tests.runner.suites import ROOT
from tests.runner.unexecuted import choose_options, find_unexecuted, list_measurable, read_executed


def has_server() -> bool:
    """Return whether sloth's cache has the real API server, which `make up` builds or downloads."""
    return bool(find_newest("kube-apiserver") and find_newest("etcd"))


def tests_of(changed: Iterable[str], *, with_server: bool = False) -> list[str]:
    """List the test files that `make quick` runs, in their order."""
    return [test.path for test in select_tests(changed, with_server=with_server).tests]


def describe_gaps(selection: Selection) -> Iterator[str]:
    """Name the edited files about which a green run says nothing, or little."""
    for file in sorted({*selection.uncovered, *selection.elsewhere}):
        gap = "no quick test covers it" if file in selection.uncovered else "its closest tests need real parts"
        suite = selection.elsewhere.get(file)
        yield f"{file}: {gap}" + (f"; make test SUITES={suite.name}" if suite else "")


def describe_unexecuted(executed: Mapping[str, Collection[int]], base: str) -> Iterator[str]:
    """Name the edited functions that the tests have not executed in their own process."""
    for file, lines in executed.items():
        edited: Collection[int] = ()
        with suppress(NoBaseError):  # the files were named, in a copy without Git
            edited = list_edited_lines(ROOT, base, file)
        if names := find_unexecuted((ROOT / file).read_text("utf-8"), lines, edited):
            yield f"{file}: its quick tests never execute {format_short_list(names)}"


def run_tests(tests: Sequence[str], measured: Sequence[str], *, with_server: bool) -> tuple[int, dict[str, set[int]]]:
    """Return pytest's exit code, and the lines of the `measured` files that the tests have executed."""
    if not tests:
        return 0, {}
    # Single tests are handed out, since a worker finishes what it has got even after another's failure.
    parallel = ["-n", "2", "--maxschedchunk=1"] if len(tests) > 1 else []
    command = [
        sys.executable,
        "-m",
        "pytest",
        "-q",
        "--exitfirst",
        *([] if with_server else ["-m", "not kube"]),
        *parallel,
        *tests,
    ]
    with new_home() as env, tempfile.TemporaryDirectory(prefix="sloth-", dir=memory(), ignore_cleanup_errors=True) as files:
        env.pop("PYTHONDONTWRITEBYTECODE", None)
        options = choose_options(measured, Path(files)) if measured else []
        code = subprocess.call([*command, *options], cwd=ROOT, env={**env, "TMPDIR": files})
        executed = read_executed(Path(files))
    code = 0 if code == pytest.ExitCode.NO_TESTS_COLLECTED else code  # they all need the API server
    return code, {} if code else {file: executed.get(file, set()) for file in measured}


def main(words: Sequence[str]) -> int:
    """Return pytest's exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.runner.quick", description=__doc__)
    parser.add_argument("files", nargs="*", help="take these files as the edited ones")
    parser.add_argument("--since", metavar="BRANCH", default="HEAD", help="also count the commits since this branch")
    parser.add_argument("--list", action="store_true", help="name the tests, and run none")
    asked = parser.parse_args(words)
    try:
        changed = asked.files or list_changed_files(ROOT, asked.since)
    except NoBaseError as error:
        parser.error(f"cannot compare with {asked.since}: {error}")
    with_server = has_server()
    tests = tests_of(changed, with_server=with_server)
    print(f"edited files: {len(changed)}; test files that cover them: {len(tests)}", *tests, sep="\n  ", flush=True)
    selection = select_tests((file for file in changed if (ROOT / file).exists()), with_server=with_server)
    measured = [file for file in list_measurable(changed) if file not in selection.uncovered]
    code, executed = (0, {}) if asked.list else run_tests(tests, measured, with_server=with_server)
    for line in (*describe_unexecuted(executed, asked.since), *describe_gaps(selection)):
        print(line)
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
