# One command each; `make help` lists them. Only `wheel` and what uses it need a compiler.

VENV   := .venv
PYTHON ?= $(shell tools/newest-python || echo false)
BIN    := $(VENV)/bin
PYTEST := $(BIN)/python -m pytest

# ON=cluster runs a target's tests of SQL on a default three-node cluster, and leaves out its others.
ON ?= node
ifeq ($(filter node cluster,$(ON)),)
$(error ON is "$(ON)": it may be node or cluster)
endif

# DISTRIBUTION=hash (or auto, home, tenant or nullable) is for the tables of all tests that choose none themselves.
DISTRIBUTION ?=

# Test processes side by side, a file in one of them. Most tests wait for processes they have started.
WORKERS ?= $(if $(filter cluster,$(ON)),2,3)

CHOICES  = -n $(WORKERS) --dist loadfile $(if $(filter cluster,$(ON)),--cluster) $(DISTRIBUTION:%=--distribution=%)
TESTING  = $(PYTEST) $(CHOICES)

# Passed to `make bench` and `make bench-cluster`: one benchmark's name (empty: all), seconds per run, --full for everything.
NAME    ?=
SECONDS ?= 10
ARGS    ?=

# Passed to `make sim`: how many seeds, from which, on how many cores; or one seed alone. WORLD=transactions
# runs those over several groups, =placement nodes that come and go, =lives both, with moves and fencing.
RUNS    ?= 100
FROM    ?= 1
JOBS    ?= 1
SEED    ?=
WORLD   ?= groups

# Where `make compiled` installs the compiled wheel, and what `make test-compiled` runs against it.
COMPILED ?= build/compiled
TESTS    ?= tests/clients tests/golden tests/oracle tests/fuzz

# Libraries are installed without bytecode. With this variable, each process would compile them anew.
unexport PYTHONDONTWRITEBYTECODE

# dlt would take this for a setting of its own.
unexport WORKERS

.DEFAULT_GOAL := help
.PHONY: help setup runtime run test test-bare test-programs test-e2e test-cluster test-cdc test-installed test-upgrade test-thorough test-long test-all
.PHONY: lint fmt wheel compiled test-compiled bench bench-cluster bench-scaling bench-application bench-disks bench-throughput bench-cliffs sim golden clean

help: ## List the commands
	@awk -F':.*## ' '/^[a-z0-9.-]+:.*## / {printf "  make %-17s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

setup: $(VENV)/.installed ## Create .venv with the nodedb command and the tools of development

runtime: $(VENV)/.runnable ## The same with only what running needs

# Each is redone only when pyproject.toml has changed, or when the virtual environment is gone.
# `import nodedb` refuses a Python that is too old, before it has made an environment.
define install
	@test -x $(BIN)/python || $(PYTHON) -c 'import nodedb, venv; venv.main(["$(VENV)"])'
	tools/install $(BIN)/python --editable '$(1)'
	@$(BIN)/python -m compileall -j0 -q nodedb sql cluster
endef

$(VENV)/.installed: pyproject.toml
	$(call install,.[dev])
	@touch $@ $(VENV)/.runnable

$(VENV)/.runnable: pyproject.toml
	$(call install,.)
	@touch $@

.PHONY: postgres-18
postgres-18: | $(VENV)/.installed ## PostgreSQL 18 from conda-forge, to record answers and to test its tools
	test -x $(VENV)/postgres-18/bin/postgres || micromamba create -qy -p $(CURDIR)/$(VENV)/postgres-18 -c conda-forge postgresql=18

.PHONY: helm manifest version test-kubernetes
helm: | $(VENV)/.installed ## Helm from conda-forge, to render and test the chart
	test -x $(VENV)/helm/bin/helm || micromamba create -qy -p $(CURDIR)/$(VENV)/helm -c conda-forge kubernetes-helm=4

manifest: ## Render deploy/kubernetes/nodedb.yaml from the chart
	text=$$(PATH="$(VENV)/helm/bin:$$PATH" deploy/kubernetes/render) && printf '%s\n' "$$text" >deploy/kubernetes/nodedb.yaml

version: runtime ## Copy the version in sql/release.py into the chart, the manifest and the Dockerfile
	$(BIN)/python tools/stamp_version.py

# DuckDB as a client is another release than the one in the virtual environment. Without it its tests are skipped,
# unless DUCKDB_REQUIRED is set: then a failed installation is an error.
$(VENV)/duckdb-client: tests/clients/duckdb-requirements.txt | $(VENV)/.installed
	@rm -rf $@
	$(BIN)/python -m pip --disable-pip-version-check install --quiet --no-deps --only-binary :all: --target $@ -r $< \
		|| { rm -rf $@; [ -z "$(DUCKDB_REQUIRED)" ]; }

# Debezium, which needs Java 17, and dlt. They are large, so only test-cdc installs them; other targets skip their tests without them.
$(VENV)/cdc-clients: tests/fault/cdc-requirements.txt | $(VENV)/.installed
	@rm -rf $@
	tools/install $(BIN)/python --only-binary :all: --target $@ -r $< || { rm -rf $@; false; }

run: runtime ## Start a node in the foreground (data in node-data/, no passwords on loopback)
	$(BIN)/nodedb start --store node-data --insecure $(ARGS)

# The tiers' folders are in tests/lib/tiers.py. ARGS goes to pytest: ARGS=tests/oracle narrows a tier.
test: setup ## What to run before a commit: unit, golden, property and smoke tests, and samples of the rest
	$(TESTING) --tier=quick $(ARGS)

test-bare: setup ## `make test` as a newcomer has it, with no optional program in reach
	tools/without-programs make test

test-programs: setup ## The tests of `make test` that use psql where it is installed
	$(TESTING) --tier=quick -m programs $(ARGS)

test-thorough: setup ## The simulation, and the costly cases that `make test` leaves to CI
	$(TESTING) --tier=thorough $(ARGS)

test-e2e: setup $(VENV)/duckdb-client ## Clients, commands, fuzzers, the console and the manual on real nodes; ON=cluster
	$(TESTING) --tier=e2e $(ARGS)

test-cluster: setup ## Clusters of several shapes, kills and other faults
	$(TESTING) --tier=cluster $(ARGS)

test-cdc: setup $(VENV)/cdc-clients ## Debezium and dlt follow a cluster whose leaders are killed; needs Java
	$(TESTING) --dist=load tests/fault/test_cdc_clients.py $(ARGS)

test-installed: setup ## A wheel and a git URL, installed outside the checkout beside other packages; WHEEL=
	$(TESTING) --tier=installed $(ARGS)

test-upgrade: setup ## Stores and clusters of the released commits, upgraded under load
	$(TESTING) --tier=upgrade $(ARGS)

.PHONY: base-images
base-images: setup ## What the tests of containers build on, from Debian's packages and PyPI's wheels; as root
	rm -rf build/wheels
	NODEDB_COMPILE=no $(BIN)/python -m pip wheel --quiet --disable-pip-version-check --wheel-dir build/wheels '.[gis]' 'setuptools>=77'
	deploy/make-base-image --wheels build/wheels

# KUBECONFIG is not used, because it may lead to a cluster that was not meant for tests.
test-kubernetes: setup ## docs/tasks/kubernetes.md on a real Kubernetes; TEST_KUBECONFIG= IMAGE= EARLIER_IMAGE= S3_IMAGE=
	$(if $(TEST_KUBECONFIG),,$(error give TEST_KUBECONFIG, the kubeconfig of a cluster for tests; see docs/design/testing.md))
	PATH="$(abspath $(VENV))/helm/bin:$$PATH" helm version --short
	$(PYTEST) -vv tests/deploy/on_kubernetes.py $(ARGS)

test-long: setup ## The soaks and the slow cases: hours
	$(TESTING) --tier=long $(ARGS)

test-all: setup ## Every tier
	$(TESTING) $(ARGS)

lint: setup ## ruff, formatting, types, import contracts
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/lint-imports
	$(BIN)/lint-imports tools/sans_io.toml

fmt: setup ## Format and sort imports
	$(BIN)/ruff check --fix-only --quiet .
	$(BIN)/ruff format .

# Sphinx has a virtual environment of its own, because it needs a newer stemmer than nodedb may have.
build/sphinx/.installed: tools/site/requirements.txt
	$(PYTHON) -m venv --clear $(@D)
	tools/install $(@D)/bin/python -r $<
	@touch $@

# Always from scratch: Sphinx would not notice that a link's target has gone from under an unchanged page.
.PHONY: docs
docs: build/sphinx/.installed ## Build the manual's site in build/site; a broken link or anchor fails it
	rm -rf build/site build/site-cache
	build/sphinx/bin/python -m sphinx --quiet --fail-on-warning --conf-dir tools/site --doctree-dir build/site-cache . build/site
	@echo "Open build/site/index.html"

wheel: ## Build a compiled wheel in dist/, for PYTHON
	rm -f dist/nodedb-*.whl
	$(PYTHON) -m venv --clear build/pip
	NODEDB_COMPILE=yes build/pip/bin/python -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir dist .

.PHONY: release
release: setup ## Build the source distribution, the wheel and the chart in dist/, and check them; needs Helm
	$(BIN)/python tools/release.py

# The tests look for PostgreSQL 18 and DuckDB's client in their own virtual environment.
compiled: wheel ## Install it in build/compiled, with what the tests need
	$(PYTHON) -m venv --clear $(COMPILED)
	tools/install $(COMPILED)/bin/python "$$(echo dist/nodedb-*.whl)[dev]"
	ln -s $(abspath $(VENV))/postgres-18 $(abspath $(VENV))/duckdb-client $(COMPILED)
	for name in sql cluster; do cp tests/lib/wheel_alias.py "$$(echo $(COMPILED)/lib/python*/site-packages)/$$name.py" || exit; done

# In a copy of the tests without the packages beside it: their source would be imported instead.
# The golden names and formats are read from that source, so they are left out.
test-compiled: compiled ## Clients, golden scripts, corpus and generator against it; TESTS=tests/e2e ON=cluster
	rm -rf $(COMPILED)/on-$(ON) && mkdir $(COMPILED)/on-$(ON)
	cp -R tests bench tools docs deploy pyproject.toml $(COMPILED)/on-$(ON)
	rm $(COMPILED)/on-$(ON)/tests/golden/names/test_*.py $(COMPILED)/on-$(ON)/tests/golden/formats/test_*.py
	cd $(COMPILED)/on-$(ON) && ../bin/python -m nodedb version --build | grep ', compiled$$'
	cd $(COMPILED)/on-$(ON) && $(abspath $(COMPILED))/bin/python -m pytest -m 'not slow' $(CHOICES) $(TESTS) $(ARGS)

bench: setup ## Side by side with PostgreSQL 15; NAME=one SECONDS=10 ARGS=--full
	$(BIN)/python -m bench.side_by_side --seconds $(SECONDS) $(if $(NAME),--name $(NAME)) $(ARGS)

bench-cluster: setup ## Three nodes beside PostgreSQL with two standbys, and etcd; NAME=one SECONDS=10
	$(BIN)/python -m bench.cluster --seconds $(SECONDS) $(if $(NAME),--name $(NAME)) $(ARGS)

bench-scaling: setup ## More nodes and processes against fewer, as root; ARGS="--rows select"
	$(BIN)/python -m bench.scaling --seconds $(SECONDS) $(ARGS)

bench-application: setup ## A shop's CPU on PostgreSQL, one node and clusters; ARGS="load three"
	$(BIN)/python -m bench.application $(ARGS)

bench-disks: setup ## Slow disks, cold rows and space, beside PostgreSQL; ARGS="cold reads"
	$(BIN)/python -m bench.disks $(ARGS)

bench-throughput: setup ## One database on more nodes or processes, as root; ARGS="--loads reads"
	$(BIN)/python -m bench.throughput $(ARGS)

bench-cliffs: setup ## Rows that ORMs' statements read, beside PostgreSQL 18; ARGS="--hidden --nodes 3"
	$(BIN)/python -m bench.cliffs $(ARGS)

sim: setup ## Simulated clusters; RUNS=100 FROM=1 JOBS=1, or SEED=42; WORLD=transactions
	$(BIN)/python -m tests.simulation.run --world $(WORLD) $(if $(SEED),--seed $(SEED) -v,--runs $(RUNS) --from $(FROM)) \
		--jobs $(JOBS)

.PHONY: search search-whole
search search-whole: JOBS = 2
search search-whole: NUMBER = $(or $(SEED),$$(git rev-list --count HEAD))
search: setup ## New seeds of simulations and fuzzers; SEED=commits JOBS=2 ARGS=--sample
	$(BIN)/python -m tests.search --seed $(NUMBER) --jobs $(JOBS) $(ARGS)

# Four searches in a row have every world, fuzzer and forced plan.
search-whole: setup ## Before a release: all that the gate has only samples of; hours
	for step in 0 1 2 3; do $(MAKE) search SEED=$$(($(NUMBER) + step)) || exit; done
	$(MAKE) test-long
	for kind in auto hash tenant; do $(MAKE) test-compiled ON=cluster DISTRIBUTION=$$kind \
		TESTS="tests/oracle/test_oracle.py tests/isolation/test_isolation.py" ARGS="-m '' --compiled-plans=always" || exit; done
	for kind in auto hash; do $(MAKE) test-e2e ON=cluster DISTRIBUTION=$$kind || exit; done
	$(MAKE) test-3.14

.PHONY: test-3.14
test-3.14: setup ## `make test` under Python 3.14 from conda-forge, which the image uses
	test -x $(VENV)/python-3.14/bin/python || micromamba create -qy -p $(CURDIR)/$(VENV)/python-3.14 -c conda-forge python=3.14
	$(MAKE) test VENV=$(VENV)/on-3.14 PYTHON=$(CURDIR)/$(VENV)/python-3.14/bin/python ARGS="-m 'not programs' $(ARGS)"

golden: setup ## Record the golden scripts again, then show what changed
	GOLDEN_REWRITE=1 $(PYTEST) tests/golden tests/unit/sql || true
	git diff --stat -- tests

clean: ## Remove caches and build output; keeps .venv and node-data
	rm -rf build dist .mypy_cache .ruff_cache .pytest_cache .hypothesis .import_linter_cache .coverage
	find . -name __pycache__ -not -path './$(VENV)/*' -prune -exec rm -rf {} +
