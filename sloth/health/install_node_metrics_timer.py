"""Installs the timer with which a node reports to the addon `monitoring`, so that alerts work while sloth is not running."""

from __future__ import annotations

from collections.abc import Sequence
from shlex import quote

from sloth.certificates.node_certificate_file_type import CertificateFile
from sloth.health import certificate_expiry
from sloth.model.node_step_types import Do, Put, Step
from sloth.node_setup.file_templates import Texts

ADDON = "monitoring"
FILE = "/run/node-metrics/sloth.prom"  # where the addon's node-exporter looks
SCRIPT = "/usr/local/lib/sloth/metrics"
_TIMER, _SERVICE = "sloth-metrics.timer", "sloth-metrics.service"
_UNITS = "/etc/systemd/system"
_TEXTS = Texts(__package__)


def render_metrics_script(files: Sequence[CertificateFile], *, control_plane: bool) -> str:
    """Render the script that writes a node's metrics. It runs the same shell probes as `sloth health`."""
    from sloth.health.prometheus_gauges import BACKUP_PROBE, CLAIMS_PROBE, DUE_PROBE

    backups = BACKUP_PROBE + CLAIMS_PROBE + DUE_PROBE if control_plane else ""
    probes = certificate_expiry.build_certificate_query(files, control_plane=control_plane) + backups
    names = "\n".join(f"  {quote(each.path)}) echo {quote(each.name)} ;;" for each in files)
    return _TEXTS.text("metrics.sh", FILE=FILE, PROBES=probes, NAMES=names)


def build_install_steps(files: Sequence[CertificateFile], *, control_plane: bool) -> list[Step]:
    reload = f"! systemctl is-active -q {_TIMER} || systemctl daemon-reload"
    return [
        Put(path=SCRIPT, content=render_metrics_script(files, control_plane=control_plane), mode=0o755),
        Put(path=f"{_UNITS}/{_SERVICE}", content=_TEXTS.text(_SERVICE, SCRIPT=SCRIPT), then=reload),
        Put(path=f"{_UNITS}/{_TIMER}", content=_TEXTS.text(_TIMER), then=reload),
        Do(
            title="report mesh, certificates and backups to the addon monitoring",
            unless=f"systemctl is-enabled -q {_TIMER} 2>/dev/null && systemctl is-active -q {_TIMER}",
            run=f"systemctl enable -q --no-reload {_TIMER} && systemctl start --no-block {_TIMER}",
            hint=f"systemctl status {_TIMER}",
        ),
    ]


def build_remove_step(stamp: str) -> Do:
    """Return the step that removes the metrics timer. `stamp` is the path of the installation's stamp, which is deleted last."""
    stop = f"systemctl disable -q --now {_TIMER} 2>/dev/null; systemctl stop {_SERVICE} 2>/dev/null"
    delete = f"rm -f {_UNITS}/{_TIMER} {_UNITS}/{_SERVICE} {SCRIPT} {FILE}"
    return Do(title="stop reporting to the addon monitoring", run=f"{stop}; {delete} && systemctl daemon-reload && rm -f {stamp}")
