"""Detects and redacts secrets for all of sloth, and recognizes the placeholders that redaction leaves behind."""

from sloth.model.redaction.credential_files import is_credential_file
from sloth.model.redaction.detect_mask_placeholders import SHOWN_TO_USER, WITHHELD, contains_mask, find_masks, may_have_mask
from sloth.model.redaction.find_assigned_secrets import mentions_secret_object
from sloth.model.redaction.mask_kubernetes_secret_values import NO_RELEASES, SecretValues
from sloth.model.redaction.redact_structured_data import (
    find_secrets,
    hide_secrets,
    list_redacted_parts,
    redact_document,
    redact_field,
    register_secrets_for_masking,
)
from sloth.model.redaction.redact_text import is_secret_value, redact
from sloth.model.redaction.secret_names import is_derived_name, is_secret_field, is_secret_name
from sloth.model.redaction.secret_patterns import (
    decode_base64,
    detect_credential_kind,
    find_private_keys,
    list_url_credentials,
    looks_random,
    may_be_token,
)

__all__ = [
    "NO_RELEASES",
    "SHOWN_TO_USER",
    "WITHHELD",
    "SecretValues",
    "contains_mask",
    "decode_base64",
    "detect_credential_kind",
    "find_masks",
    "find_private_keys",
    "find_secrets",
    "hide_secrets",
    "is_credential_file",
    "is_derived_name",
    "is_secret_field",
    "is_secret_name",
    "is_secret_value",
    "list_redacted_parts",
    "list_url_credentials",
    "looks_random",
    "may_be_token",
    "may_have_mask",
    "mentions_secret_object",
    "redact",
    "redact_document",
    "redact_field",
    "register_secrets_for_masking",
]
