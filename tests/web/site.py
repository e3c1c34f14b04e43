"""The real server on the loopback, in a thread of the test."""

import asyncio
import gc
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

import httpx2

from sloth.fleet import ClusterManager
from sloth.model.common_command_options import Options
from sloth.web.listen_address_and_hostnames import open_listening_socket
from sloth.web.login.identify_caller import Logins, Team
from sloth.web.login.user_session_database import get_ui_directory
from sloth.web.shared_server_state import Server
from sloth.web.startup import Runner


@dataclass
class Site:
    """`http` is logged in as the owner, in team mode as nobody. Its addresses are relative to /api."""

    server: Server
    http: httpx2.Client
    clients: ExitStack

    @property
    def url(self):
        return self.server.origins[0]

    def entry(self, path="/"):
        """An address that logs a browser in."""
        return f"{self.url}{path}#ticket={self.server.logins.issue_ticket()}"

    def connect(self, **settings):
        """Another client. `settings` are those of httpx."""
        return self.clients.enter_context(httpx2.Client(base_url=f"{self.url}/api", trust_env=False, timeout=120, **settings))

    def log_in(self, name, *groups):
        """In team mode, a client of a local user without a password. Clusters see `sloth:NAME` in `sloth:GROUP`."""
        logins = self.server.logins
        logins.store.change("INSERT OR IGNORE INTO users VALUES (?, '', ?)", name, " ".join(groups))
        return self.connect(cookies={self.server.cookie: logins.log_in_user(logins.users.get(name))})


def manage(folder, **connections):
    """A manager that knows only these clusters, and keeps its data in this folder."""
    clusters = ClusterManager(Options(state_dir=folder), discover=False)
    for name, connection in connections.items():
        clusters.register(name, connection)
    return clusters


@contextmanager
def run(server, listener):
    runner = Runner(server)
    thread = threading.Thread(target=runner.run, args=([listener],), daemon=True)
    thread.start()
    while not runner.started:
        assert thread.is_alive(), "the server did not start"
        time.sleep(0.01)
    try:
        yield
    finally:
        runner.should_exit = True
        thread.join()
        gc.collect()  # while the filter of conftest.py holds


@contextmanager
def serve(clusters, *, team=None, port=0, **settings):
    """Yield a Site. `team`: a Team, or True to share all clusters. `settings` are fields of Server."""
    if team is True:
        with ThreadPoolExecutor(1) as thread:  # Playwright has a loop in this one
            team = Team(frozenset(each.name for each in thread.submit(asyncio.run, clusters.list()).result()))
    with open_listening_socket(port) as listener:
        origin = f"http://127.0.0.1:{listener.getsockname()[1]}"
        server = Server(clusters, Logins(get_ui_directory(clusters.options), team), (origin,), **settings)
        with run(server, listener), ExitStack() as clients:
            site = Site(server, None, clients)
            site.http = site.connect()
            if not team:
                site.http.post("/session", json={"ticket": server.logins.issue_ticket()}).raise_for_status()
            yield site


def code_of(response):
    """Status and error code of a refusal."""
    return response.status_code, response.json()["errors"][0]["code"]
