"""`sloth ui` behind Debian's nginx, both started as docs/guide/ui-teams.md says."""

import re
import socket
import subprocess
from contextlib import contextmanager

from sloth.web.login.server_tls_certificate import ensure_self_signed
from tests.e2e.pages import DOCS
from tests.tools import debian_command, debian_root
from tests.web.process import launch
from tests.web.toys import wait_for

SECTION = (DOCS / "guide/ui-teams.md").read_text().partition("## Behind a proxy")[2]
COMMAND, CONFIG = re.findall(r"```\w+\n(.*?)```", SECTION, re.DOTALL)[:2]


def _is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def serve_behind_nginx(folder, ports, *options, config=CONFIG):
    """Yield the public address. `ports` are those of nginx and of sloth."""
    public, inner = ports
    certificate, key = ensure_self_signed(folder, ["localhost"])

    def localize(text):
        text = text.replace(":8642", f":{inner}").replace("listen 443", f"listen 127.0.0.1:{public}")
        text = text.replace("/etc/nginx/tls.crt", str(certificate)).replace("/etc/nginx/tls.key", str(key))
        return text.replace("//tools.example.com", f"//localhost:{public}")

    paths = "".join(f"{name}_temp_path {folder};" for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    main = f"daemon off; master_process off; pid {folder}/nginx.pid; events {{}}"
    (folder / "nginx.conf").write_text(f"{main} http {{ access_log off; {paths} {localize(config)} }}")
    command = [*debian_command(debian_root("nginx"), "usr/sbin/nginx"), "-e", "stderr", "-c", folder / "nginx.conf"]
    with launch(*localize(COMMAND).split()[2:], *options) as (_, started), subprocess.Popen(command) as nginx:
        try:
            wait_for(lambda: nginx.poll() is not None or _is_listening(public))
            assert nginx.poll() is None
            yield started["address"]
        finally:
            nginx.terminate()
