"""Reads the protobuf encoding of built-in kinds, for `Client(protobuf=True)` and for what kubectl sends to the fake server."""
