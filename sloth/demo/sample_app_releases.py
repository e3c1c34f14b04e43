"""Builds the demo's application from the same template as the applications in a spec."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from sloth.addon_manager.apply_set import SET_NAMESPACE, get_apply_set_name
from sloth.addon_manager.definition import APP
from sloth.addon_manager.render_manifest_templates import with_addon_labels, with_default_namespace
from sloth.applications.application import Application
from sloth.applications.deploy_lock_and_history_store import JOURNAL_LABEL, Journal, get_journal_name
from sloth.applications.deployed_revision_configmap import AT, AUTHOR, WORKLOADS, Configuration
from sloth.applications.image_pull import IMAGE_PLACEHOLDER, Build
from sloth.applications.render import render_entry
from sloth.applications.render_site_ingress import get_tls_secret_name
from sloth.demo.self_signed_certificates import create_certificate
from sloth.demo.shop_manifests import REGISTRY, Object, build_object
from sloth.kube.applying.plan_types import ApplySet
from sloth.kube.applying.rollback_history import Note, annotate_with_summary, selector
from sloth.model.spec import AddonSpec

NAME = "store"
CLAIM = f"{NAME}/{NAME}-db"
CERTIFICATE_LIFETIME = timedelta(days=80)
_VALUES = {
    "image": f"{REGISTRY}/{NAME}:1.4.0",
    "port": 8000,
    "domain": "store.example",
    "ingressClass": "traefik",
    "replicas": 2,
    "database": "postgres",
    "migrate": "bin/migrate",
    "env": {"CURRENCY": "EUR", "LOG_LEVEL": "info"},
    "workers": {"mail": "bin/send-mail"},
    "jobs": {"invoices": {"schedule": "0 3 * * *", "command": "bin/write-invoices"}},
}
ENTRY = AddonSpec(name=NAME, use=APP, namespace=NAME, values=_VALUES)


class Deploy(NamedTuple):
    """A past deployment of the demo's application. `age` is in seconds."""

    age: int
    version: str
    author: str


DEPLOYS = (
    Deploy(9 * 86400, "1.4.0", "you@laptop"),
    Deploy(2 * 86400, "1.5.0", "ci via GitHub example/store run 41"),
    Deploy(1500, "1.5.1", "you@laptop"),
)


def list_releases(now: float, served: Collection[str]) -> list[tuple[float, list[Object]]]:
    """Return the age of each deploy, with the objects that the deploy applies, of the kinds that are `served`."""
    rendered = render_entry(ENTRY.with_image(IMAGE_PLACEHOLDER), {"SECRET_KEY": "only-a-demo"})
    objects = [with_addon_labels(with_default_namespace(item, NAME), NAME) for item in rendered if item["kind"] in served]
    workloads = [item for item in objects if item["kind"] in WORKLOADS]
    configuration = Configuration(application=Application.from_entry(ENTRY), workloads=workloads, digests={})
    password = {"password": "only-a-demo", "url": f"postgres://app:only-a-demo@{NAME}-db/app"}
    others = [build_object("v1", "Namespace", NAME), build_object("v1", "Secret", CLAIM, type="Opaque", stringData=password)]
    others.append(_build_tls_secret())
    others += [item for item in objects if item["kind"] not in WORKLOADS]
    releases: list[tuple[float, list[Object]]] = []
    journal = Journal()
    for number, deploy in enumerate(DEPLOYS, 1):
        image, at = f"{REGISTRY}/{NAME}:{deploy.version}", int(now - deploy.age)
        when = datetime.fromtimestamp(at, UTC).isoformat()
        journal = replace(journal, deploys=(*journal.deploys, {"image": image, AUTHOR: deploy.author, AT: when}), finished_at=at)
        running = [item for item in configuration.render(image, Build()) if item["kind"] != "Job"]
        note = Note(when=when, why=deploy.version, author=deploy.author, done=True)
        releases.append(
            (deploy.age, [*others, *running, _build_journal_configmap(journal), _build_revision_configmap(number, note)])
        )
    return releases


def _build_tls_secret() -> Object:
    certificate, key = create_certificate(ENTRY.values["domain"], CERTIFICATE_LIFETIME)
    data = {
        "tls.crt": certificate.public_bytes(Encoding.PEM).decode(),
        "tls.key": key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()).decode(),
    }
    return build_object("v1", "Secret", f"{NAME}/{get_tls_secret_name(NAME)}", type="kubernetes.io/tls", stringData=data)


def _build_journal_configmap(journal: Journal) -> Object:
    data = {"journal": msgspec.json.encode(journal).decode()}
    return build_object(
        "v1", "ConfigMap", f"{NAME}/{get_journal_name(NAME)}", metadata={"labels": {JOURNAL_LABEL: NAME}}, data=data
    )


def _build_revision_configmap(number: int, note: Note) -> Object:
    """Build the ConfigMap that stores a revision. The revision's objects are omitted, because only a rollback reads them."""
    label, _, value = selector(ApplySet(get_apply_set_name(NAME), SET_NAMESPACE)).partition("=")
    meta = {"labels": {label: value, "sloth.dev/apply": str(number)}}
    return annotate_with_summary(
        build_object("v1", "ConfigMap", f"{SET_NAMESPACE}/{get_apply_set_name(NAME)}.apply-{number}", metadata=meta), note
    )
