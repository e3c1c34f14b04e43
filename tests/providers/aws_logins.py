"""A user's AWS files, and a stand-in for STS, SSO and both metadata services on loopback."""

import hashlib
import json
import re
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

END = "2099-01-01T00:00:00Z"
ROLE = "arn:aws:iam::111111111111:role/ci"
SSO = "sso_session = firm\nsso_account_id = 111111111111\nsso_role_name = admin\n"
MFA = f"role_arn = {ROLE}\nsource_profile = prod\nregion = eu-west-3\nmfa_serial = arn:aws:iam::111111111111:mfa/phone\n"
CODE = "123456"
CONFIG = f"""
[profile prod]
aws_access_key_id = of-profile
aws_secret_access_key = secret
[profile process]
credential_process = cat HOME/process.json
[profile assumed]
role_arn = {ROLE}
source_profile = prod
[profile mfa]
{MFA}
[profile behind-mfa]
role_arn = {ROLE}-2
source_profile = mfa
[profile exported]
role_arn = {ROLE}
credential_source = Environment
[profile sso]
{SSO}
[sso-session firm]
sso_start_url = https://firm.example.com/start
sso_region = eu-central-1
"""
KEY = {"AWS_ACCESS_KEY_ID": "of-shell", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "session-of-shell"}
WEB = {"AWS_WEB_IDENTITY_TOKEN_FILE": "HOME/web", "AWS_ROLE_ARN": ROLE}
OWN_KEY = {"accessKeyId": {"env": "ID"}, "secretAccessKey": {"env": "SECRET"}}


def session(name, token="Token"):
    return {"AccessKeyId": f"of-{name}", "SecretAccessKey": "secret", token: f"session-of-{name}", "Expiration": END}


class Services(BaseHTTPRequestHandler):
    def do_PUT(self):
        self._send("metadata-token", **{"X-Aws-Ec2-Metadata-Token-Ttl-Seconds": "21600"})

    def do_GET(self):
        path = urlsplit(self.path).path
        if path == "/federation/credentials":
            fields = {"accessKeyId": "of-sso", "secretAccessKey": "secret", "sessionToken": "session-of-sso"}
            self._send(json.dumps({"roleCredentials": {**fields, "expiration": 4070908800000}}))
        elif path == "/container":
            self._send(json.dumps(session("container")))
        elif self.server.has_role and "/security-credentials/" in path:
            self._send("node" if path.endswith("/") else json.dumps({"Code": "Success", **session("machine")}))
        else:
            self.send_error(404)

    def do_POST(self):
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        action = form["Action"][0]
        if action == "AssumeRole":
            self.server.assumers.append(re.search("Credential=([^/]*)", self.headers["Authorization"])[1])
        if "SerialNumber" in form and form.get("TokenCode") != [CODE]:
            return self._send("<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>", 403)
        if action == "GetCallerIdentity":
            key = re.search("Credential=([^/]*)", self.headers["Authorization"])[1]
            if key == "expired":
                return self._send("<ErrorResponse><Error><Code>ExpiredToken</Code></Error></ErrorResponse>", 403)
            self.server.signed.add((key, self.headers["X-Amz-Security-Token"]))
            result = f"<Account>111111111111</Account><Arn>{ROLE}</Arn><UserId>user</UserId>"
        elif action.startswith("AssumeRole"):
            fields = session("web" if "Web" in action else "role", "SessionToken")
            result = f"<Credentials>{''.join(f'<{name}>{value}</{name}>' for name, value in fields.items())}</Credentials>"
        else:
            return self.send_error(403)
        return self._send(f"<{action}Response><{action}Result>{result}</{action}Result></{action}Response>")

    def _send(self, text, status=200, **headers):
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *args):
        pass


@contextmanager
def serve():
    with ThreadingHTTPServer(("127.0.0.1", 0), Services) as server:
        server.signed = set()
        server.assumers = []
        server.has_role = True
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def prepare(home, services, variables, default="", sso_end=END):
    """Write a user's files, and return the shell's variables."""
    url = f"http://127.0.0.1:{services.server_port}"
    cache = home / ".aws/sso/cache"
    cache.mkdir(parents=True)
    name = hashlib.sha1(b"firm", usedforsecurity=False).hexdigest()
    (cache / f"{name}.json").write_text(json.dumps({"accessToken": "sso-token", "expiresAt": sso_end}))
    (home / ".aws/config").write_text(CONFIG.replace("HOME", str(home)) + (f"[default]\n{default}" if default else ""))
    (home / "process.json").write_text(json.dumps({"Version": 1, **session("process", "SessionToken")}))
    (home / "web").write_text("web-identity")
    shell = {name: value.replace("HOME", str(home)).replace("URL", url) for name, value in variables.items()}
    return {
        "ID": "of-spec",
        "SECRET": "secret-of-spec",
        "AWS_ENDPOINT_URL": url,
        "AWS_EC2_METADATA_SERVICE_ENDPOINT": url,
        **shell,
    }
