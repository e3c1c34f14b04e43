"""Defines the clients' metrics, which a service exposes at /-/metrics."""

from prometheus_client import Counter, Gauge, Histogram

CALLS = Counter("sloth_client_calls", "Calls of other services, by their final status.", ["service", "action", "status"])
SECONDS = Histogram("sloth_client_call_seconds", "Duration of calls, with their retries.", ["service", "action"])
RETRIES = Counter("sloth_client_retries", "Requests that were sent again.", ["service", "action"])
CIRCUIT_OPEN = Gauge("sloth_client_circuit_open", "1 while the circuit is open or half-open.", ["service", "action"])
ENDPOINTS = Gauge("sloth_client_endpoints", "Known endpoints, healthy or ejected.", ["service", "state"])
EJECTIONS = Counter("sloth_client_ejections", "Times that an endpoint was ejected.", ["service"])
