"""Fails the deploy of an application without `health` if its front page worked before the deploy, and fails afterwards."""

from __future__ import annotations

import re
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING
from urllib.parse import quote, urljoin, urlsplit

from sloth.addon_manager.manifest_source_protocols import Object, Say
from sloth.addon_manager.object_lookup import name_of
from sloth.applications.deploy_errors import Failures
from sloth.applications.deploy_lock_and_history_store import read_journal
from sloth.applications.deployed_revision_configmap import find_marker_data, read_configuration
from sloth.applications.find_workloads_and_pods import find_web_deployment, get_container, list_live_pods
from sloth.applications.pull_and_inspect_image import run_in_busybox
from sloth.applications.render_site_ingress import choose_request_host
from sloth.errors import ConnectError, KubernetesError
from sloth.kube import ApiError
from sloth.kube.object_readiness import health
from sloth.model.exclude_from_audit_log import mark_as_probes
from sloth.model.progress_event_types import Activity
from sloth.model.timeout_factor import stretched

if TYPE_CHECKING:
    from sloth.kube import Client

ERROR_SECONDS = 10.0  # for which the page may respond with an error
STARTING_SECONDS = 50.0  # for which the page may respond like a server that is still starting
_NO_RESPONSE = 0
_STARTING = (_NO_RESPONSE, 502, 503, 504)
_RESPONSE_SECONDS = 10.0
_MAX_REDIRECTS = 3
_MAX_HEAD_BYTES = 1 << 16
# Arguments: address, port, request, seconds, output file. A NetworkPolicy refuses a new pod for a second or two.
SCRIPT = """\
talk='printf %s "$0"; while read -r line && [ ${#line} -gt 1 ]; do
  case $line in HTTP/*|[Ll]ocation:*) printf "%s\\n" "$line" >>"$1" ;; esac
done; true'
for _ in $(busybox seq 20); do
  busybox timeout "$4" busybox nc -w 2 "$1" "$2" -e sh -c "$talk" "$3" "$5"
  [ $? = 1 ] || break
  busybox usleep 500000
done
"""


class FrontPage:
    """Compares the front page before and after one deploy. Its methods raise SlothError."""

    def __init__(self, objects: Sequence[Object], client: Client, failures: Failures, say: Say) -> None:
        self._app, self._client, self._failures, self._say = failures.app, client, failures, say
        self._objects = objects
        self._web = find_web_deployment(self._app.name, objects) or {}
        self._is_watched = False
        self._has_worked = False  # False with `_is_watched` means that the last good version could not be asked
        self._old_pod = ""

    def probe_old_version(self) -> None:
        """Request the page from the version that runs, before anything changes."""
        if not self._web or "tcpSocket" not in get_container(self._web).get("readinessProbe", {}):
            return
        try:
            for pod in self._list_pods()[:1]:
                self._old_pod = name_of(pod)
                self._has_worked = not _is_failure(self._request(pod))
        except (KubernetesError, ConnectError):
            self._is_watched = True
        else:  # after a killed deploy, the failing pods may be those of the version that is being deployed again
            self._is_watched = self._has_worked or bool(read_journal(self._app, self._client).unfinished)

    def verify_new_version(self) -> None:
        """Wait until a new pod serves the front page. Skip the check if the page did not work before the deploy either."""
        app, start = self._app, time.monotonic()
        while self._is_watched and self._web["spec"].get("replicas", 1):
            pods = self._list_pods()
            if pods and self._has_worked and name_of(pods[-1]) == self._old_pod:
                return
            try:
                status = self._request(pods[-1]) if pods else _NO_RESPONSE
            except (KubernetesError, ConnectError) as error:
                if not self._has_worked:
                    self._say(f"{app.name}: its front page could not be checked: {error.summary}")
                    return
                if time.monotonic() - start > stretched(STARTING_SECONDS):
                    raise
            else:
                if not _is_failure(status) or not (status or self._has_worked):
                    return
                what = f"responds with {status}" if status else "no longer responds"
                seconds = (app.timeout or STARTING_SECONDS) if status in _STARTING else ERROR_SECONDS
                if time.monotonic() - start >= stretched(seconds):
                    raise self._failures.explain_front_page(what, pods[-1:])
                self._say(Activity(f"waiting for {app.name}, which {what} at its front page"))
            time.sleep(2)

    def _list_pods(self) -> list[Object]:
        """List the ready pods of the site, oldest first."""
        pods = list_live_pods(self._web, self._client, phase="Running")
        ready = [pod for pod in pods if health(pod).word == "Current" and _find_port(pod)]
        return sorted(ready, key=lambda pod: pod["metadata"]["creationTimestamp"])

    def _request(self, pod: Object) -> int:
        """Return the status of the page after its redirects within the site."""
        app = self._app
        # As from the Ingress: Django and Rails refuse other hosts, and may redirect plain HTTP.
        scheme, host = (
            ("https", choose_request_host(app.domains[0])) if app.domains else ("http", f"{app.name}:{_find_port(pod)}")
        )
        path = f"{app.path.rstrip('/')}/"
        headers = f"Host: {host}\r\nX-Forwarded-Proto: {scheme}\r\nUser-Agent: sloth-health\r\nAccept: */*\r\nConnection: close"
        for _ in range(_MAX_REDIRECTS + 1):
            head = self._send_request(pod, f"GET {quote(path, safe='/?&=%:+,;@')} HTTP/1.1\r\n{headers}\r\n\r\n")
            status = int(found[1]) if (found := re.match(r"HTTP/1\.[01] (\d{3})", head)) else _NO_RESPONSE
            target = _read_redirect(head, f"{scheme}://{host}{path}") if 300 <= status < 400 else ""
            if target == path or not target.startswith(f"{app.path.rstrip('/')}/"):
                break
            path = target
        return status

    def _send_request(self, pod: Object, request: str) -> str:
        """Send the request through a port-forward, and return the response's head, or "" if there is no response.

        No NetworkPolicy applies to a port-forward.
        """
        seconds = stretched(_RESPONSE_SECONDS)
        try:
            with mark_as_probes():
                opened = self._client.dial(name_of(pod), _find_port(pod), self._app.namespace)
        except ApiError as error:
            if error.status != 403:
                raise
            return self._send_from_job(pod, request, seconds)
        data, end = b"", time.monotonic() + seconds
        try:
            with opened as tunnel:
                tunnel.send(request.encode())
                while b"\r\n\r\n" not in data and len(data) < _MAX_HEAD_BYTES and (left := end - time.monotonic()) > 0:
                    piece = tunnel.receive(left)
                    if not piece:
                        break
                    data += piece
        except ConnectError as error:  # the server has refused or reset the connection
            # A port-forward connects to localhost, but a server such as Next.js listens only on the pod's address.
            if "connection refused" in error.detail:
                return self._send_from_job(pod, request, seconds)
        return data.partition(b"\r\n\r\n")[0].decode("latin-1")

    def _send_from_job(self, pod: Object, request: str, seconds: float) -> str:
        """Send the request to the pod's address, which needs no permission to forward ports."""
        configuration = read_configuration(find_marker_data(self._app.name, self._objects))
        image = configuration.wait.image if configuration and configuration.wait else ""
        arguments = [pod["status"]["podIP"], str(_find_port(pod)), request, f"{seconds:.0f}", "/dev/termination-log"]
        return run_in_busybox(image, ["sh", "-c", SCRIPT, "sh", *arguments], self._web, self._failures, self._say)


def _is_failure(status: int) -> bool:
    """Return whether the status means a server failure. Django responds with 400 to everything if it rejects the host."""
    return status in (_NO_RESPONSE, 400) or status >= 500


def _find_port(pod: Object) -> int:
    ports = get_container({"spec": {"template": pod}}).get("ports", ())
    return next((port["containerPort"] for port in ports if port.get("name") == "http"), 0)


def _read_redirect(head: str, url: str) -> str:
    """Return the path and query to which a response redirects, or "" for another host."""
    found = re.search(r"^location: *(\S+)", head, re.IGNORECASE | re.MULTILINE)
    with suppress(ValueError):
        target = urlsplit(urljoin(url, found[1])) if found else None
        if target and target.netloc == urlsplit(url).netloc:
            return f"{target.path}?{target.query}".removesuffix("?")
    return ""
