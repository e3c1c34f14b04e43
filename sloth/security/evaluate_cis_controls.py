"""Evaluates the nodes' probe results against the CIS controls. Each setting is interpreted as its component would read it."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from shlex import join
from typing import Any, NamedTuple

from sloth.model.cis_scan_distribution_layout import CisLayout
from sloth.security.cis_controls import API, CONTROLS, ETCD, KUBELET, MANAGER, PROXY, SCHEDULER, TRUE, Control, Files, Setting
from sloth.security.finding_types import STATUSES, ControlResult, NotChecked, ScanFinding, ScanReport, Status, abbreviate_names
from sloth.security.node_probe import File, NodeProbeResult

# Flags whose values add up when they are repeated (pflag's StringSlice). Of any other, the last one counts.
_ACCUMULATING_FLAGS = ("enable-admission-plugins", "disable-admission-plugins", "tls-cipher-suites")
_IN_SPEC = {API: "apiServer", MANAGER: "controllerManager", SCHEDULER: "scheduler", ETCD: "etcd"}
_LEVELS = {"": "", "standard": "safeDefaults: true", "cis": "hardening: cis"}  # each includes those before it
_ENCRYPT = "Set `encryption: true` in `spec.kubernetes` and run `sloth up`."
_FIXES = {
    "1.2.11": "Add AlwaysPullImages to `spec.kubernetes.apiServer.args.enable-admission-plugins` only if a registry has every"
    " image that runs here: those of `sloth images load` and of mirrors would stop working. Else add an exception.",
    "1.2.27": _ENCRYPT,
    "1.2.28": _ENCRYPT,
}


class Verdict(NamedTuple):
    """The result of one control on one node."""

    status: Status
    detail: str = ""
    mend: str = ""


def evaluate_nodes(
    answers: Mapping[str, tuple[NodeProbeResult | None, bool]], layout: CisLayout, hardening: str = ""
) -> ScanReport:
    """Evaluate all controls on all nodes.

    `answers` maps each node to its probe result, if any, and whether it is a control-plane node. `hardening` is the level in
    force.
    """
    report = ScanReport()
    gaps: dict[str, list[str]] = {}
    for control in CONTROLS:
        verdicts = {
            name: evaluate_control(control, answer, layout) if answer else Verdict("not-checked")
            for name, (answer, control_plane) in answers.items()
            if control_plane or control.number.startswith("4.")
        }
        for name, (status, detail, fix) in verdicts.items():
            if status == "fail":
                report.add([_describe_failure(control, name, detail, _choose_fix(control, hardening) or fix)])
            elif status == "not-checked" and detail:
                gaps.setdefault(f"{name}: {detail}", []).append(control.number)
        nodes = {name: verdict.status for name, verdict in verdicts.items()}
        worst: Status = min(nodes.values(), key=STATUSES.index, default="not-checked")
        result = ControlResult(number=control.number, title=control.title, automated=control.automated, status=worst, nodes=nodes)
        report.controls.append(result)
    report.add(NotChecked("cis", f"{why} ({abbreviate_names(numbers, 3)})") for why, numbers in gaps.items())
    return report


def _describe_failure(control: Control, node: str, detail: str, fix: str) -> ScanFinding:
    check, title = f"cis/{control.number}", f"Fails the rule “{control.title}”"
    return ScanFinding(check=check, severity=control.severity, title=title, subject=node, detail=detail, mend=fix)


def describe_hardening_fix(level: str) -> str:
    """Return the fix for the controls of a level of hardening that is not in force."""
    return f"Set `{_LEVELS[level]}` in `spec.kubernetes` and run `sloth up`."


def _choose_fix(control: Control, hardening: str) -> str:
    levels = list(_LEVELS)
    if levels.index(control.level) > levels.index(hardening if hardening in levels else ""):
        return describe_hardening_fix(control.level)
    return _FIXES.get(control.number, "")


def evaluate_control(control: Control, answer: NodeProbeResult, layout: CisLayout) -> Verdict:
    """Evaluate one control on one node, and return the worst verdict of the control's checks."""
    if control.number in layout.exempt:
        return Verdict("not-applicable", layout.exempt[control.number])
    verdicts = []
    for check in control.checks:
        if check.component == PROXY and PROXY not in answer.flags:  # some pod networks replace it
            verdicts.append(Verdict("not-applicable", "kube-proxy is not running"))
        elif check.component and check.component not in answer.flags:
            why = "the journal no longer has the flags of {}" if layout.embedded_etcd_config else "{} is not running"
            verdicts.append(Verdict("not-checked", why.format(check.component)))
        else:
            verdicts.append(
                _evaluate_files(check, answer, layout) if isinstance(check, Files) else _evaluate_setting(check, answer)
            )
    return min(verdicts, key=lambda each: STATUSES.index(each.status), default=Verdict("manual"))


def _evaluate_files(check: Files, answer: NodeProbeResult, layout: CisLayout) -> Verdict:
    files = [each for each in answer.files.get(check.group, ()) if each.path.endswith(check.suffix)]
    missing = [each.path for each in files if each.mode is None]
    if check.optional and len(missing) == len(files):
        return Verdict("not-applicable", "there is no such file")
    if missing or not files:
        detail = f"{abbreviate_names(missing)} is missing" if missing else "no such file was found"
        return Verdict("fail", detail, "Put the file back, or replace the node; `sloth status --drift` shows what else differs.")
    want = check.want
    if isinstance(want, int):
        wrong = {each.path: f"{each.path} has mode {each.mode:o}" for each in files if (each.mode or 0) & ~want}
    else:
        wrong = {
            each.path: f"{each.path} belongs to {each.owner}" for each in files if not _has_allowed_owner(each, want, layout)
        }
    command = join(["chmod", f"{want:o}", *wrong] if isinstance(want, int) else ["chown", want, *wrong])
    return Verdict("fail", abbreviate_names(wrong.values()), f"Run `{command}` on the node.") if wrong else Verdict("pass")


def _has_allowed_owner(file: File, owner: str, layout: CisLayout) -> bool:
    of_etcd = bool(layout.etcd_pki) and file.path.startswith(f"{layout.etcd_pki}/")
    return file.owner == owner or (of_etcd and file.owner == "etcd:etcd")


def _evaluate_setting(check: Setting, answer: NodeProbeResult) -> Verdict:
    try:
        name, value = _read_setting(check, answer)
    except LookupError as error:
        return Verdict("not-checked", str(error))
    if check.want.test(value or check.default):
        return Verdict("pass")
    if check.component in _IN_SPEC:
        location = f"`spec.kubernetes.{_IN_SPEC[check.component]}.args`"
    else:
        location = "`spec.kubernetes.kubelet`" if check.component == KUBELET else "kube-proxy's configuration"
    fix = f"Wanted: `{name}` {check.want.words}. Correct {location} and run `sloth up`, or undo the change on the node."
    return Verdict("fail", f"{name} is {value or 'not set'}", fix)


def _read_setting(check: Setting, answer: NodeProbeResult) -> tuple[str, str]:
    """Return the name of the flag or field that sets a value, and the value. Raises LookupError if its file could not be read."""
    component, flags = check.component, answer.flags[check.component]
    if special := _read_indirect_setting(check, answer):
        return special
    # With a file, etcd and kube-proxy ignore their flags. The kubelet's flags win over its files.
    only_file = {ETCD: "config-file", PROXY: "config"}.get(component) in flags
    values = [] if only_file else flags.get(check.flag, [])
    if values:
        adds_up = check.flag in _ACCUMULATING_FLAGS or (component, check.flag) == (API, "authorization-mode")
        return f"--{check.flag}", ",".join(filter(None, values)) if adds_up else values[-1]
    if check.field and (only_file or component == KUBELET):
        value = ",".join(_look_up_config_values(answer, component, check.field))
        # Without --config the kubelet starts from its old defaults, drop-ins or not (cmd/kubelet/app/options).
        return check.field, value or ("10255" if check.field == "readOnlyPort" and "config" not in flags else "")
    return f"--{check.flag}", ""


def _read_indirect_setting(check: Setting, answer: NodeProbeResult) -> tuple[str, str] | None:
    """Read a setting that another flag or file replaces. Return None for an ordinary setting. Raises LookupError."""
    flags = answer.flags[check.component]
    if check.flag == "first-provider":
        return "the first provider for Secrets", flags.get(check.flag, [""])[-1]
    if check.flag == "feature-gates":
        gates = {key.strip(): on for value in flags.get(check.flag, ()) for key, _, on in _split_pairs(value)}
        gate = "RotateKubeletServerCertificate"
        state = gates.get(gate) or (next(_look_up_config_values(answer, check.component, check.field), "") if check.field else "")
        return "--feature-gates", f"{gate}={str(TRUE.test(state.strip())).lower()}" if state else ""
    if check.component == API and check.flag == "authorization-mode" and "authorization-config" in flags:
        return "the list of authorizers", ",".join(_look_up_config_values(answer, "authorization", "authorizers.type"))
    if check.component == API and check.flag == "anonymous-auth" and "authentication-config" in flags:
        enabled = next(_look_up_config_values(answer, "authentication", "anonymous.enabled"), "")
        limited = any(_look_up_config_values(answer, "authentication", "anonymous.conditions.path"))
        return ("anonymous.enabled", "false" if limited else enabled) if enabled else None
    if check.component == KUBELET and check.flag in ("tls-cert-file", "tls-private-key-file"):
        asks = _read_setting(Setting(KUBELET, "rotate-server-certificates", TRUE, "serverTLSBootstrap"), answer)
        return asks if TRUE.test(asks[1]) else None
    return None


def _split_pairs(value: str) -> list[tuple[str, str, str]]:
    return [pair.partition("=") for pair in value.split(",")]


def _look_up_config_values(answer: NodeProbeResult, config: str, path: str) -> Iterator[str]:
    """Yield the values at a dotted `path` in a configuration, also inside lists, formatted like flag values.

    Raises LookupError.
    """
    if config in answer.unread:
        raise LookupError(f"{config}: {answer.unread[config]}")
    found: list[Any] = [answer.configs.get(config, {})]
    for key in path.split("."):
        values = [each[key] for each in found if isinstance(each, dict) and each.get(key) is not None]
        found = [item for value in values for item in (value if isinstance(value, list) else [value])]
    return (str(each).lower() if isinstance(each, bool) else str(each) for each in found)
