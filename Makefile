# What people and CI run. `make help` lists it.
.DEFAULT_GOAL := help
SHELL := /bin/sh

# Node from PyPI, where the machine's own is too old, and servers that not everybody's PATH has (scripts/setup.sh).
export PATH := $(CURDIR)/.keystone/bin:$(PATH):/usr/sbin:/sbin
# npm trusts the certificates that this machine trusts, such as a company's, as apt and Cargo do.
export NODE_USE_SYSTEM_CA := 1

CARGO ?= cargo
BUILT := $(or $(CARGO_TARGET_DIR),target)
KEYSTONE := $(BUILT)/debug/keystone
# Programs that no production image has
DEV := $(BUILT)/debug/keystone-dev
TRIALS := $(BUILT)/release/keystone-trials
# Cargo derives features from the selected packages and targets. `--workspace --examples` gives the features of a test build (examples
# enable dev-dependencies), so that all commands share one build of each crate.
BUILD := $(CARGO) build --locked --workspace --examples
STAGE := tests/stage.sh
REPORTS := .keystone/reports
# Passed to `keystone-dev demo` and `keystone up`: make demo DEMO_ARGS="--for 30s --json"
DEMO_ARGS ?=
UP_ARGS ?=
# Passed to `keystone-trials chaos`: make chaos CHAOS_ARGS="--only node --runs 30 --publishers 8 --viewers 16"
CHAOS_ARGS ?=
# Passed to `keystone-trials matrix`, `players`, `hosts`, `scenarios` and `hostile`
MATRIX_ARGS ?=
PLAYERS_ARGS ?=
HOSTS_ARGS ?=
SCENARIOS_ARGS ?=
HOSTILE_ARGS ?=
# Passed to nextest: make test TEST_ARGS=whip
TEST_ARGS ?=
# The stages and their parts (tests/run.sh). Each stage and each part has a target: make test-cluster, make test-unit
STAGES := quick lint cluster browser install trials
PARTS.quick := runner unit deploy smoke ui
PARTS.lint := check docs audit
PARTS.cluster := system long soak builtin openapi stores sim access fuzz
PARTS.browser := pages speech clients
PARTS.install := packages manual kubernetes containers
PARTS.trials := matrix players chaos drill hostile hosts scenarios
PARTS := $(foreach stage,$(STAGES),$(PARTS.$(stage)))
TEST_TARGETS := $(addprefix test-,$(STAGES) $(PARTS))
# These need no debug build.
LIGHT_TARGETS := $(addprefix test-,lint trials $(PARTS.lint) $(PARTS.trials) runner deploy ui sim access fuzz pages speech kubernetes containers)
# A filter of nextest would match nothing in the other parts.
ifneq ($(TEST_ARGS),)
PARTS.quick := selected
PARTS.cluster := system
endif
# What the web UI and its manual are built from
PAGE := $(shell find web docs -name node_modules -prune -o -name dist -prune -o -name tests -prune -o -type f -print)
COMPOSE := docker compose -f deploy/docker-compose.dev.yml --env-file .env
# Settings written by `make up`, for services run from a terminal.
WITH_ENV := test -f .env || { echo "no .env: run \`make up\` first, in another terminal" >&2; exit 1; }; set -a; . ./.env; set +a;

.PHONY: help setup build build-optimised web web-types test-web up down demo demo-page demo-programs migrate run-control run-gateway run-web check lint-rust lint-scripts test-reset test-prepare test-setup test-build test test-ci test-all $(TEST_TARGETS) help-all containers chaos matrix hosts scenarios players hostile bench sim fuzz docs

# `help` lists the targets with three hashes, and `help-all` also those with two.
LIST = awk -F ':.*\#\# ' '/^[a-z-]+:.*$(1) / { printf "  make %-12s %s\n", $$1, $$2 }' Makefile
help:
	@$(call LIST,###)
	@echo "  make test-NAME    Run one stage or part; CONTRIBUTING.md describes each:"
	@$(foreach stage,$(STAGES),printf '    %-9s %s\n' $(stage) "$(PARTS.$(stage))";)

help-all: ### List every command
	@$(call LIST,##)

setup: ## Install missing prerequisites (PostgreSQL, Redis, Caddy, Node, ffmpeg, Chromium)
	@scripts/setup.sh test base
	@$(MAKE) --no-print-directory -j setup-test-packages setup-test-tools
setup-%:
	@scripts/setup.sh $(subst -, ,$*)

build: setup ### Build the services and command-line tools
	@$(BUILD) --bins

web: setup web/dist/index.html ## Build the web UI into web/dist
web/dist/index.html: $(PAGE)
	@npm --prefix web run --silent build

web-types: ## Regenerate web/openapi.json and the web UI's API types
	@$(BUILD) --quiet --bin control-api
	@$(BUILT)/debug/control-api openapi >web/openapi.json.new && mv web/openapi.json.new web/openapi.json
	@npm --prefix web run --silent types

# Scenarios of tests/browser/run.mjs: make test-web WEB_TESTS="live nodes"
WEB_TESTS ?= all
test-web: build web ## Run the web UI's unit and browser tests (WEB_TESTS="live nodes")
	@npm --prefix web test
	@$(if $(filter all webkit,$(WEB_TESTS)),scripts/setup.sh webkit)
	@KEYSTONE_BIN=$(abspath $(KEYSTONE)) node tests/browser/run.mjs $(WEB_TESTS)

demo: ### Start a local cluster, and play test streams through it
	@scripts/setup.sh demo base
	@$(MAKE) --no-print-directory -j setup-demo-packages demo-page demo-programs
	@exec $(DEV) demo $(DEMO_ARGS)
demo-page: setup-demo-tools
	@$(MAKE) -s web/dist/index.html
demo-programs:
	@scripts/build.sh $(BUILD) --bin control-api --bin edge-gateway --bin keystone-dev

up: setup ### Start PostgreSQL, Redis and media nodes, and write .env
	@$(BUILD) --quiet --bin keystone --bin keystone-dev
	@if docker info >/dev/null 2>&1 && docker compose version >/dev/null 2>&1; then \
		$(DEV) dev-settings && $(COMPOSE) up -d --wait && echo "up; \`make down\` ends it"; \
	else \
		exec $(KEYSTONE) up --deps-only $(UP_ARGS); \
	fi

down: ## Stop the containers of `make up` and keep their data
	@$(COMPOSE) down

migrate: ## Apply database migrations (DATABASE_URL, or .env)
	@$(BUILD) --quiet --bin control-api
	@if [ -n "$$DATABASE_URL" ]; then :; else $(WITH_ENV) fi; exec $(BUILT)/debug/control-api migrate

run-control: migrate ## Run control-api with the settings in .env
	@$(WITH_ENV) exec $(BUILT)/debug/control-api

run-gateway: ## Run edge-gateway with the settings in .env
	@$(BUILD) --quiet --bin edge-gateway
	@$(WITH_ENV) exec $(BUILT)/debug/edge-gateway

run-web: setup ## Serve the web UI on port 5173 with live reload
	@if [ -f .env ]; then set -a; . ./.env; set +a; fi; exec npm --prefix web run dev

check: setup ### Check formatting, lints, types and repository rules
	@$(MAKE) --no-print-directory lint-rust lint-scripts
	@$(CARGO) nextest run --locked --workspace --test tidy --status-level fail --final-status-level fail
lint-rust:
	@$(CARGO) fmt --all --check
	@$(CARGO) clippy --locked --workspace --all-targets --features keystone/services --quiet -- -D warnings
lint-scripts:
	@npm --prefix web run --silent check
	@tests/lint-scripts.sh

test-reset:
	@$(STAGE) --reset
# Packages are downloaded while the compiler runs.
test-prepare: test-reset
	@scripts/setup.sh test base
	@$(MAKE) --no-print-directory -j test-setup test-build
test-setup:
	@$(STAGE) "setup" $(MAKE) --no-print-directory setup-test-packages setup-test-tools
	@$(STAGE) "web UI build" $(MAKE) -s web/dist/index.html
test-build:
	@$(STAGE) "build" scripts/build.sh $(BUILD) --bins --tests --exclude bench --exclude sim

test: test-quick ### Run the quick tests (TEST_ARGS=whip selects Rust tests)

# The smoke tests are among the system tests.
test-ci: test-prepare ### Run CI's tests: `quick`, and the parts `system` and `long`
	@tests/run.sh "$(filter-out smoke,$(PARTS.quick)) system long"

test-all: test-prepare ### Run every stage, one after the other
	@tests/run.sh "$(filter-out smoke,$(PARTS))"

$(LIGHT_TARGETS): test-reset setup
$(filter-out $(LIGHT_TARGETS),$(TEST_TARGETS)): test-prepare
test-trials test-matrix test-hosts test-scenarios test-pages test-speech: web
test-deploy: test-kubernetes
$(TEST_TARGETS): test-%:
	@tests/run.sh "$(or $(PARTS.$*),$*)" $(TEST_ARGS)

# PROGRAMS names a folder of optimised programs for the guest, in place of a build: make test-containers CONTAINERS_ARGS="-k compose"
CONTAINERS_ARGS ?=
containers: web
	@if [ -z "$$PROGRAMS" ] && ! docker info >/dev/null 2>&1; then \
		$(MAKE) --no-print-directory build-optimised && export PROGRAMS=$(BUILT)/release; \
	fi && exec tests/containers.sh $(CONTAINERS_ARGS)

docs: setup-demo-tools ### Build the manual into web/dist/docs, and check its links
	@scripts/docs.sh

# Debug builds overload two cores in real-time trials.
build-optimised: setup
	@$(CARGO) build --locked --release --workspace --bins

$(REPORTS):
	@mkdir -p $@
chaos matrix hostile: | $(REPORTS)

chaos: build-optimised ## Inject failures into a loaded cluster and write a report (CHAOS_ARGS="--only node")
	@exec $(TRIALS) chaos $(if $(CHAOS_ARGS),$(CHAOS_ARGS),--write $(REPORTS)/chaos.md)

matrix: build-optimised web ## Play real encoders' output on every protocol, with SRS, and write a report (MATRIX_ARGS="--only srt")
	@tests/clients/setup matrix && scripts/setup.sh mediamtx
	@exec $(TRIALS) matrix $(if $(MATRIX_ARGS),$(MATRIX_ARGS),--write $(REPORTS)/matrix.md)

hosts: build-optimised web ## Run a cluster across network namespaces, with faults between its hosts (HOSTS_ARGS="--only outage")
	@scripts/setup.sh hosts
	@exec $(TRIALS) hosts $(HOSTS_ARGS)

scenarios: build-optimised web ## Run whole jobs on an installation with the shipped defaults (SCENARIOS_ARGS="--only town-hall")
	@scripts/setup.sh hosts
	@exec $(TRIALS) scenarios $(SCENARIOS_ARGS)

players: build-optimised ## Play live and recorded HLS in third-party players (PLAYERS_ARGS="--only shaka")
	@tests/clients/setup players
	@exec $(TRIALS) players $(PLAYERS_ARGS)

hostile: build-optimised ## Test a local edge under floods and malformed input and write a report (HOSTILE_ARGS="--only stun")
	@exec $(TRIALS) hostile $(if $(HOSTILE_ARGS),$(HOSTILE_ARGS),--write $(REPORTS)/hostile.md)

BENCH_ARGS ?=
bench: web ### Run the benchmarks (bench/README.md)
	@bench/run.sh $(BENCH_ARGS)

SEEDS ?= 1000
FROM ?= 0
sim: ## Run the cluster simulation (SEEDS=10000; replay one seed with FROM=17 SEEDS=1)
	@$(CARGO) build --locked --quiet --release --workspace --bin sim
	@exec $(BUILT)/release/sim --from $(FROM) --seeds $(SEEDS)

SECONDS ?= 60
fuzz: ## Fuzz the parsers (SECONDS=600 per target, TARGET=sdp_offer)
	@SECONDS_EACH=$(SECONDS) TARGET="$(TARGET)" CARGO=$(CARGO) proto/fuzz/run.sh
