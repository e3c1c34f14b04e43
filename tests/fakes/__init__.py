"""Fakes that only sloth's own tests and benchmarks use. Those for users and plugin authors are in `sloth.testing`."""
