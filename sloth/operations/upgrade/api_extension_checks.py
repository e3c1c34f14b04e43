"""Checks webhooks, API services and the distribution's own components in kube-system.

A webhook with `failurePolicy` Fail refuses requests while its service has no endpoint (Kubernetes documentation, "Dynamic
Admission Control", "Failure policy"); if it applies to pods, drained pods cannot start again. An unavailable API service breaks
the discovery of its group, so that namespaces cannot be deleted ("Kubernetes API Aggregation Layer"). kubectl's JSONPath fails
for an empty range inside a range, so webhooks are printed with a Go template.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from sloth.model.finding import Finding
from sloth.phases.nodes.rolling.build_preflight_findings import build_blocker, build_warning

_AVAILABLE = '.status.conditions[?(@.type=="Available")]'
_SERVICE = f'{{.metadata.name}}{{"\\t"}}{{.spec.service.name}}{{"\\t"}}{{{_AVAILABLE}.status}}{{"\\t"}}{{{_AVAILABLE}.reason}}'
_HOOK = (
    '{{.name}}{{"\\t"}}{{.failurePolicy}}{{"\\t"}}{{with .clientConfig.service}}{{.namespace}}/{{.name}}{{end}}{{"\\t"}}'
    '{{if or .namespaceSelector .objectSelector}}some{{else}}all{{end}}{{"\\t"}}'
    "{{range .rules}}{{range .apiGroups}}{{.}},{{end}}|{{range .resources}}{{.}},{{end}};{{end}}"
)
_HOOKS = f'{{{{range .items}}}}{{{{range .webhooks}}}}{_HOOK}{{{{"\\n"}}}}{{{{end}}}}{{{{end}}}}'
_SLICE = '{.metadata.namespace}/{.metadata.labels.kubernetes\\.io/service-name}{"\\t"}{.endpoints[*].conditions.ready}'
_IMAGES = '{.metadata.name}{"\\t"}{.spec.template.spec.containers[*].image}'


@dataclass(frozen=True, kw_only=True)
class Webhook:
    """A webhook with a service in the cluster."""

    name: str
    must: bool  # what it is called for is refused while it does not answer
    service: str  # `namespace/name`
    every: bool  # no selector narrows what it is called for
    pods: bool  # it is called for pods
    ready: int = 0  # endpoints of its service that are


@dataclass(frozen=True, kw_only=True)
class Extensions:
    """The webhooks, unavailable API services and kube-system images that the checks examine."""

    webhooks: tuple[Webhook, ...] = ()
    ill_services: tuple[tuple[str, str], ...] = ()  # API services that are not available, and why
    images: Mapping[str, tuple[str, ...]] | None = None  # workload of kube-system -> its images; None = not read


def build_extension_query(kubectl: str) -> str:
    """Return the part of the query script that lists API services, webhooks and images.

    Lists endpoints only for the services of webhooks.
    """
    hooks = "validatingwebhookconfigurations,mutatingwebhookconfigurations"
    each = '{range .items[*]}%s{"\\n"}{end}'
    wanted = '/^=$/ {then = 1; next} !then {want[$3]; next} $1 in want {print $1 "\\t" gsub(/true/, "", $2)}'
    return f"""echo '= services'
{kubectl} get apiservices -o jsonpath='{each % _SERVICE}' || exit
echo '= webhooks'
hooks=$({kubectl} get {hooks} -o go-template='{_HOOKS}') || exit
printf '%s\\n' "$hooks"
echo '= endpoints'
if [ -n "$hooks" ]; then
  slices=$({kubectl} get endpointslices -A -o jsonpath='{each % _SLICE}') || exit
  printf '%s\\n' "$hooks" = "$slices" | awk -F'\\t' '{wanted}'
fi
echo '= images'
{kubectl} get deployments,daemonsets -n kube-system -o jsonpath='{each % _IMAGES}' || exit"""


def parse_extensions(parts: Mapping[str, Sequence[str]]) -> Extensions:
    """Parse the sections that the extension query prints. Raises ValueError."""
    ready: dict[str, int] = {}
    for line in parts.get("endpoints", ()):
        service, _, count = line.partition("\t")
        ready[service] = ready.get(service, 0) + int(count)
    images = [line.partition("\t")[::2] for line in parts["images"]] if "images" in parts else None
    return Extensions(
        webhooks=tuple(hook for hook in (_parse_webhook(line, ready) for line in parts.get("webhooks", ())) if hook.service),
        ill_services=tuple(
            _parse_unavailable_service(line) for line in parts.get("services", ()) if _is_service_unavailable(line)
        ),
        images=None if images is None else {name: tuple(listed.split()) for name, listed in images},
    )


def _parse_webhook(line: str, ready: Mapping[str, int]) -> Webhook:
    name, policy, service, which, rules = line.split("\t")
    return Webhook(
        name=name,
        must=policy != "Ignore",  # not said is Fail
        service=service,
        every=which == "all",
        pods=any(_is_pod_rule(rule) for rule in rules.split(";") if rule),
        ready=ready.get(service, 0),
    )


def _is_pod_rule(rule: str) -> bool:
    groups, _, resources = rule.partition("|")
    return applies_to_pods(groups.split(",")[:-1], resources.split(","))


def applies_to_pods(groups: Sequence[str], resources: Sequence[str]) -> bool:
    """Whether a webhook's rule applies to pods."""
    return not {"", "*"}.isdisjoint(groups) and not {"*", "*/*", "pods"}.isdisjoint(resources)


def _is_service_unavailable(line: str) -> bool:
    _, service, available, _ = line.split("\t")
    return bool(service) and available != "True"


def _parse_unavailable_service(line: str) -> tuple[str, str]:
    name, _, _, reason = line.split("\t")
    return name, reason


def check_extensions(
    seen: Extensions, components: Mapping[str, Sequence[str]], after: Mapping[str, Sequence[str]]
) -> list[Finding]:
    """Check the webhooks, API services and components.

    `components` and `after` map each workload to its versions for the current and the target Kubernetes version.
    """
    found = [each for hook in seen.webhooks for each in _check_webhook(hook)]
    for name, reason in seen.ill_services:
        text = f"API service {name} is not available{f' ({reason})' if reason else ''}: namespaces cannot be deleted meanwhile"
        found.append(build_warning("services", text, f"kubectl describe apiservice {name}"))
    return [*found, *_check_component_versions(seen.images, components, after)]


def _check_webhook(hook: Webhook) -> list[Finding]:
    if not hook.must or not hook.pods or hook.ready > 1:
        return []
    namespace, _, name = hook.service.partition("/")
    show = f"kubectl -n {namespace} get endpointslices -l kubernetes.io/service-name={name}"
    if hook.ready:
        text = f"webhook {hook.name} is required for pods, but has a single pod: while it moves, no pods can be created"
        return [build_warning("webhooks", text, f"run two replicas on two nodes: {show}")]
    whose = "pods" if hook.every else "selected pods"
    text = f"webhook {hook.name} is required for {whose}, but {hook.service} has no ready pod: drained pods could not start again"
    hint = f"repair it, or delete its configuration: {show}"
    return [(build_blocker if hook.every else build_warning)("webhooks", text, hint)]


def _check_component_versions(
    images: Mapping[str, tuple[str, ...]] | None, before: Mapping[str, Sequence[str]], after: Mapping[str, Sequence[str]]
) -> list[Finding]:
    if images is None:
        return []
    found = []
    for workload, versions in before.items():
        tags = [image.rpartition(":")[2].partition("@")[0] for image in images.get(workload, ())]
        fitting = {*versions, *after.get(workload, ())}
        if tags and not any(_is_tag_of_version(tag, version) for tag in tags for version in fitting):
            comes = f"the upgrade installs {after[workload][0]}" if after.get(workload) else "the new version does not include it"
            text = f"{workload} runs {', '.join(tags)}, not the bundled version ({', '.join(versions)}): {comes}"
            found.append(
                build_warning("components", text, f"kubectl -n kube-system get deployments,daemonsets {workload} -o yaml")
            )
    return found


def _is_tag_of_version(tag: str, version: str) -> bool:
    """Whether an image's tag is that version: `v1.14.2`, `1.14.2`, or with a build suffix (`v1.14.2-build20260101`)."""
    rest = tag.removeprefix("v").removeprefix(version.removeprefix("v"))
    return rest != tag.removeprefix("v") and not rest[:1].isdigit() and rest[:1] != "."
