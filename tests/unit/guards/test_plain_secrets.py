"""Which manifests may not go into a pull request."""

import pytest

from sloth.gitops.refuse_plaintext_secrets import _find_secrets_in_file

COVERS = ("sloth/gitops/refuse_plaintext_secrets.py",)


@pytest.mark.parametrize(
    ("text", "refused"),
    [
        ("{kind: ConfigMap, data: {app.ini: 'password = Zq8dx7Kp93vLmW2e'}}", True),
        ("{kind: Pod, args: [--token, Zq8dx7Kp93vLmW2e]}", True),
        ("{kind: Pod, env: [{name: URL, value: 'mysql://app:Zq8dx7Kp93vLmW2e@db'}]}", True),
        ("{kind: Pod, env: [{name: DB_PASSWORD, value: postgres}], args: [--tls-secret=$(NAMESPACE)/webhook-tls]}", False),
        ("{kind: ConfigMap, data: {run.py: 'token = os.getenv(NAME)', sso: 'clientSecret: $dex.github.clientSecret'}}", False),
        ("{kind: Ingress, metadata: {annotations: {example.com/api-token: Zq8dx7Kp93vLmW2e}}}", True),
        ("{kind: ConfigMap, metadata: {annotations: {source: 'https://ana:Zq8dx7Kp93vLmW2e@git'}}}", True),
        ("{configMapGenerator: [{name: app, literals: [PASSWORD=Zq8dx7Kp93vLmW2e]}]}", True),
        ("{annotations: {checksum/secret: 9f86d081884c7d659a2feaa0c55ad015, auth-secret: shop/oauth2proxyusers}}", False),
        ("{env: [{name: TOKEN_PUBLIC_KEY, value: Zq8dx7Kp93vLmW2e}], args: [--tls-secret=k8sdashboardcerts]}", False),
        ("{kind: SealedSecret, spec: {encryptedData: {password: Zq8dx7Kp93vLmW2e}}}", False),
    ],
)
def test_only_credentials_are_refused(text, refused):
    assert any(_find_secrets_in_file(text.encode(), by_name=False)) is refused


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
def test_a_byte_that_is_not_utf_8_hides_no_secret(mark):
    assert any(_find_secrets_in_file(mark + b"# caf\xe9\n{kind: Secret, stringData: {password: hunter2}}", by_name=False))
