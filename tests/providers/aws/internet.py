"""A proxy on loopback that leads clients where AWS would: through Route 53 and a balancer to an instance, and nowhere else."""

import select
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.providers.aws.api import Aws


@contextmanager
def serve_proxy(api: Aws) -> Iterator[str]:
    """Yield the value for HTTPS_PROXY."""
    with ThreadingHTTPServer(("127.0.0.1", 0), _Tunnel) as server:
        server.api = api
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def find_target(api: Aws, host: str, port: int) -> tuple[str, int]:
    """Follow a name to the address and port of its balancer's only target."""
    inventory = api.inventory()
    if record := inventory.get(f"CNAME {host}."):
        host = record["ResourceRecords"][0]["Value"].rstrip(".")
    [balancer] = [arn for arn, item in inventory.items() if item.get("DNSName") == host]
    elb = api.client("elbv2")
    [listener] = [item for item in elb.describe_listeners(LoadBalancerArn=balancer)["Listeners"] if item["Port"] == port]
    group = listener["DefaultActions"][0]["TargetGroupArn"]
    [health] = elb.describe_target_health(TargetGroupArn=group)["TargetHealthDescriptions"]
    return inventory[health["Target"]["Id"]]["PublicIpAddress"], health["Target"]["Port"]


class _Tunnel(BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:
        host, _, port = self.path.rpartition(":")
        with socket.create_connection(find_target(self.server.api, host, int(port))) as target, suppress(ConnectionError):
            self.send_response(200)
            self.end_headers()
            peers = {self.request: target, target: self.request}
            while True:
                readable, _, _ = select.select(list(peers), [], [])
                data = readable[0].recv(65536)
                if not data:
                    return
                peers[readable[0]].sendall(data)

    def log_message(self, *args) -> None:
        pass
