"""Serve the demo cluster until standard input ends. The first line of output says how to reach it."""

import json
import sys

from sloth.demo.fake_api_server import DemoKube

with DemoKube() as kube:
    sys.stdout.write(json.dumps({"server": kube.url, "token": next(iter(kube.tokens))}) + "\n")
    sys.stdout.flush()
    sys.stdin.read()
