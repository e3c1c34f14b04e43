"""A fake of the part of Cloudflare's API that octoDNS uses.

Envelope, pages and fields: tests/fixtures/cloudflare-{zones,dns_records}-page-*.json of octodns/octodns-cloudflare (31c73a2).
Statuses 400 and 403: `_request` of that provider. The zone's own NS and SOA are not among the records of those files. The
codes 81053 (a CNAME beside an address) and 9109 are quoted by other clients; sloth does not depend on them.
"""

import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from itertools import count
from urllib.parse import parse_qs, urlsplit

from tests.dns.servers import KEY, ROWS, ZONE


class Cloudflare:
    """The token has the permissions Zone:Read and DNS:Edit for one zone."""

    provider = "cloudflare"

    def __init__(self):
        self.options = {"token": {"env": "DNS_KEY"}}
        self._ids = count()
        self.records = {}
        self.writes_left = -1  # then it fails, as if sloth were interrupted
        for name, kind, value in ROWS[2:]:
            self._put(str(next(self._ids)), {"name": name, "type": kind, "content": value, "ttl": 1, "proxied": kind == "A"})

    def ask(self, label, kind):
        name = f"{label}.{ZONE}".lstrip(".")
        values = (each["content"].strip('"') for each in self.records.values() if (each["name"], each["type"]) == (name, kind))
        return sorted(f"{value}." if kind == "CNAME" else value for value in values)

    def answer(self, method, path, query, body):
        match method, path.removeprefix("/client/v4/").split("/"):
            case "GET", ["zones"]:
                return _page([{"id": "z1", "name": ZONE, "name_servers": []}], query)
            case "GET", ["zones", "z1", "dns_records"]:
                return _page([*self.records.values()], query)
            case _, ["zones", "z1", "dns_records", *ident]:
                if not self.writes_left:
                    return _error(400, 1004, "interrupted")
                self.writes_left -= 1
                if method == "DELETE":
                    return 200, {"success": True, "result": {"id": self.records.pop(ident[0])["id"]}}
                return self._put(ident[0] if ident else str(next(self._ids)), body)
        return _error(403, 9109, "Unauthorized to access requested resource")

    def _put(self, ident, body):
        kinds = [each["type"] for key, each in self.records.items() if each["name"] == body["name"] and key != ident]
        if "CNAME" in kinds or (body["type"] == "CNAME" and {"A", "AAAA"} & set(kinds)):
            return _error(400, 81053, "An A, AAAA, or CNAME record with that host already exists.")
        content = body["content"].removesuffix(".") if body["type"] == "CNAME" else body["content"]
        self.records[ident] = {"proxied": False, **body, "content": content, "id": ident, "zone_id": "z1"}
        return 200, {"success": True, "result": self.records[ident]}


def _page(items, query):
    page, size = int(query["page"][0]), int(query["per_page"][0])
    found = items[(page - 1) * size : page * size]
    info = {"page": page, "per_page": size, "count": len(found), "total_count": len(items)}
    return 200, {"success": True, "errors": [], "result": found, "result_info": info}


def _error(status, code, message):
    return status, {"success": False, "errors": [{"code": code, "message": message}], "result": None}


@contextmanager
def cloudflare(_folder):
    fake = Cloudflare()

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            url, body = urlsplit(self.path), json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
            status, answer = _error(403, 9109, "Invalid access token")
            if self.headers["Authorization"] == f"Bearer {KEY}":
                status, answer = fake.answer(self.command, url.path, parse_qs(url.query), body)
            self.send_response(status)
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_POST = do_PUT = do_DELETE = do_GET

        def log_message(self, *_):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        fake.options["api_url"] = f"http://127.0.0.1:{server.server_port}/client/v4"
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield fake
        finally:
            server.shutdown()
