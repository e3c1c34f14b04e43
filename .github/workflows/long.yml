# Every long suite, and what needs the internet or an account: released programs, addons and clouds.
name: long
on:
  workflow_dispatch:
  schedule:
    - cron: "17 2 * * 0"
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      suites: ${{ steps.list.outputs.suites }}
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - id: list
        run: |
          python3 - >> "$GITHUB_OUTPUT" <<'END'
          import json
          from tests.runner.suites import SUITES
          print("suites=" + json.dumps([suite.name for suite in SUITES if suite.kind == "long"]))
          END

  long:
    needs: list
    runs-on: ubuntu-24.04
    strategy:
      fail-fast: false
      max-parallel: 10
      matrix:
        suite: ${{ fromJSON(needs.list.outputs.suites) }}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - uses: ./.github/actions/setup
      - run: sudo env "PATH=$PATH" CI=true SLOTH_TEST_DOWNLOADS=1 make test "SUITES=$SUITE"
        env:
          SUITE: ${{ matrix.suite }}

  # These runners reach the projects' own servers, so the nodes get the released programs.
  accept:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        distribution: [kubeadm, k3s, rke2]
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup
        with: {python: "3.15"}
      - run: make install && .venv/bin/sloth doctor --fix --yes
      - run: make accept PROVIDER=local DISTRIBUTION=${{ matrix.distribution }} YES=1
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: accept-${{ matrix.distribution }}
          path: build/accept/*.md

  addons:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        addons:
          - cilium
          - calico
          - openebs,flux
          - metallb,traefik,cert-manager
          - local-path,metrics-server,network-policy,node-local-dns
          - kube-vip,envoy-gateway
          - argocd,registry
          - gatekeeper,sealed-secrets
          - kyverno,external-secrets
          - monitoring,opentelemetry
          - descheduler
          - crossplane
          - headscale
          - sloth-ui
          - velero
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - uses: ./.github/actions/setup
      - run: make install && .venv/bin/sloth doctor --fix --yes
      - if: matrix.addons == 'sloth-ui'
        run: docker build --tag sloth-kubernetes:accept .
      - run: make accept PROVIDER=local ADDONS=${{ matrix.addons }} YES=1
        env: {ADDON_IMAGE: "sloth-kubernetes:accept"}
      - if: always()
        uses: actions/upload-artifact@v4
        with:
          name: accept-${{ matrix.addons }}
          path: build/accept/*.md

  # The machines cost money. A row runs only if the repository has its secret: see docs/reference/accept.md.
  clouds:
    runs-on: ubuntu-24.04
    environment: accept
    strategy:
      fail-fast: false
      max-parallel: 1  # new accounts have small quotas
      matrix:
        include:
          - {cloud: hcloud, secret: HCLOUD_TOKEN}
          - {cloud: aws, secret: AWS_SECRET_ACCESS_KEY}
          - {cloud: gcp, secret: GOOGLE_CREDENTIALS}
          - {cloud: azure, secret: ARM_CLIENT_SECRET}
          - {cloud: digitalocean, secret: DIGITALOCEAN_TOKEN}
          - {cloud: linode, secret: LINODE_TOKEN}
          - {cloud: vultr, secret: VULTR_API_KEY}
          - {cloud: openstack, secret: OS_APPLICATION_CREDENTIAL_SECRET}
          # These need a kernel of their own.
          - {cloud: hcloud, secret: HCLOUD_TOKEN, addons: longhorn}
          - {cloud: hcloud, secret: HCLOUD_TOKEN, addons: "kured,node-problem-detector"}
    env:
      ENABLED: ${{ secrets[format('ACCEPT_{0}', matrix.secret)] != '' }}
    steps:
      - if: env.ENABLED == 'true'
        uses: actions/checkout@v4
        with: {persist-credentials: false}
      - if: env.ENABLED == 'true'
        uses: ./.github/actions/setup
      - if: env.ENABLED == 'true'
        run: make setup
      # The job's own time limit would kill the run before it deletes the machines.
      - if: env.ENABLED == 'true'
        run: |
          printf '%s\n' "${TEXT:-"spec: {}"}" > "$RUNNER_TEMP/settings.yaml"
          echo $$ > "$RUNNER_TEMP/group"
          # A cancellation signals only the step's own process.
          exec timeout --signal=INT 4h make accept "SETTINGS=$RUNNER_TEMP/settings.yaml" YES=1
        env: &account
          PROVIDER: ${{ matrix.cloud }}
          ADDONS: ${{ matrix.addons }}
          TEXT: ${{ vars.ACCEPT_SETTINGS }}
          HCLOUD_TOKEN: ${{ secrets.ACCEPT_HCLOUD_TOKEN }}
          CLUSTER_HCLOUD_TOKEN: ${{ secrets.ACCEPT_HCLOUD_TOKEN }}
          AWS_ACCESS_KEY_ID: ${{ secrets.ACCEPT_AWS_ACCESS_KEY_ID }}
          AWS_SECRET_ACCESS_KEY: ${{ secrets.ACCEPT_AWS_SECRET_ACCESS_KEY }}
          GOOGLE_CREDENTIALS: ${{ secrets.ACCEPT_GOOGLE_CREDENTIALS }}
          CLUSTER_GOOGLE_CREDENTIALS: ${{ secrets.ACCEPT_GOOGLE_CREDENTIALS }}
          GOOGLE_PROJECT: ${{ secrets.ACCEPT_GOOGLE_PROJECT }}
          ARM_CLIENT_ID: ${{ secrets.ACCEPT_ARM_CLIENT_ID }}
          ARM_CLIENT_SECRET: ${{ secrets.ACCEPT_ARM_CLIENT_SECRET }}
          CLUSTER_ARM_CLIENT_SECRET: ${{ secrets.ACCEPT_ARM_CLIENT_SECRET }}
          ARM_TENANT_ID: ${{ secrets.ACCEPT_ARM_TENANT_ID }}
          ARM_SUBSCRIPTION_ID: ${{ secrets.ACCEPT_ARM_SUBSCRIPTION_ID }}
          DIGITALOCEAN_TOKEN: ${{ secrets.ACCEPT_DIGITALOCEAN_TOKEN }}
          CLUSTER_DIGITALOCEAN_TOKEN: ${{ secrets.ACCEPT_DIGITALOCEAN_TOKEN }}
          LINODE_TOKEN: ${{ secrets.ACCEPT_LINODE_TOKEN }}
          VULTR_API_KEY: ${{ secrets.ACCEPT_VULTR_API_KEY }}
          OS_AUTH_URL: ${{ secrets.ACCEPT_OS_AUTH_URL }}
          OS_APPLICATION_CREDENTIAL_ID: ${{ secrets.ACCEPT_OS_APPLICATION_CREDENTIAL_ID }}
          OS_APPLICATION_CREDENTIAL_SECRET: ${{ secrets.ACCEPT_OS_APPLICATION_CREDENTIAL_SECRET }}
          OS_REGION_NAME: ${{ secrets.ACCEPT_OS_REGION_NAME }}
      - name: Delete what a cancelled or failed run has left
        if: always() && env.ENABLED == 'true'
        run: |
          while kill -0 -- "-$(cat "$RUNNER_TEMP/group")" 2> /dev/null; do sleep 2; done
          for spec in ~/.local/share/sloth/accept/*/sloth.yaml; do
            [ ! -e "$spec" ] || .venv/bin/sloth down --file "$spec" --yes --forget-backups
          done
        env: *account
      - if: always() && env.ENABLED == 'true'
        uses: actions/upload-artifact@v4
        with:
          name: accept-${{ matrix.cloud }}-${{ strategy.job-index }}
          path: build/accept/*.md

  outdated:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - run: make setup
      - shell: bash
        run: .venv/bin/sloth outdated --all | sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"
        env:
          GITHUB_TOKEN: ${{ github.token }}
