# The tests' commands (README.md). Each step runs one standard runner, which writes JUnit to $(REPORTS).
REPORTS := .keystone/reports
PYTEST := .keystone/venv/bin/pytest
HAS_SRS := $(shell command -v "$${SRS_BIN:-srs}" 2>/dev/null)
HAS_SRS_5 := $(shell command -v srs5 2>/dev/null)
MEDIA = $(if $(HAS_SRS),SRS,the built-in media node: SRS is not on the PATH)

# Three slots per core (nextest.toml), limited by the connections of the shared PostgreSQL.
export NEXTEST_TEST_THREADS ?= $(shell cores=$$(nproc); echo $$((cores > 4 ? 12 : 3 * cores)))
# Tests reach no public server, and each HTTP or database client would parse all of the system's root certificates.
ONE_ROOT := target.'cfg(unix)'.runner = ['env', '-u', 'SSL_CERT_DIR', 'SSL_CERT_FILE=$(CURDIR)/tests/fixtures/unused-root.pem']
# nextest cannot skip a test that has started, so a test's name says which SRS it needs.
RUNNABLE := $(if $(HAS_SRS),$(if $(HAS_SRS_5),all(),not test(real_srs_5)),not test(real_srs))
SLOWEST := test(all_only::) | test(=every_broken_rule_is_caught) | (package(system) & test(/^demo::/))
# Cluster tests run in real time, one to a core. `make prove` always runs these, and the seed draws a part of the others.
FIXED := test(/^(backup|failover|lost_edge|outages|private::rehearsal|recordings|upgrade)::/)
DRAWN := binary_id(system::cluster) - $(FIXED)
DRAWN_PARTS := 4
SEED = $(shell cd tests && python3 -B -c 'from harness.environment import read_seed; print(read_seed())')
DRAWN_PART = $(if $(filter 1,$(KEYSTONE_ALL)),1/1,$$(($(SEED) % $(DRAWN_PARTS) + 1))/$(DRAWN_PARTS))
NOT_QUICK := all() - default() - ($(SLOWEST))
# `make test` builds neither of these.
QUICK_PACKAGES := --workspace --exclude bench --exclude sim

# $(call NEXTEST,REPORT,FILTER,ARGUMENTS)
NEXTEST = rm -f $(BUILT)/nextest/default/junit.xml; \
	$(DEV) test-stores -- $(CARGO) nextest run --locked --cargo-quiet --config-file tests/nextest.toml --config "$(ONE_ROOT)" -E '($(2)) & $(RUNNABLE)' $(3); \
	status=$$?; mv $(BUILT)/nextest/default/junit.xml $(REPORTS)/$(1).xml && exit $$status
# $(call STEPS,TARGETS): all run, also after one has failed.
STEPS = rm -rf $(REPORTS); mkdir -p $(REPORTS); $(MAKE) --no-print-directory --keep-going $(1); status=$$?; \
	python3 -B tests/harness/summary.py $(REPORTS) "$(MEDIA)"; exit $$status

QUICK_STEPS := step-rust-quick step-web
OTHER_STEPS := step-lint step-rust step-rust-drawn step-python step-browser

.PHONY: test prove prove-rest release-check check trial sim fuzz test-prepare test-setup test-build needs-srs

prove: export KEYSTONE_TEST_STRICT := 1
prove: needs-srs test-prepare ### Prove a commit: linters, API tests, old data, and samples of the rest
	@$(call STEPS,$(QUICK_STEPS) $(OTHER_STEPS))

# What `prove` adds to `test`, for CI. It needs no SRS.
prove-rest: test-prepare
	@$(call STEPS,$(OTHER_STEPS))

needs-srs:
	@test -n "$(HAS_SRS)" || { echo "this needs SRS, on the PATH or in SRS_BIN (docs/install.md)" >&2; exit 1; }

# Packages are downloaded while the compiler runs.
test-prepare:
	@scripts/setup.sh test base
	@$(MAKE) --no-print-directory -j test-setup test-build
test-setup:
	@$(MAKE) --no-print-directory setup-test-packages setup-test-tools
	@$(MAKE) -s web/dist/index.html
test-build:
	@scripts/build.sh $(BUILD) --bins --tests --exclude bench --exclude sim

check: setup step-lint ### Check formatting, lints and types

step-lint:
	@$(MAKE) --no-print-directory --keep-going -j lint-rust lint-web lint-scripts
lint-rust:
	@$(CARGO) fmt --all --check
	@$(CARGO) clippy --locked --workspace --all-targets --features keystone/services --quiet -- -D warnings
lint-web:
	@npm --prefix web run --silent check
	@scripts/docs.sh
lint-scripts:
	@tests/lint/scripts.sh
step-rust-quick:
	@$(call NEXTEST,rust-quick,all(),$(QUICK_PACKAGES))
step-rust-selected:
	@$(call NEXTEST,rust-selected,all(),--workspace --ignore-default-filter $(TEST_ARGS))
step-rust:
	@$(call NEXTEST,rust,($(NOT_QUICK)) - ($(DRAWN)),--workspace --ignore-default-filter)
step-rust-drawn:
	@$(call NEXTEST,rust-drawn,($(NOT_QUICK)) & ($(DRAWN)),--workspace --ignore-default-filter --partition count:$(DRAWN_PART))
step-rust-slowest:
	@$(call NEXTEST,rust-slowest,$(SLOWEST),--workspace --ignore-default-filter)
step-web:
	@npm --prefix web run --silent test -- --reporter default --reporter junit --outputFile ../$(REPORTS)/web.xml
step-python:
	@$(PYTEST) tests -n 2 --ignore tests/trials
step-browser:
	@npm --prefix web run --silent e2e
step-trials:
	@$(PYTEST) tests/trials --junitxml $(REPORTS)/trials.xml

# Each shard takes under an hour. One that has passed on this commit is not repeated: make release-check SHARDS=trials-3
RELEASE := .keystone/release/$(shell git rev-parse --short HEAD 2>/dev/null)
PYTHON_SHARDS := 1 2 3 4
TRIAL_SHARDS := 1 2 3 4 5 6
SHARDS ?= rust slowest browser fuzz $(addprefix python-,$(PYTHON_SHARDS)) $(addprefix trials-,$(TRIAL_SHARDS))
OPTIMISED := $(abspath $(BUILT))/release

release-check: export KEYSTONE_TEST_STRICT := 1
release-check: export KEYSTONE_ALL := 1
release-check: needs-srs ### Run everything in full, in shards that can be resumed (SHARDS=browser)
	@git diff --quiet HEAD || { echo "commit your changes first: shards are remembered by commit" >&2; exit 1; }
	@$(MAKE) --no-print-directory --keep-going $(SHARDS:%=$(RELEASE)/%/passed)

$(RELEASE)/%/passed:
	@rm -rf $(REPORTS) $(@D); mkdir -p $(REPORTS) $(RELEASE); $(MAKE) --no-print-directory --keep-going shard-$*; status=$$?; \
		cp -R $(REPORTS) $(@D); python3 -B tests/harness/summary.py $(@D) "$(MEDIA)"; [ $$status = 0 ] && touch $@
shard-rust: test-prepare step-lint $(QUICK_STEPS) step-rust
shard-slowest: test-prepare step-rust-drawn step-rust-slowest
shard-fuzz: fuzz
shard-browser: export KEYSTONE_BIN := $(OPTIMISED)/keystone
shard-browser: web build-optimised setup-webkit step-browser
shard-python-%: web build-optimised
	@KEYSTONE_PROGRAMS=$(OPTIMISED) KEYSTONE_SHARD=$*/$(words $(PYTHON_SHARDS)) $(MAKE) --no-print-directory step-python
shard-trials-%: web build-optimised
	@KEYSTONE_PROGRAMS=$(OPTIMISED) KEYSTONE_SHARD=$*/$(words $(TRIAL_SHARDS)) $(MAKE) --no-print-directory step-trials

TRIAL ?= --help
# A debug build cannot carry their loads in real time.
trial: build-optimised web ## Run one trial (TRIAL="hosts --only edge-killed")
	@tests/trials/setup.sh $(firstword $(TRIAL))
	@exec $(OPTIMISED)/keystone-trials $(TRIAL)

SEEDS ?= 1000
FROM ?= 0
sim: ## Run the cluster simulation (SEEDS=10000; replay one seed with FROM=17 SEEDS=1)
	@$(BUILD) --quiet --bin sim
	@exec $(BUILT)/debug/sim --from $(FROM) --seeds $(SEEDS)

SECONDS ?= 60
fuzz: ## Fuzz the parsers (SECONDS=600 per target, TARGET=sdp_offer)
	@SECONDS_EACH=$(SECONDS) TARGET="$(TARGET)" CARGO=$(CARGO) proto/fuzz/run.sh
