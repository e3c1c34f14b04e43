"""Turns a change into a branch and a pull request."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from sloth.errors import ConnectError, CredentialsError, ManyErrors, SlothError, UsageError, flat
from sloth.git.bare_clone import Blob
from sloth.gitops.collect_checkout_edits import MOST_BYTES, MOST_FILES, build_too_large_error, collect_edits
from sloth.gitops.pull_request_api_clients import Forge, PullRequest, open_forge
from sloth.gitops.pull_request_text import render_body, replace_plan, sanitize_title
from sloth.gitops.push_pull_request_branch import push_tree
from sloth.gitops.refuse_plaintext_secrets import refuse_plain_secrets
from sloth.gitops.write_changes import EditObject, FileChange, write_changes
from sloth.kube.audit.auditor import person
from sloth.kube.audit.non_api_changes import describe_change, log_change
from sloth.kube.merge_patch import create_merge_patch
from sloth.model.common_command_options import Options
from sloth.runtime.git_manifest_diff import open_admin_client
from sloth.runtime.load_spec_and_state import data_root, state_of
from sloth.runtime.locate_spec_in_git import GitSource, fetch_git_source
from sloth.runtime.read_commit_files import GitFiles, open_commit_files, refuse_new_references

_CHANGES = {"A": "new", "D": "deleted"}


@dataclass(frozen=True, kw_only=True)
class Proposal:
    """A pull request. `state` is `preview`, `created`, `updated` or `unchanged`. A preview has no `url`, `number` or `commit`."""

    cluster: str
    repository: str
    base: str
    branch: str
    title: str
    files: Sequence[str]
    lines: Sequence[str]
    risks: Sequence[str]
    warnings: Sequence[str]
    body: str
    state: str = "preview"
    url: str = ""
    number: int = 0
    commit: str = ""


def propose_files(
    options: Options, changes: Sequence[FileChange] | None = None, *, title: str = "", branch: str = "", publish: bool = False
) -> Proposal:
    """Propose `changes` or the checkout's edits as a pull request. Only `publish` writes. Raises SlothError, ManyErrors."""
    source = fetch_git_source(options)
    forge = open_forge(source.copy.remote) if publish else None
    edits = collect_edits(source) if changes is None else _write_changes_to_branch(options, source, changes)
    _check_edits(source, edits)
    tree = source.copy.make_tree(source.commit, edits)
    with open_commit_files(source, tree) as files:
        lines, risks, warnings = _make_plan(options, files)
    named = source.copy.run("diff-tree", "-r", "-z", "--name-status", source.commit, tree).split("\0")
    changed = [f"{name} ({_CHANGES.get(how, 'changed')})" for how, name in zip(named[::2], named[1::2], strict=False)]
    more = f" and {len(edits) - 1} more" if len(edits) > 1 else ""
    sections = [
        ("Needs an approval after the merge", risks),
        ("Plan", lines or ([] if warnings else ["nothing changes in the cluster"])),
        ("Not compared", warnings),
        ("Files", changed),
    ]
    proposal = Proposal(
        cluster=source.cluster,
        repository=source.copy.remote.url,
        base=source.branch,
        branch=_choose_branch(source, branch, title, changes),
        title=sanitize_title(title or f"{source.cluster}: change {next(iter(edits))}{more}"),
        files=changed,
        lines=lines,
        risks=risks,
        warnings=warnings,
        body=render_body(source.cluster, source.branch, sections),
    )
    return _publish_pull_request(options, source, forge, proposal, tree) if forge else proposal


def _write_changes_to_branch(options: Options, source: GitSource, changes: Sequence[FileChange]) -> dict[str, Blob | None]:
    with open_commit_files(source) as files, open_admin_client(options, source.cluster) as client:
        return write_changes(files, client, changes)


def _check_edits(source: GitSource, edits: Mapping[str, Blob | None]) -> None:
    if not edits:
        detail = (
            "proposed are the spec, sloth.lock, the directories in spec.git.manifests and the files of addons, unless ignored"
        )
        raise UsageError("git/no-change", f"nothing differs from {source.label}", detail=detail, hint="sloth reconcile --dry-run")
    ids = "".join(f"{blob.id}\n" for blob in edits.values() if blob).encode()
    if (
        len(edits) > MOST_FILES
        or sum(map(int, source.copy.run("cat-file", "--batch-check=%(objectsize)", given=ids).split())) > MOST_BYTES
    ):
        raise build_too_large_error(f"a proposal holds at most {MOST_FILES:,} files and {MOST_BYTES >> 20} MiB")
    refuse_plain_secrets(source, edits)


def _make_plan(options: Options, files: GitFiles) -> tuple[list[str], list[str], list[str]]:
    """Return the plan's lines, risks and warnings. An unreachable cluster is only a warning, because the change may fix it."""
    from sloth.operations.reconcile.preview import (
        ReconcileRun,
        dry_run_quietly,
        list_spec_lines,
        list_spec_risks,
    )  # loads the engine

    cluster = files.source.cluster
    record = state_of(options, cluster).load()
    if record is None or record.kubeconfig is None:
        return [], [], [f"there is no state for {cluster} on this machine"]
    refuse_new_references(files, record.document)
    lines, risks, warnings = list[str](), list[str](), list[str]()
    with open_admin_client(options, cluster) as client:
        try:
            plan = dry_run_quietly(options, files).plan
            lines += [*list_spec_lines(plan), *([str(plan.bill)] if plan.bill else [])]
            risks += list_spec_risks(plan)
        except (SlothError, ManyErrors) as error:
            warnings.append(f"spec: {_summarize_tolerable_error(error)}")
        try:
            objects = ReconcileRun(options=options, files=files, record=record, client=client).preview_objects()[1]
            lines += [line for each in objects for line in each.lines]
            risks += [risk for preview in objects for risk in preview.risks]
        except (SlothError, ManyErrors) as error:
            # An addon of the same change may bring the kind, or the namespace.
            warnings.append(f"manifests: {_summarize_tolerable_error(error, any(line.startswith('Addons:') for line in lines))}")
    return lines, risks, warnings


def _summarize_tolerable_error(failure: SlothError | ManyErrors, always: bool = False) -> str:
    errors = flat([failure])
    if not always and not all(isinstance(each, (ConnectError, CredentialsError)) for each in errors):
        raise failure
    return errors[0].summary


def _choose_branch(source: GitSource, branch: str, title: str, changes: Sequence[FileChange] | None) -> str:
    """Choose the branch name. The same user gets the same branch and pull request for the same checkout or change."""
    asked = [create_merge_patch(x.original, x.edited) if isinstance(x, EditObject) else x for x in changes or ()]
    purpose = str(source.home) if changes is None else f"{title} {asked}"
    slug = "edits" if changes is None else re.sub(r"[^a-z0-9]+", "-", title.lower())[:40].strip("-")
    mark = hashlib.sha256(f"{person()} {source.branch} {purpose}".encode(errors="replace")).hexdigest()[:6]
    own = f"sloth/{source.cluster}/{slug}-{mark}"
    branch = branch or (own.replace("/", "-") if _find_conflicting_branch(source, own) else own)
    if other := _find_conflicting_branch(source, branch):
        summary = f"Git cannot have a branch `{branch}` beside `{other}`"
        raise UsageError("git/branch-taken", summary, hint="choose another --branch")
    if (
        branch in (source.branch, source.copy.default)
        or source.copy.attempt("check-ref-format", f"refs/heads/{branch}").returncode
    ):
        raise UsageError("git/branch-taken", f"`{branch}` cannot be the branch of a pull request", hint="choose another --branch")
    return branch


def _find_conflicting_branch(source: GitSource, branch: str) -> str:
    """Return a branch whose name conflicts with `branch`. Git stores branches as files, so no name can be another's directory."""
    return next((x for x in source.copy.branches if x.startswith(f"{branch}/") or branch.startswith(f"{x}/")), "")


def _publish_pull_request(options: Options, source: GitSource, forge: Forge, proposal: Proposal, tree: str) -> Proposal:
    """Push the branch, and create or update its pull request. The forge is queried first, so a bad token leaves no branch."""
    branch, base = proposal.branch, proposal.base
    found: PullRequest | None = forge.find(branch, base)
    with log_change(data_root(options) / "audit", describe_change("propose", "pullrequests", branch, cluster=source.cluster)):
        commit = push_tree(source, tree, branch, proposal.title)
        if found is None:
            found, state = forge.create(branch, base, proposal.title, proposal.body), "created"
        elif (body := replace_plan(found.body, proposal.body)) != found.body:
            found, state = forge.update(found, body), "updated"
        else:
            state = "unchanged" if commit == source.copy.branches.get(branch) else "updated"
    return replace(proposal, state=state, url=found.url, number=found.number, commit=commit, title=found.title)
