"""Describes a cloud's credentials and looks them up in the spec's options or in the environment.

The spec decides which account and login method are used. The environment can supply missing values, but never overrides the
spec (docs/decisions/0077-one-login.md).
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from sloth.contracts.resolve_secret_references import resolve
from sloth.errors import CredentialsError
from sloth.model.secret import Secret


@dataclass(frozen=True)
class Credential:
    """A credential of a cloud. If the cloud has several login methods, `ways` lists the methods that use this credential."""

    variable: str  # the Pulumi plugin's environment variable, which sloth also reads if the spec omits the option
    option: str = ""  # the field in `spec.providers.NAME`, or "" if only the environment can set the credential
    what: str = ""  # a description, written as a sentence without the final period
    secret: bool = True  # the option is a reference to a secret
    needed: bool = True
    # The login methods that use this credential, or () for all methods. A user selects a method by setting the first credential
    # in the cloud's list that belongs only to that method.
    ways: tuple[str, ...] = ()
    account: bool = False  # whether the value identifies the account, such as a project or subscription
    also: tuple[str, ...] = ()  # alternative environment variables that can contain the value
    # Set if the value identifies the user or the API endpoint. If the spec and the environment disagree on this value, the
    # credentials in the environment belong to a different login and are not mixed with those of the spec.
    identity: bool = False
    rivals: tuple[str, ...] = ()  # variables that the Pulumi plugin uses in preference to this one

    @property
    def names(self) -> tuple[str, ...]:
        """Return all environment variables that can set this credential, in order of precedence."""
        return (*self.rivals, self.variable, *self.also)

    def label(self, provider: str) -> str:
        """Describe the variables and the spec field that can set this credential."""
        fields = (f"spec.providers.{provider}.{self.option}",) if self.option else ()
        return " or ".join((self.variable, *self.also, *fields))


def secret_fields(credentials: Iterable[Credential]) -> dict[str, Any]:
    """Return the JSON Schema for the options that refer to secrets."""
    return {
        each.option: {
            "$ref": "#/$defs/secret",
            "description": f"{each.what}. Default: {' or '.join((each.variable, *each.also))}.",
        }
        for each in credentials
        if each.secret and each.option
    }


def log_in(
    provider: str, credentials: Sequence[Credential], options: Mapping[str, Any], hint: str = "", *, optional: bool = False
) -> dict[str, Secret | str]:
    """Return the environment variables that log the Pulumi plugin in with a single login method.

    Inherited variables that the plugin must not see are set to "". The spec's options select the method. If the options select no
    method, the environment selects the method. With `optional`, the plugin finds credentials itself if no method is selected.
    Raises a CredentialsError that lists all missing credentials.
    """
    ways = _choose_login_methods(credentials, options)
    if optional and len(ways) > 1 and not list_login_options(credentials, options):
        ways = [""]
    missing: list[list[_MissingCredential]] = []
    for way in ways:
        login = _collect_credentials(credentials, way, options)
        if not login.missing:
            return {**dict.fromkeys(sorted(login.hidden & os.environ.keys()), ""), **login.found}
        missing.append(login.missing)
    raise _build_credentials_error(provider, missing, hint)


def others(credentials: Sequence[Credential], found: Mapping[str, Any]) -> dict[str, Secret | str]:
    """Return empty values that mask the credentials of other login methods, which Pulumi would inherit from this process."""
    ways = {way for each in credentials for way in each.ways}
    if ways and not any(found.get(_get_selecting_credential(credentials, way).variable) for way in ways):
        return {}  # a variable in `rivals` selects the login, and only the plugin knows which other variables it needs
    names = {name for each in credentials for name in (each.variable, *each.also)}
    return dict.fromkeys(sorted(name for name in names - {*found} if name in os.environ), "")


def list_login_options(credentials: Iterable[Credential], options: Mapping[str, Any]) -> list[str]:
    """List the provider options in the spec that determine which credentials are used."""
    return list(dict.fromkeys(each.option for each in credentials if (each.ways or each.secret) and options.get(each.option)))


def name_source(provider: str, credentials: Sequence[Credential], options: Mapping[str, Any]) -> str:
    """Return the spec field or variable that selects the login, or "" if the Pulumi plugin finds credentials itself."""
    ways = _choose_login_methods(credentials, options)
    if len(ways) > 1 or not credentials:
        return ""
    sign = _get_selecting_credential(credentials, ways[0])
    if options.get(sign.option):
        return f"spec.providers.{provider}.{sign.option}"
    names = (sign.variable, *sign.also) if list_login_options(credentials, options) else ()
    return next((name for name in (*names, *sign.names) if os.environ.get(name)), "")


def _choose_login_methods(credentials: Sequence[Credential], options: Mapping[str, Any]) -> list[str]:
    """Return the login method that the spec or environment selects, or else all methods that are compatible with the spec."""
    ways = list(dict.fromkeys(way for each in credentials for way in each.ways))
    if not ways:
        return [""]
    given = [each for each in credentials if each.ways and options.get(each.option)]
    fitting = [way for way in ways if all(way in each.ways for each in given)] or ways
    signs = {way: _get_selecting_credential(credentials, way) for way in fitting}
    variables = {each.variable for each in credentials}  # these select their own login method, even if listed in `rivals`
    selected = [
        *(way for way, sign in signs.items() if options.get(sign.option)),
        *(
            way
            for way, sign in signs.items()
            if _read_from_environment(sign) or any(map(os.environ.get, {*sign.rivals} - variables))
        ),
    ]
    return selected[:1] or fitting


def _get_selecting_credential(credentials: Sequence[Credential], way: str) -> Credential:
    return next((each for each in credentials if each.ways == (way,)), credentials[0])


@dataclass(frozen=True)
class _MissingCredential:
    credential: Credential
    why: CredentialsError | None = None  # the error from resolving the secret reference
    is_foreign: bool = False  # the credentials in the environment belong to a different login than the spec selects


@dataclass
class _Login:
    found: dict[str, Secret | str] = field(default_factory=dict)
    hidden: set[str] = field(default_factory=set)
    missing: list[_MissingCredential] = field(default_factory=list)

    def add(self, credential: Credential, value: Secret | str) -> None:
        self.found[credential.variable] = Secret(value) if credential.secret and isinstance(value, str) else value


def _collect_credentials(credentials: Sequence[Credential], way: str, options: Mapping[str, Any]) -> _Login:
    """Collect the credentials for a login method from the spec, and fill in the missing ones from the environment."""
    own = [each for each in credentials if not each.ways or way in each.ways]
    login = _Login()
    for each in own:
        given = options.get(each.option)
        try:
            if given:
                login.add(each, resolve(given) if isinstance(given, Mapping) else str(given))
        except CredentialsError as error:
            login.missing.append(_MissingCredential(each, error))
    rest = [each for each in own if not options.get(each.option)]
    foreign = _list_other_login_credentials(own, login.found)
    usable = [each for each in rest if each not in foreign]
    if list_login_options(credentials, options):
        login.hidden = {name for each in credentials if each not in usable for name in each.names}
        login.hidden -= {name for each in usable for name in (each.variable, *each.also)}
    for each in rest:
        value = _read_from_environment(each)
        has_rival = any(os.environ.get(name) for name in each.rivals if name not in login.hidden)
        if value and each in usable:
            login.add(each, value)
        elif each.needed and not has_rival:
            login.missing.append(_MissingCredential(each, is_foreign=each in foreign))
    return login


def _list_other_login_credentials(own: Sequence[Credential], given: Mapping[str, Secret | str]) -> list[Credential]:
    """List the credentials whose values in the environment belong to a different login than the spec selects."""
    differing = [
        each for each in own if each.variable in given and not _is_same_value(given[each.variable], _read_from_environment(each))
    ]
    if any(each.identity and _read_from_environment(each) for each in differing):
        return [each for each in own if each.ways]
    if any(each.secret for each in differing):  # a session token is valid only with its own access key
        return [each for each in own if each.ways and each.secret and not each.needed]
    return []


def _is_same_value(given: Secret | str, exported: str) -> bool:
    text = given.reveal() if isinstance(given, Secret) else given
    return text.rstrip("/").casefold() == exported.rstrip("/").casefold()


def _read_from_environment(credential: Credential) -> str:
    texts = (os.environ.get(name, "").strip() for name in (credential.variable, *credential.also))
    return next(filter(None, texts), "")


def _build_credentials_error(provider: str, ways: Sequence[Sequence[_MissingCredential]], hint: str) -> CredentialsError:
    if len(ways) == 1 and len(ways[0]) == 1 and (only := ways[0][0].why):
        return only
    missing = [each for way in ways for each in way]
    names = [", ".join(each.credential.label(provider) for each in way) for way in ways]
    if foreign := [f"spec.providers.{provider}.{each.credential.option}" for each in ways[0] if each.is_foreign]:
        hint = f"set {', '.join(foreign)}"
    return CredentialsError(
        "cloud/no-credentials",
        f"{provider}: no credentials; missing: {'; else '.join(names)}",
        detail="\n".join(f"{each.credential.label(provider)}: {_explain_missing(each)}" for each in missing),
        where=f"spec.providers.{provider}",
        hint=hint or f"export {' '.join(f'{each.credential.variable}=…' for each in ways[0])}",
    )


def _explain_missing(missing: _MissingCredential) -> str:
    if missing.why:
        return missing.why.summary
    return "not in the spec, and the shell has another login" if missing.is_foreign else "not set"
