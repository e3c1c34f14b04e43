"""What passes by itself at a cloud is tried again, and told only if it does not pass."""

from __future__ import annotations

import pytest

from sloth import registry
from sloth.pulumi.error_translation import classify_error_text

PASSING = [
    # hetznercloud/hcloud-go, error.go: another action is running; client_handler_retry.go tries again after conflicts only
    ("hcloud", "add server target: load balancer is locked (locked, 8d0e9d4a6c7b)"),
    # hetznercloud/terraform-provider-hcloud, issue 182
    ("hcloud", "load balancer has changed during request (conflict, 8d0e9d4a6c7b)"),
    # hetznercloud/terraform-provider-hcloud, issues 343, 388
    ("hcloud", "cannot remove subnet because servers are attached to it (service_error)"),
    # pulumi/pulumi-digitalocean, issue 158: volumes are let go a moment after their Droplet went
    ("digitalocean", '409 (request "9e88558d") failed to delete volume: attached volume cannot be deleted'),
    # hashicorp/terraform, issue 7986: a subnet is being changed
    (
        "azure",
        'Status=429 Code="RetryableError" Message="A retryable error occured." Details=[{"code":"ReferencedResourceNotProvis',
    ),
    # aztfmod/terraform-azurerm-caf, issue 389
    ("azure", 'Code="CanceledAndSupersededDueToAnotherOperation" Message="Operation was canceled."'),
    ("azure", 'Code="AnotherOperationInProgress" Message="Another operation on this or dependent resource is in progress."'),
    # hashicorp/terraform-provider-google, issue 10972; the plugin waits for networks and subnets, not for all else
    ("gcp", "googleapi: Error 400: The resource 'projects/p/regions/r/routers/shop-router' is not ready, resourceNotReady"),
    # kubernetes/cloud-provider-openstack, issue 1248
    ("openstack", '409 {"message": "Cannot \'attach_volume\' instance b2f72dcc while it is in task_state resize_finish"}'),
    # vultr/terraform-provider-vultr, issues 355, 482; vultr/ansible-collection-vultr, issue 113
    ("vultr", 'cannot remove attached VPC: {"error":"VPC is attached to 139.84.195.171, 139.84.195.133","status":400}'),
    ("vultr", 'error attaching block storage (6f0c): {"error":"Server is currently locked","status":500}'),
    ("vultr", '{"error":"Unable to destroy server: Unable to remove VM: Server is currently locked","status":500}'),
]


@pytest.mark.parametrize(("name", "text"), PASSING)
def test_what_passes_by_itself_is_tried_again(name, text):
    fault = classify_error_text(text, registry.provider(name).faults)
    assert fault is not None
    assert fault.kind == "in-use"
