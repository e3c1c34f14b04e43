"""Implements `sloth maintain`, which combines other operations into one run of checks, repairs, updates and notifications."""
