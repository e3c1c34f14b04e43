"""Implements typed service clients.

`stub` generates the methods, `calls` handles retries, `pool` chooses an endpoint, and a transport sends the request.
"""

from sloth.micro.client.circuit_breaker import Breaker
from sloth.micro.client.options import ClientOptions
from sloth.micro.client.stub import create_client
from sloth.micro.client.transport_protocol import Response, Transport, TransportError

__all__ = ["Breaker", "ClientOptions", "Response", "Transport", "TransportError", "create_client"]
