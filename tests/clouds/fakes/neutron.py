"""The one request that sloth sends to OpenStack's network service itself: a security group with its rules."""

from __future__ import annotations

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer

from tests.clouds.fakes import base

TOKEN = "keystone-token-7Hq2"


class WithNeutron(base.Fake):
    """A fake that also answers HTTP on loopback while it is served."""

    url = ""

    def scope(self, args, project, region):
        """Answer `getAuthScope`."""
        service = {"type": "network", "endpoints": [{"interface": "public", "region": region, "url": self.url}]}
        token = TOKEN if args.get("setTokenId") else ""
        return {"projectId": project, "region": region, "serviceCatalogs": [service], "tokenId": token}

    @contextmanager
    def serve(self):
        with HTTPServer(("127.0.0.1", 0), _Handler) as server:
            server.fake = self
            self.url = f"http://127.0.0.1:{server.server_port}/"
            thread = threading.Thread(target=server.serve_forever, args=(0.05,))
            thread.start()
            try:
                with super().serve() as attached:
                    yield attached
            finally:
                server.shutdown()
                thread.join()


class _Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.headers["X-Auth-Token"] != TOKEN:
            self.send_error(401)
            return
        path, _, group = self.path.rpartition("/")
        if path != "/v2.0/security-groups":
            self.send_error(404)
            return
        rules = [_rule(item) for item in self.server.fake.all("SecGroupRule") if item["securityGroupId"] == group]
        default = {"id": f"{group}-egress", "direction": "egress"}  # every new group has such rules
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps({"security_group": {"id": group, "security_group_rules": [default, *rules]}}).encode())

    def log_message(self, *args):
        pass


def _rule(item):
    return {
        "id": item.id,
        "direction": item["direction"],
        "protocol": item["protocol"],
        "port_range_min": item["portRangeMin"],
        "remote_ip_prefix": item["remoteIpPrefix"],
    }
