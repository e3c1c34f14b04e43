"""Builds the commands with which a user turns off the deletion and stop protections that AWS reports."""

from __future__ import annotations

from typing import Any

from sloth.api import LiveResource


def describe_instance_protection(ident: str, instance: Any) -> str:
    """Return the command that turns off an instance's protection, or "" if the instance is unprotected.

    Stop protection also forbids termination (EC2 user guide, ec2-stop-protection).
    """
    return _unprotect_instance_command(
        ident, instance.availability_zone, termination=instance.disable_api_termination, stop=instance.disable_api_stop
    )


def describe_balancer_protection(arn: str, balancer: Any) -> str:
    """Return the command that turns off a load balancer's deletion protection, or "" if it is unprotected or not found."""
    return _unprotect_balancer_command(arn) if balancer is not None and balancer.enable_deletion_protection else ""


def _describe_live_instance(instance: LiveResource) -> str:
    values = instance.properties
    flags = {"termination": values.get("disableApiTermination"), "stop": values.get("disableApiStop")}
    return _unprotect_instance_command(instance.id, values["availabilityZone"], **flags)


def _describe_live_balancer(balancer: LiveResource) -> str:
    return _unprotect_balancer_command(balancer.id) if balancer.properties.get("enableDeletionProtection") else ""


def _unprotect_instance_command(ident: str, zone: str, **flags: object) -> str:
    start = f"aws ec2 modify-instance-attribute --region {zone[:-1]} --instance-id {ident}"
    return " && ".join(f"{start} --no-disable-api-{name}" for name, is_on in flags.items() if is_on)


def _unprotect_balancer_command(arn: str) -> str:
    which = f"--region {arn.split(':')[3]} --load-balancer-arn {arn}"
    return f"aws elbv2 modify-load-balancer-attributes {which} --attributes Key=deletion_protection.enabled,Value=false"


PROTECTIONS = {"aws:ec2/instance:Instance": _describe_live_instance, "aws:lb/loadBalancer:LoadBalancer": _describe_live_balancer}
