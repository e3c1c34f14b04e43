# The one task file. `make` lists the targets.
SHELL := /bin/sh
# Empty: tools/venv.sh finds a supported one.
PYTHON ?=
VENV := .venv
BIN := $(VENV)/bin
DEMO := templates/specs/demo.yaml
CODE := sloth providers distributions addons templates tests tools integrations
GROUPS := unit coverage kube web micro assistant managed services mesh observe scan lab e2e clouds providers installs short long distributions integrations vm
export SLOTH_CHECKOUT := $(CURDIR)

.PHONY: help install setup up down ui prerequisites test gate all accept suites owed quick planted check lint types imports scripts shellcheck vendor explore $(GROUPS) bench docs picture sync descriptors kubelet lock release dist fmt clean

help: ## list the targets
	@awk -F ':.*## ' '/^[a-z0-9-]+:.*## /{printf "  make %-13s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Byte code is compiled while installing, not at each start: many containers and CI images set PYTHONDONTWRITEBYTECODE.
COMPILE = $(BIN)/python -m compileall -q sloth providers distributions addons templates || true

# Checked at every run, since a Python can be upgraded or removed. Only a new environment changes the file, and is then installed into.
.PHONY: always
$(VENV)/pyvenv.cfg: always
	@sh tools/venv.sh $(VENV) $(PYTHON)

$(VENV)/installed: $(VENV)/pyvenv.cfg pyproject.toml requirements/runtime.txt
	@echo "installing sloth into $(VENV)"
	$(BIN)/python -m pip install --quiet --require-hashes --only-binary :all: -r requirements/runtime.txt
	$(BIN)/python -m pip install --quiet --no-deps --no-build-isolation -e .
	@touch $@

# Without byte code: the tests import a small part of the clouds' SDKs, and compile that themselves.
$(VENV)/ready: $(VENV)/installed requirements/dev.txt requirements/dev-sdist.txt
	@echo "installing the tools for tests and checks, and the SDKs of all clouds"
	$(BIN)/python -m pip install --quiet --require-hashes --only-binary :all: --no-compile -r requirements/dev.txt
	$(BIN)/python -m pip install --quiet --require-hashes --no-deps --no-build-isolation -r requirements/dev-sdist.txt
	@touch $@

$(VENV)/web: $(VENV)/installed requirements/web.txt
	@echo "installing the web server"
	$(BIN)/python -m pip install --quiet --require-hashes --only-binary :all: -r requirements/web.txt
	@touch $@

install: $(VENV)/installed ## create the virtual environment
	@$(COMPILE)

setup: $(VENV)/ready install ## install the development and test tools as well

up: install ## set up this machine and create the demo cluster (1 control plane + 2 workers)
	@$(BIN)/sloth doctor --fix --yes --file $(DEMO) || { status=$$?; printf '%s\n' '' \
		'This machine cannot run the demo cluster yet: its nodes need Docker.' \
		'Do the step above, and run `make up` again.' \
		'Without Docker, `make ui` shows the web UI on a simulated cluster.' >&2; exit $$status; }
	$(BIN)/sloth up --file $(DEMO)

down: install ## delete the demo cluster
	$(BIN)/sloth down --file $(DEMO) --yes

ui: install $(VENV)/web ## open the web UI on a simulated cluster; needs no Docker
	$(BIN)/sloth ui --demo

prerequisites: $(VENV)/pyvenv.cfg
	@$(BIN)/python -m tests.runner.prerequisites

test: prerequisites setup ## linter, types, unit tests, the quick start on real nodes; or other suites: make test SUITES=long/backup
	$(BIN)/python -m tests.runner $(or $(strip $(SUITES)),test) $(if $(SINCE),--base $(SINCE)) $(if $(filter 1,$(LIST)),--list)

gate: ## make test, the slower unit tests, and short tests with real programs

all: ## every suite (more than a day); a release needs only make test SUITES=release

suites: setup ## list the suites, their estimated minutes, and what they cover
	@$(BIN)/python -m tests.runner

owed: setup ## run the long suites that the changes since main owe: make owed [LIST=1] [SINCE=origin/main]
	@$(BIN)/python -m tests.runner --since $(or $(strip $(SINCE)),main) $(if $(filter 1,$(LIST)),--list)

gate all $(GROUPS): prerequisites setup
	$(BIN)/python -m tests.runner $@

accept: setup ## try a cluster's life on your own account: make accept PROVIDER=hcloud [DISTRIBUTION=k3s] [ADDONS=cilium,flux] [SETTINGS=FILE] [YES=1]
	$(BIN)/python -m tools.accept $(if $(PROVIDER),--provider $(PROVIDER)) $(if $(DISTRIBUTION),--distribution $(DISTRIBUTION)) $(if $(ADDONS),--addons "$(ADDONS)") $(if $(SETTINGS),--settings "$(SETTINGS)") $(if $(filter 1,$(YES)),--yes)

quick: lint ## ruff, and the toy tests that cover what is not committed yet: make quick [LIST=1] [SINCE=main]
	$(BIN)/python -m tests.runner.quick $(if $(SINCE),--since $(SINCE)) $(if $(filter 1,$(LIST)),--list)

planted: setup ## check that make quick finds planted faults: make planted [FAULTS="quorum old-state"]
	$(BIN)/python -m tests.runner.planted $(FAULTS)

check: lint types imports scripts shellcheck ## ruff, mypy, import contracts, the same for JavaScript, and ShellCheck

lint: setup
	$(BIN)/ruff check $(CODE)
	$(BIN)/ruff format --check $(CODE)

types: setup
	$(BIN)/mypy sloth providers distributions addons tools

imports: setup
	$(BIN)/lint-imports

scripts: setup
	$(BIN)/python -m tools.web check

shellcheck: setup
	$(BIN)/pytest -q tests/contract/test_shell_scripts.py

vendor: setup ## bundle the browser's libraries again (needs Node.js)
	$(BIN)/python -m tools.web vendor

explore: setup ## property tests with new random examples, and the long searches for losses
	SLOTH_EXPLORE=1 $(BIN)/pytest -q -n 2 --dist worksteal -m "hypothesis and not kube" tests/unit tests/contract tests/cli tests/compat tests/packaging tests/kube \
		tests/applications/kube tests/applications/unit
	SLOTH_EXPLORE=1 $(BIN)/pytest -q -n 2 --dist worksteal --timeout=0 tests/search

bench: setup ## run the benchmarks; results in docs/benchmarks/
	$(BIN)/python -m tools.bench

# The graphs of tests/clouds need Pulumi and a network namespace.
docs: setup ## regenerate the reference pages and the golden files
	$(BIN)/pytest -q -m "golden and not kube" --update-golden $$(grep -rlE '[( ]golden[,:)]' --include='test_*.py' tests | grep -v ^tests/clouds/)

.PHONY: site
site: setup ## build the documentation site in build/site
	$(BIN)/python -m venv --clear build/mkdocs
	build/mkdocs/bin/pip install --quiet --require-hashes -r integrations/site/requirements.txt
	SLOTH_PYTHON=$(BIN)/python build/mkdocs/bin/mkdocs build

sync: setup ## write the sync half of the Kubernetes client from the async one
	$(BIN)/python -m tools.sync_client

descriptors: setup ## regenerate the messages that the fake API server reads from kubectl (needs Go): make descriptors KUBERNETES=v0.37.2
	$(BIN)/python -m tools.descriptors $(KUBERNETES)

kubelet: setup ## regenerate the kubelet's fields (needs Go)
	$(BIN)/python -m tools.kubelet_fields 1.35 1.36 1.37

picture: setup ## record the README's pictures from the real program
	$(BIN)/python -m tools.ui_picture
	$(BIN)/python -m tools.picture

fmt: setup ## format the code
	$(BIN)/ruff format $(CODE)
	$(BIN)/ruff check --fix $(CODE)
	$(BIN)/python -m tools.web format

UV := uv pip compile --quiet --no-strip-extras --no-header --universal --python-version 3.11 --generate-hashes
lock: ## update the pinned dependencies (needs uv)
	$(UV) --group dev --extra keyring --extra web --extra micro --extra mcp --extra rfc2136 --extra powerdns --extra cloudflare pyproject.toml -o requirements/dev.txt
	$(UV) --group dev-sdist --no-deps --constraint requirements/dev.txt -o requirements/dev-sdist.txt
	$(UV) --group bench --constraint requirements/dev.txt -o requirements/bench.txt
	$(UV) --group install --constraint requirements/dev.txt pyproject.toml -o requirements/runtime.txt
	$(UV) --constraint requirements/dev.txt pyproject.toml -o requirements/package.txt
	$(UV) --extra web --constraint requirements/dev.txt pyproject.toml -o requirements/web.txt
	$(UV) --extra micro --constraint requirements/dev.txt pyproject.toml -o requirements/micro.txt
	$(subst --universal,--python-platform linux,$(UV)) $(addprefix --extra ,state autoscaler hcloud aws gcp azure digitalocean linode openstack) --constraint requirements/dev.txt pyproject.toml -o requirements/node.txt
	$(UV) integrations/site/requirements.in -o integrations/site/requirements.txt
	$(UV) $(addprefix --extra ,hcloud aws gke state web) --constraint requirements/dev.txt pyproject.toml -o requirements/image.txt

release: install ## make the commit and the tag of a release: make release VERSION=0.2.0
	$(BIN)/python -m tools.release tag $(VERSION)

dist: install ## build a commit's files in dist/: make dist [REF=v0.2.0] [PARTS="debian image"] [URL=https://…] [KEY=~/.ssh/id_ed25519]
	$(BIN)/python -m tools.release build $(REF) $(if $(KEY),--key $(KEY)) $(if $(URL),--url $(URL)) $(if $(filter undefined,$(origin PARTS)),,--parts $(PARTS))

clean: ## remove generated files
	rm -rf $(VENV) build dist .coverage .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache
