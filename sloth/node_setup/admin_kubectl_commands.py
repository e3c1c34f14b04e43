"""Access to Kubernetes as administrator on control-plane nodes."""

from __future__ import annotations

from dataclasses import dataclass

from sloth.node_setup.local_api_load_balancer import API_PORT

WHY = "/usr/local/lib/sloth/kube-why"  # says in some sixty lines why Kubernetes on this node is not as it should be


def build_anonymous_readyz_command(port: int = API_PORT, seconds: str = "2") -> str:
    """Return a shell command that asks `/readyz` at that local port without a credential."""
    return f"curl -sk -m {seconds} https://127.0.0.1:{port}/readyz"


@dataclass(frozen=True, kw_only=True)
class Admin:
    """The administrator's kubeconfig on control-plane nodes, and the local port of the load balancer."""

    kubeconfig: str
    port: int
    server: bool = False  # the kubeconfig names the node's own API server: go through the balancer instead
    certificate: str = ""  # path without `.crt` and `.key`, for API servers that may refuse anonymous requests

    @property
    def flags(self) -> str:
        """Flags for `kubectl` commands that watch or wait."""
        through = f" --server https://127.0.0.1:{self.port}" if self.server else ""
        return f"--kubeconfig {self.kubeconfig}{through} --cache-dir /run/sloth/kubectl"

    @property
    def quick(self) -> str:
        """Flags for `kubectl` commands that neither watch nor wait."""
        return f"{self.flags} --request-timeout=10s"

    def ask_ready(self, port: int = API_PORT, seconds: str = "2") -> str:
        """Return a shell command that prints the response of `/readyz` at that local port, and exits as curl does."""
        ask = build_anonymous_readyz_command(port, seconds)
        if not self.certificate:
            return ask
        # Anonymous first: an expired certificate is refused even where none is needed.
        with_certificate = f"{ask} --cert {self.certificate}.crt --key {self.certificate}.key"
        return f'answer=$({ask}) && case $answer in (*Unauthorized*) {with_certificate} ;; (*) echo "$answer" ;; esac'

    @property
    def api_answers(self) -> str:
        """Shell condition: some API server is ready."""
        return f'[ "$({self.ask_ready(self.port)})" = ok ]'

    @property
    def own_api_answers(self) -> str:
        """Shell condition: the API server of this control-plane node is ready."""
        return f'[ "$({self.ask_ready()})" = ok ]'

    @property
    def api_answers_stranger(self) -> str:
        """Return a shell condition for a node without a client certificate.

        The condition succeeds if an API server is ready or responds with Unauthorized.
        """
        return f"curl -sk -m 2 https://127.0.0.1:{self.port}/readyz | grep -qE '^ok$|Unauthorized'"
