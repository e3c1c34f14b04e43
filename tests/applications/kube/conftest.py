"""An application is an entry of `spec.addons`, so these tests use the fixtures of addons."""

from tests.kube.addons.conftest import admin, admin_kubeconfig, app, hello, jobs, real_world, run_helm, shop, world  # noqa: F401
from tests.kube.conftest import client, fake, fake_client, fake_server, kubectl_path, real_helm, real_server, server, space  # noqa: F401
