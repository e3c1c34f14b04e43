"""Simulates a cluster with running workloads, for `sloth ui --demo`, screenshots and tests."""
