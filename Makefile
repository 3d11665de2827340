# Everything runs in virtual environments, which are built again when pyproject.toml or the pins change.

# The fuzzer, atheris, has no build for a newer Python yet. Everything else also runs on one.
PYTHON_RELEASE := $(shell cat .python-version)
PYTHON ?= $(shell command -v python$(PYTHON_RELEASE) || command -v python3)
CORES := $(shell nproc 2>/dev/null || getconf _NPROCESSORS_ONLN)
# The number of test processes. Fast tests wait for git now and then, so one more than the cores keeps all busy.
test: WORKERS ?= $(shell expr $(CORES) + 1)
test-pure: WORKERS ?= $(CORES)
# Each of these starts servers of its own, so memory is the limit.
test-ci test-slow test-changed: WORKERS ?= 3
# Tests use fixed seeds. SEED=fresh draws a new one, and SEED=NUMBER repeats that run.
ifeq ($(SEED),fresh)
override SEED := $(shell $(PYTHON) -c 'import random; print(random.randrange(1, 2**32))')
$(info SEED=$(SEED))
endif
ifdef SEED
export GITOPS_ROLLOUT_SEED := $(SEED)
endif
VENV := .venv
BIN := $(VENV)/bin
INSTALLED := $(VENV)/.installed
# The environment of the demo and the trial has only the runtime dependencies.
RUNTIME := $(VENV)-demo
# The tools that lock, list and audit our dependencies have their own environment and pins.
TOOLS := $(VENV)-tools
SECONDS := 60
# With 1, `test-slow` runs every property test, and all simulations and matrices at their full size.
LONG ?= 1
# Limits `test-ci`, `test-slow`, `test-vllm` or `test-node` to some folders or files.
TESTS :=
# Limits `test-slow` or `test-upstream` to one part, such as 2/8.
SHARD :=
# The file that gets each test's duration.
DURATIONS = .durations/$@.tsv
MEASUREMENTS = .durations/$@
SLOW := slow or real
PURE := api workloads planner source/passthrough
VERSION := $(shell sed -n 's/^__version__ = "\(.*\)"/\1/p' gitops_rollout/__init__.py)
IMAGE ?= gitops-rollout
SUDO := $(if $(filter 0,$(shell id -u)),,sudo)

.DEFAULT_GOAL := help
.PHONY: help demo trial check test test-pure test-slow test-wheel test-oldest canary programs apiserver forge gateway actionlint
.PHONY: test-ci test-changed test-image test-release
.PHONY: test-vllm test-node test-upstream test-differential compare prometheus dynamo browser base bench manifests schemas codes docs lock sbom audit fuzz clean
.PHONY: apt-update check-tag dist image publish

help:
	@echo "make demo         run a canary and an abort on real Git repositories; options: VERBOSE=1, DASHBOARD=1, PORT=8080"
	@echo "make trial        watch three real canaries on the cluster of CONTEXT=NAME; options: PORT, PYTHON_IMAGE, PROMETHEUS_IMAGE"
	@echo "make test         run the checks and the fast tests; needs only Python, git and make; options: WORKERS=4, SEED=fresh"
	@echo "make test-pure    run only the fast tests of the planner and the other pure packages"
	@echo "make check        run ruff, mypy and the import contracts"
	@echo "make test-ci      run the long tests that tests/ci.tsv lists; option: RECORD=1 updates their CPU seconds"
	@echo "make test-changed run the long tests of the packages that have changed SINCE=COMMIT"
	@echo "make test-slow    run all long tests; takes hours; options: TESTS=FOLDER, SHARD=2/8, LONG=0"
	@echo "make test-release run the whole long suite: test-slow, test-image, test-oldest, the canary and test-upstream"
	@echo "make test-image   build the image from the Dockerfile and run a pass in it; needs root"
	@echo "make test-wheel   test the wheel under the newest Python; needs micromamba"
	@echo "make test-oldest  test with the lowest supported version of each dependency"
	@echo "make test-differential compare our rendering with the real Flux and Argo CD; option: RECORD=1"
	@echo "make test-upstream test with the real Kthena, Dynamo, Flux and Argo CD; see CONTRIBUTING.md"
	@echo "make test-vllm    test the probe and the checks on real vLLM, without a GPU; installs 9 GB, needs Linux"
	@echo "make test-node    run the built image, failing pods and the trial on a real kubelet; needs root and cgroup v1; option: RECORD=1"
	@echo "make canary       roll out a good and a slow revision of real Dynamo under load, then three clusters; needs Linux"
	@echo "make programs     cache kubectl, kustomize, helm, the API server, Gitea, Traefik, llama.cpp, Ollama and actionlint; needs micromamba"
	@echo "make prometheus   cache Debian's Prometheus, VictoriaMetrics and OCI registry"
	@echo "make browser      install Debian's Chromium for the dashboard tests"
	@echo "make base         build the Debian root in which the Dockerfile's steps are tested; needs root"
	@echo "make bench        measure every performance goal"
	@echo "make compare      measure rollouts beside the real Argo Rollouts; takes over an hour; see CONTRIBUTING.md"
	@echo "make manifests    regenerate the CRDs, the JSON Schemas, and the manifests that init --deploy and the chart copy"
	@echo "make codes        regenerate docs/reference/codes.md and the alerts of 'gitops-rollout explain'"
	@echo "make docs         regenerate docs/internals/planner.md and the diagrams; takes minutes"
	@echo "make lock         regenerate .ci/image.lock, the hashes of the image's Python packages"
	@echo "make sbom         write dist/sbom.json: the image's Python packages with licences (CycloneDX)"
	@echo "make audit        check the image's Python packages for known vulnerabilities"
	@echo "make fuzz         fuzz every parser of untrusted input, SECONDS=60 each"
	@echo "make dist         build the wheel and the Helm chart into dist/"
	@echo "make image        build the image with Docker, as $(IMAGE):$(VERSION)"
	@echo "make clean        remove what the other targets made"

demo: $(RUNTIME)/.installed
	@$(RUNTIME)/bin/python examples/demo.py $(if $(filter-out 0,$(VERBOSE)),--verbose) \
		$(if $(filter-out 0,$(DASHBOARD)),--dashboard) $(if $(PORT),--port $(PORT))

# A variable CONTEXT in the environment may be meant for something else, so only the command line counts.
trial: $(RUNTIME)/.installed
	@exec $(RUNTIME)/bin/python -m examples.trial --context='$(if $(filter command,$(origin CONTEXT)),$(CONTEXT))' \
		$(if $(PORT),--port $(PORT)) $(if $(PYTHON_IMAGE),--python-image '$(PYTHON_IMAGE)') \
		$(if $(PROMETHEUS_IMAGE),--prometheus-image '$(PROMETHEUS_IMAGE)')

check: $(INSTALLED)
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy --num-workers 2
	$(BIN)/lint-imports

# Without kubectl, kustomize and helm, the tests that need them are skipped.
test: check
	@$(BIN)/python -m tests.programs kubectl kustomize helm || true
	$(BIN)/pytest -n $(WORKERS) --dist loadfile --fast --record-durations=$(DURATIONS)
	@echo "Left out: the long tests and those with real servers. For those of CI, run: make programs prometheus browser test-ci"
	@echo "CONTRIBUTING.md lists the tests with real controllers and engines."

test-pure: $(INSTALLED)
	$(BIN)/pytest -n $(WORKERS) --dist worksteal -m "not ($(SLOW) or law)" $(addprefix tests/,$(PURE))

# The workers keep every core busy, so more threads in their API servers only add switching.
test-ci test-slow test-changed: export GOMAXPROCS := 1

test-ci: $(INSTALLED)
	@rm -rf $(MEASUREMENTS)
	$(BIN)/pytest -n $(WORKERS) --dist worksteal --listed=tests/ci.tsv --record-durations=$(DURATIONS) \
		$(if $(filter 1,$(RECORD)),--measure=$(MEASUREMENTS)) $(TESTS)
	$(if $(filter 1,$(RECORD)),$(BIN)/python -m tests.selection update $(MEASUREMENTS))

RUN_LONG_TESTS = GITOPS_ROLLOUT_LONG=$(LONG) $(BIN)/pytest -n $(WORKERS) --dist worksteal --record-durations=$(DURATIONS) \
	-m "$(SLOW)$(if $(filter 1,$(LONG)), or law)" $(if $(SHARD),--shard=$(SHARD))

test-slow: $(INSTALLED)
	$(RUN_LONG_TESTS) $(TESTS)

# pytest exits with 5 if the changed tests are all fast ones.
test-changed: $(INSTALLED)
	@tests=$$($(BIN)/python -m tests.selection changed '$(SINCE)') || exit; \
	[ -n "$$tests" ] || { echo "No test is affected."; exit 0; }; \
	echo "Testing $$tests"; \
	$(RUN_LONG_TESTS) $$tests || [ $$? -eq 5 ]

test-image: base
	$(BIN)/pytest tests/project/test_image.py

test-release: export GITOPS_ROLLOUT_LONG := 1
test-release: export GITOPS_ROLLOUT_ALL_SNAPSHOTS := 1
test-release: programs prometheus browser base
	$(MAKE) test-slow
	$(MAKE) canary
	GITOPS_ROLLOUT_LONG=0 $(MAKE) test-oldest
	$(MAKE) test-upstream

test-wheel:
	.ci/newest-python

test-oldest: $(INSTALLED)
	.ci/oldest-dependencies

RUN_ISOLATED = tests/e2e/isolated $(BIN)/pytest $(if $(SHARD),--shard=$(SHARD))

test-upstream: programs prometheus dynamo
	@status=0; \
	$(RUN_ISOLATED) tests/upstream || status=1; \
	$(RUN_ISOLATED) tests/cluster/sync_tools tests/abort/outage tests/manual/test_production*.py \
		-k "real-flux or real-argocd" || status=1; \
	$(BIN)/python -m tests.upstream.missing && exit $$status

test-differential: programs
	tests/e2e/isolated $(BIN)/pytest -m "slow or real" $(if $(filter 1,$(RECORD)),--update-golden) tests/source/differential

compare: programs prometheus
	tests/e2e/isolated $(BIN)/pytest --capture=no --tb=short tests/peer/compare.py

test-vllm: programs prometheus
	$(BIN)/python -m tests.vllm.servers
	tests/e2e/isolated $(BIN)/pytest --capture=no --tb=short $(or $(TESTS),$(addprefix tests/vllm/,probes.py contract.py rollouts.py))

test-node: programs base
	$(BIN)/python -m tests.node.install
	$(BIN)/python -m pip install --quiet --disable-pip-version-check gguf==0.19.0 numpy huggingface_hub
	$(BIN)/python -m tests.node.model
	mkdir -p build
	tests/node/isolated $(BIN)/pytest --capture=no --tb=short --basetemp=build/node $(if $(filter 1,$(RECORD)),--update-golden) \
		$(or $(TESTS),$(addprefix tests/node/,pods.py own_pod.py one_gpu.py rollouts.py trial.py))

dynamo: $(INSTALLED)
	$(BIN)/python -m tests.e2e.dynamo

canary: programs prometheus dynamo
	tests/e2e/isolated $(BIN)/pytest --capture=no --tb=short tests/e2e/unattended_canary.py
	tests/e2e/isolated $(BIN)/pytest --capture=no --tb=short tests/e2e/several_clusters.py

programs apiserver forge gateway actionlint: $(INSTALLED)
	$(BIN)/python -m tests.programs

prometheus: $(INSTALLED)
	$(BIN)/python -m tests.servers.prometheus
	$(BIN)/python -m tests.servers.victoria_metrics
	$(BIN)/python -m tests.servers.chart_repositories

# A hosted runner's package lists are out of date, and `prometheus` updates them only as root.
apt-update:
	$(SUDO) apt-get update -qq

browser:
	@command -v chromium || command -v chromium-browser || command -v google-chrome || \
		{ $(SUDO) apt-get update -qq && $(SUDO) apt-get install --yes -qq chromium > /dev/null; }

base: $(INSTALLED)
	@command -v debootstrap || { apt-get update -qq && apt-get install --yes -qq debootstrap > /dev/null; }
	$(BIN)/python -m tests.project.dockerfile

bench: $(INSTALLED)
	$(BIN)/python -m tests.bench

manifests: $(INSTALLED)
	$(BIN)/python -m manifests.generate

schemas: $(INSTALLED)
	$(BIN)/python manifests/schemas.py "$${GITOPS_ROLLOUT_SHARED:-../shared}"

codes: $(INSTALLED)
	$(BIN)/python -m docs.generators.codes

docs: codes
	$(BIN)/python -m docs.generators.abort
	$(BIN)/python -m docs.generators.planner
	$(BIN)/python -m docs.generators.picture

lock: $(TOOLS)/.installed
	$(TOOLS)/bin/uv pip compile --quiet --python-version $(PYTHON_RELEASE) --python-platform linux --generate-hashes --no-annotate \
		--custom-compile-command "make lock" --constraint .ci/constraints.txt --extra image pyproject.toml --output-file .ci/image.lock

# The list is made from installed packages, because a requirements file has no licences.
sbom: $(TOOLS)/.installed
	mkdir -p dist
	$(PYTHON) -m venv --clear dist/image
	dist/image/bin/python -m pip install --quiet --only-binary :all: --require-hashes --requirement .ci/image.lock
	dist/image/bin/python -m pip install --quiet --no-index --no-deps --no-build-isolation .
	dist/image/bin/python -m pip uninstall --quiet --yes setuptools pip
	$(TOOLS)/bin/cyclonedx-py environment --pyproject pyproject.toml --output-reproducible --output-file dist/sbom.json \
		dist/image/bin/python
	rm -rf dist/image

# With --strict, a package that cannot be looked up fails the audit.
audit: $(TOOLS)/.installed
	$(TOOLS)/bin/pip-audit --strict --require-hashes --disable-pip --requirement .ci/image.lock

fuzz: $(INSTALLED) $(TOOLS)/fuzz
	for target in documents specs quantities rollout-files webhooks forges routers variables templates generators; do \
		PYTHONPATH=$(TOOLS)/fuzz $(BIN)/python -m tests.fuzz.run $$target $(TOOLS)/found/$$target $(SECONDS) || exit 1; \
	done

check-tag:
	@test "$$TAG" = "v$(VERSION)" || { echo "TAG is '$$TAG', but the package's version needs v$(VERSION)" >&2; exit 1; }
	@grep -qxF '## $(VERSION)' CHANGELOG.md || { echo "CHANGELOG.md has no section '## $(VERSION)'" >&2; exit 1; }

# setuptools would pack the files that an earlier build left in build/.
dist: $(INSTALLED)
	rm -rf build
	$(BIN)/python -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir dist .
	$(BIN)/python -m tests.programs helm
	"$$($(BIN)/python -c 'from tests.programs import program; print(program("helm"))')" package deploy/chart --destination dist

image:
	docker build --tag $(IMAGE):$(VERSION) .

# For the release workflow, after `dist` and `image`. They are separate so that no build sees the token.
publish: check-tag
	.ci/publish $(IMAGE) $(VERSION)

clean:
	rm -rf $(VENV) $(RUNTIME) $(TOOLS) build dist demo .durations *.egg-info .mypy_cache .pytest_cache .ruff_cache .hypothesis .import_linter_cache
	find gitops_rollout tests examples -type d -name __pycache__ -prune -exec rm -rf {} +

# The stamp comes last, so that an installation that was cut short is done again.
$(INSTALLED): EXTRAS := [test]
$(INSTALLED) $(RUNTIME)/.installed: pyproject.toml .ci/constraints.txt .python-version
	@$(PYTHON) -c 'import sys; sys.exit(sys.version_info < (3, 14) and "Python 3.14 or newer is needed: make PYTHON=python3.14")'
	@echo "Installing into $(@D) ..."
	@$(PYTHON) -m venv --clear $(@D)
	@$(@D)/bin/python -m pip install --quiet --disable-pip-version-check --constraint .ci/constraints.txt --editable '.$(EXTRAS)'
	@touch $@

$(TOOLS)/.installed: .ci/tools.txt .python-version
	$(PYTHON) -m venv --clear $(TOOLS)
	$(TOOLS)/bin/python -m pip install --quiet --disable-pip-version-check --requirement .ci/tools.txt
	touch $@

$(TOOLS)/fuzz: $(TOOLS)/.installed
	$(TOOLS)/bin/python -m pip install --quiet --disable-pip-version-check --target $@ atheris==3.1.0
