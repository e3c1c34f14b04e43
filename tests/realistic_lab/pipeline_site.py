"""A small site on one real host, with several versions in a registry and a pipeline's credential."""

from contextlib import contextmanager

from sloth.artifacts import write_oci_archive
from tests import tools
from tests.realistic_lab.registry import NAME as REGISTRY
from tests.realistic_lab.site import site_lab

DOMAIN, IMAGE = "shop.example.test", f"{REGISTRY}/shop"
ENTRY = "- {name: shop, use: app, values: {image: %s:1, port: 8000, health: /, domain: %s%s}}\n"
# The pipeline has neither the spec, the state nor an SSH key.
PIPELINE = (
    "mkdir -p ci && cd ci && env -u SSH_AUTH_SOCK HOME=$PWD XDG_DATA_HOME=$PWD XDG_CONFIG_HOME=$PWD $(command -v sloth) app"
)
SERVER = r"""use IO::Socket::INET;
$SIG{TERM} = sub { exit };
$SIG{PIPE} = 'IGNORE';
$| = 1;
print "version TAG has started\n";
my $server = IO::Socket::INET->new(LocalPort => 8000, Listen => 50, ReuseAddr => 1);
while (my $client = $server->accept) {
    while (<$client>) { last if /^\r?$/ }
    print $client "HTTP/1.0 STATUS Status\r\n\r\nTAG";
    close $client;
}
"""


def write_image(folder, tag):
    """Write an image that responds with its tag. The version `sick` responds with 500, and `files` declares a VOLUME."""
    script, own, archive = (folder / f"shop-{name}" for name in ("server.pl", "own.tar", "image.tar"))
    script.write_text(SERVER.replace("TAG", tag).replace("STATUS", "500" if tag == "sick" else "200"))
    write_oci_archive.write_layer(own, {"/server.pl": script, "/srv/files/shipped": script})
    layers = [
        write_oci_archive.file_blob(write_oci_archive.LAYER, path)
        for path in (tools.debian_layer("dash", "coreutils", "findutils", "perl-base", "tar"), own)
    ]
    rootfs = {"type": "layers", "diff_ids": [f"sha256:{layer.sha256}" for layer in layers]}
    config = {
        "architecture": "amd64",
        "os": "linux",
        "config": {
            "Env": [write_oci_archive.PATH],
            "Cmd": ["perl", "/server.pl"],
            "Volumes": {"/srv/files": {}} if tag == "files" else {},
        },
        "rootfs": rootfs,
    }
    write_oci_archive.write_archive(
        archive,
        f"sloth.test/shop:{tag}",
        config=write_oci_archive.bytes_blob(write_oci_archive.CONFIG, write_oci_archive.encode_canonical_json(config)),
        layers=layers,
    )
    return archive


@contextmanager
def publish_site(tags):
    with site_lab(["server"]) as made:
        registry = made.start_registry()
        for tag in tags:
            registry.push(write_image(made.lab.folder, tag), "shop", tag)
        made.point_name(DOMAIN, "server")
        made.write_spec(["server"], ENTRY % (IMAGE, DOMAIN, ""))
        made.laptop.type("sloth up && sloth app grant --user ci > ci.kubeconfig")
        yield made
