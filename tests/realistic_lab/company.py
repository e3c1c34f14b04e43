"""A company's network for IPv6 hosts: a DNS server with a wildcard record, and an HTTP proxy. Runs on a neighbouring host."""

import http.server
import shutil
import socket
import struct
import threading
import urllib.request

NAME, RIGHT, WILDCARD = "api.pay.example", "198.51.100.7", "192.0.2.80"
ZONE = "home.example"
PROXY_PORT = 3128


def answer(query):
    labels, offset = [], 12
    while query[offset]:
        labels.append(query[offset + 1 : offset + 1 + query[offset]].decode())
        offset += query[offset] + 1
    name, question = ".".join(labels), query[12 : offset + 5]
    found = RIGHT if name == NAME else WILDCARD if name.endswith(f".{ZONE}") else ""
    has_record = bool(found) and question[-4:-2] == b"\0\1"
    record = struct.pack(">HHHIH", 0xC00C, 1, 1, 5, 4) + socket.inet_aton(found) if has_record else b""
    return query[:2] + struct.pack(">5H", 0x8180 if found else 0x8183, 1, has_record, 0, 0) + question + record


def serve_dns():
    listener = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
    listener.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
    listener.bind(("::", 53))
    while True:
        query, caller = listener.recvfrom(4096)
        listener.sendto(answer(query), caller)


class Proxy(http.server.BaseHTTPRequestHandler):
    """Passes plain requests on. CONNECT is refused, and appears in the log like every request."""

    def do_GET(self):
        with urllib.request.urlopen(self.path) as response:
            self.send_response(200)
            self.end_headers()
            shutil.copyfileobj(response, self.wfile)


class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6


if __name__ == "__main__":
    threading.Thread(target=serve_dns, daemon=True).start()
    Server(("::", PROXY_PORT), Proxy).serve_forever()
