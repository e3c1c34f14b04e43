"""The real `oidc-provider`, and what a browser does at it."""

import json
import ssl
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import yaml

from sloth.config.load import load_recorded_spec
from sloth.config.starter_specs import render_starter_spec
from sloth.web.login.server_tls_certificate import ensure_self_signed
from tests.ports import free_port
from tests.tools import require
from tools.web import install_modules


@dataclass
class RealProvider:
    """`fields` are those of `spec.access.oidc`. Its client is the server at `port`."""

    fields: dict
    port: int
    process: subprocess.Popen

    def load_spec(self, **changes):
        document = yaml.safe_load(render_starter_spec("test"))
        document["spec"]["access"] = {"oidc": {**self.fields, **changes}}
        return load_recorded_spec(document).spec

    def visit(self, site, name):
        """Return a client, and the address to which the provider sends it back."""
        http = site.connect(verify=ssl.create_default_context(cafile=self.fields["certificateAuthority"]["file"]))
        answer = http.get("/oidc/start", params={"target": "/account"})
        for form in ({"prompt": "login", "login": name, "password": "any"}, {"prompt": "consent"}):
            page = http.send(answer.next_request).next_request
            answer = http.post(page.url, data=form)
        return http, http.send(answer.next_request).next_request.url

    def log_in(self, site, name):
        http, callback = self.visit(site, name)
        http.get(callback)
        return http


@contextmanager
def start_provider(folder, *, secret="", seconds=3600, strict=False):
    """`seconds`: the lifetime of ID tokens."""
    require("npm")
    (certificate, key), port = ensure_self_signed(folder, ["127.0.0.1"]), free_port()
    files = {"modules": str(install_modules()), "certificate": str(certificate), "key": str(key)}
    settings = {"callback": f"http://127.0.0.1:{port}/api/oidc/callback", "secret": secret, "seconds": seconds, "strict": strict}
    command = ["node", "--no-warnings", str(Path(__file__).with_suffix(".mjs")), json.dumps({**files, **settings})]
    with (
        (folder / "provider.log").open("w") as log,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True) as process,
    ):
        issuer = next(line.split()[1] for line in process.stdout if line.startswith("issuer "))
        fields = {"issuer": issuer, "clientId": "sloth", "certificateAuthority": {"file": str(certificate)}}
        if secret:
            (folder / "secret").write_text(secret)
            fields["clientSecret"] = {"file": str(folder / "secret")}
        try:
            yield RealProvider(fields, port, process)
        finally:
            process.kill()
