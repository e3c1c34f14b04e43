"""Reads requests to AWS and writes its errors."""

import json
import re
from dataclasses import dataclass
from functools import cache
from urllib.parse import unquote

import botocore.session
from werkzeug import Request, Response

ACCOUNT = "123456789012"  # moto's
REGION = "eu-central-1"
_JSON_SERVICES = ("eks", "servicequotas", "tag")


class AwsError(Exception):
    def __init__(self, code: str, text: str, status: int = 400) -> None:
        super().__init__(text)
        self.code = code
        self.status = status

    def to_response(self, service: str) -> Response:
        if service in _JSON_SERVICES:
            return Response(json.dumps({"message": str(self)}), self.status, {"X-Amzn-Errortype": self.code})
        error = f"<Error><Code>{self.code}</Code><Message>{self}</Message></Error>"
        if service == "ec2":
            return Response(f"<Response><Errors>{error}</Errors></Response>", self.status)
        return Response(f"<ErrorResponse>{error}</ErrorResponse>", self.status)


@dataclass(frozen=True)
class Call:
    service: str  # as in IAM
    action: str
    params: dict  # from the form, the JSON body, the path and the query

    def __str__(self) -> str:
        return f"{self.service}:{self.action}"

    def list_values(self, pattern: str) -> list[str]:
        """Collect a list that a form has flattened, such as `InstanceId.N`."""
        return [value for key, value in self.params.items() if re.fullmatch(pattern.replace(".N", r"\.\d+"), key)]


def parse_call(request: Request) -> Call:
    data = request.get_data()
    service = request.headers["Authorization"].split("/")[3].replace("tagging", "tag")
    params = json.loads(data) if data.startswith(b"{") else request.form.to_dict()
    if action := params.get("Action") or request.headers.get("X-Amz-Target", "").rpartition(".")[2]:
        return Call(service, action, params)
    path = request.environ["RAW_URI"].partition("?")[0].rstrip("/")
    for action, route in _routes(service).items():
        if match := route.fullmatch(f"{request.method} {path}"):
            in_path = {name: unquote(value) for name, value in match.groupdict().items()}
            return Call(service, action, params | in_path | request.args.to_dict(flat=False))
    raise LookupError(f"{service} has no operation at {request.method} {path}")


@cache
def _routes(service: str) -> dict[str, re.Pattern]:
    model = botocore.session.get_session().get_service_model(service)
    routes = {}
    for action in model.operation_names:
        http = model.operation_model(action).http
        path = re.sub(r"{(\w+)}", r"(?P<\1>[^/]+)", http["requestUri"].rstrip("/"))
        routes[action] = re.compile(f"{http['method']} {path}")
    return routes
