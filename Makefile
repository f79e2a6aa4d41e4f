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
DEV := $(BUILT)/debug/keystone-dev
# Cargo derives features from the selected packages and targets. `--workspace --examples` gives the features of a test build (examples
# enable dev-dependencies), so that all commands share one build of each crate.
BUILD := $(CARGO) build --locked --workspace --examples
# Passed to `keystone-dev demo` and `keystone up`: make demo DEMO_ARGS="--for 30s --json"
DEMO_ARGS ?=
UP_ARGS ?=
# What the web UI and its manual are built from
PAGE := $(shell find web docs -name node_modules -prune -o -name dist -prune -o -name tests -prune -o -type f -print)
COMPOSE := docker compose -f deploy/docker-compose.dev.yml --env-file .env
# Settings written by `make up`, for services run from a terminal.
WITH_ENV := test -f .env || { echo "no .env: run \`make up\` first, in another terminal" >&2; exit 1; }; set -a; . ./.env; set +a;

.PHONY: help help-all setup build build-optimised web web-types up down demo demo-page demo-programs migrate run-control run-gateway run-web docs bench

# `help` lists the targets with three hashes, and `help-all` also those with two.
LIST = awk -F ':.*\#\# ' '/^[a-z-]+:.*$(1) / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)
help:
	@$(call LIST,###)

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

docs: setup-demo-tools ### Build the manual into web/dist/docs, and check its links
	@scripts/docs.sh

build-optimised: setup
	@$(CARGO) build --locked --release --workspace --bins

BENCH_ARGS ?=
bench: web ### Run the benchmarks (bench/README.md)
	@bench/run.sh $(BENCH_ARGS)

include tests/tests.mk

# make test TEST_ARGS=whip runs the Rust tests with that name instead, whichever command they belong to.
TEST_ARGS ?=
test: test-prepare ### Run the quick tests (TEST_ARGS=whip selects Rust tests)
	@$(call STEPS,$(if $(TEST_ARGS),step-rust-selected,$(QUICK_STEPS)))
