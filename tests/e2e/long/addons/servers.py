"""Certificates for the servers of tests."""

import subprocess


def self_signed(folder, name):
    """The files of a certificate for `DNS:NAME` or `IP:ADDRESS`, and of its key."""
    certificate, key = folder / "tls.crt", folder / "tls.key"
    command = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "1", "-subj", "/CN=test"]
    command += ["-addext", f"subjectAltName={name}", "-out", certificate, "-keyout", key]
    subprocess.run(command, check=True, capture_output=True)
    return certificate, key
