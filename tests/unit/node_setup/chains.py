"""Runs the shell function `forget_chains` without the rest of the network's cleanup."""

from sloth.node_setup.file_templates import HOSTING


def forget_rules(*prefixes):
    """Return shell text that deletes the iptables chains with these prefixes that the host did not have."""
    functions = HOSTING.text("kernel-owner.sh") + HOSTING.text("forget-chains.sh")
    return f"{{\n{functions}forget_chains '({'|'.join(prefixes)}).*'\n}}"
