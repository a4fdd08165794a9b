# TriageMQ. `make` lists the targets. Needs Go, git and, for the race detector, a C compiler; nothing is installed.

.DEFAULT_GOAL := help
SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c

GO ?= go
TOOL := $(GO) tool -modfile=$(CURDIR)/tools/go.mod
# The profile is not called default.pgo, or every test of a program would compile all packages once more.
PROFILE := cmd/triagemq/busy.pgo
BUILD := CGO_ENABLED=0 $(GO) build -trimpath -pgo=$(PROFILE)
FUZZ_SECONDS ?= 60
HOURS ?= 1
ENGINE ?= $(shell command -v docker || command -v podman)

# What runs in one process and may race; folders that do not exist yet are left out.
RACE_DIRS := $(wildcard fsm broker cluster transport client testing/faketime)
RACE := $(RACE_DIRS:%=./%/...)

# Modules of their own: what they need does not reach programs that do without them.
MODULES := $(patsubst %/go.mod,%,$(wildcard client/*/go.mod client/*/*/go.mod testing/*/go.mod))

.PHONY: help
help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## / { printf "  make %-12s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

## building and running

.PHONY: build
build: ## build the static binaries into bin/
	@mkdir -p bin
	$(BUILD) -o bin/ ./cmd/...

.PHONY: run
run: ## run a cluster of three nodes on loopback until Ctrl-C
	$(BUILD) -o bin/ ./cmd/triagemq
	bin/triagemq dev --nodes 3

.PHONY: demo
demo: build ## play the sign-up story against a cluster of its own, with the leader killed in the middle
	$(GO) run ./testing/demo

.PHONY: dist
dist: ## make archives, Debian packages, SBOMs and checksums of what is committed into dist/ (some minutes at first)
	.ci/dist

.PHONY: package
package: ## make the Debian package for this kind of machine and check it with its service, checksums and SBOM; and shellcheck
	.ci/package

.PHONY: release
release: ## tag VERSION=v1.2.3 of all modules and make what it offers into dist/; pushes nothing
	.ci/release "$(VERSION)"
	.ci/dist "$(VERSION)"

.PHONY: image
image: ## build the container image triagemq, with docker or podman
	@mkdir -p -m 700 bin/image/data
	GOOS=linux $(BUILD) -o bin/image/ ./cmd/triagemq
	$(ENGINE) build --tag triagemq --file docs/operations/container/Containerfile bin/image

.PHONY: screenshot
screenshot: build ## take the picture of the page for the README, docs/images/page.png; needs Chromium
	$(GO) run ./testing/browser/shots -wait 100s -readme docs/images/page.png

## testing

.PHONY: test
test: ## vet, and all tests (under ten minutes on two cores)
	$(GO) vet ./...
	$(GO) test -timeout 9m -p 4 -parallel 4 $$($(GO) list ./... | grep -vE '/testing/(system|modules)$$')
	$(GO) test -timeout 9m -parallel 3 ./testing/system

.PHONY: test-modules
test-modules: ## vet and test the other modules, with a Redis, a PostgreSQL and a MariaDB of their own (.ci/servers installs these, what is missing is skipped), and get them from a clone
	$(GO) test -count=1 -timeout 9m ./testing/modules
	@for m in $(MODULES); do echo "== $$m"; (cd "$$m"; $(GO) vet ./...; $(GO) test -timeout 9m ./...); done

.PHONY: test-ha
test-ha: ## the long tests of high availability on loopback: failover, membership, upgrades, damage, random faults (about an hour)
	$(GO) test -count=1 -timeout 150m -tags ha -run HA -v ./testing/system

.PHONY: test-root
test-root: ## tests that need root and iproute2: partitions in network namespaces, disks that lose power
	$(GO) test -count=1 -timeout 30m -tags root -run 'Partition|Root|Network' -v ./testing/system
	$(GO) test -count=1 -timeout 30m -tags root -run Root -p 1 ./testing/harness ./testing/chaos/...

.PHONY: test-install
test-install: build ## follow the pages on the package, containers and Kubernetes, on hosts in namespaces; needs root, amd64 and at first the network (.ci/hosts)
	PLATFORMS=linux/amd64 .ci/dist
	.ci/hosts $(GO) test -count=1 -timeout 45m -tags root -run TestInstall -v ./testing/manual

.PHONY: conformance
conformance: ## clients of others against a real cluster and a RabbitMQ, and a table of both; leaders lost meanwhile with CHAOS=1; SUITE=NAME,… chooses; needs the network and, for apt-get, root
	$(GO) test -count=1 -timeout 180m -tags conformance -run TestConformance -v ./testing/conformance

.PHONY: oracle
oracle: ## compare the answers to some 1,200 operations with those of a RabbitMQ; ONLY=REGEX chooses cases; needs what conformance needs
	SUITE=oracle $(GO) test -count=1 -timeout 15m -tags conformance -run TestConformance -v ./testing/conformance

.PHONY: nextlevel
nextlevel: ## state machine, broker and HTTP in builds with one more feature level than the release
	$(GO) vet -tags nextlevel ./...
	$(GO) test -tags nextlevel -timeout 9m ./fsm ./fsm/command ./broker ./transport/http

.PHONY: check
check: lint macos generated manifests package test-modules race nextlevel smoke fuzz-short chaos-short ## what CI runs beyond make test (under 45 minutes)

.PHONY: lint
lint: ## gofmt, vet, staticcheck and the rules of testing/lint
	@unformatted="$$(gofmt -l .)"; \
	if [[ -n "$$unformatted" ]]; then printf 'not gofmt-ed:\n%s\n' "$$unformatted"; exit 1; fi
	$(GO) vet ./...
	$(GO) vet -tags conformance ./testing/conformance
	$(GO) vet -tags ha,root,chaos ./testing/...
	$(TOOL) staticcheck ./...
	@for m in $(MODULES); do echo "staticcheck $$m"; (cd "$$m"; $(TOOL) staticcheck ./...); done
	$(GO) test -count=1 ./testing/lint

.PHONY: macos
macos: ## build for macOS, which a release is for too
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 $(GO) build -trimpath -o /dev/null ./cmd/triagemq

.PHONY: manifests
manifests: ## build the manifests for Kubernetes with Kustomize, and hold them against its types
	cd testing/manifests && $(GO) test -count=1 ./... # its cache does not see files of another module

.PHONY: generated
generated: ## fail if generated Go files are not what their generators write (they are then, for you to commit)
	.ci/generated

.PHONY: race
race: ## the in-process packages under the race detector
	$(GO) test -race -timeout 20m -parallel 1 $(RACE)

.PHONY: smoke
smoke: ## the smoke test of three real processes
	$(GO) test -count=1 -timeout 9m -run Smoke -v ./testing/system

.PHONY: fuzz
fuzz: ## fuzz each decoder for FUZZ_SECONDS (60)
	.ci/fuzz $(FUZZ_SECONDS)

.PHONY: fuzz-short
fuzz-short: ## fuzz each decoder for ten seconds
	.ci/fuzz 10

.PHONY: chaos
chaos: build ## five minutes of random faults under load, judged; more with CHAOS="--network --disks strict …" (bin/triagemq-chaos help run)
	bin/triagemq-chaos run $(CHAOS)

.PHONY: chaos-short
chaos-short: build ## the same for a minute; and three builds with a bug that must be caught
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-chaos run --duration 45s --dir "$$dir"
	bin/triagemq-chaos mutants --short

.PHONY: chaos-memory
chaos-memory: build ## replay, move, delete and undo under faults; as root, 704 MiB of messages on nodes limited to 512 MiB
	@limit=512; if ((EUID != 0)); then limit=0; echo 'Not root: running without a memory limit, and with 32 MiB of large messages.'; fi; \
	bin/triagemq-chaos run --workloads triage,bulk --memory-limit $$limit --duration 3m $(CHAOS)

.PHONY: chaos-mutants
chaos-mutants: build ## builds with one bug each, each of which a run must catch; some need root (about an hour)
	bin/triagemq-chaos mutants

.PHONY: soak
soak: build ## HOURS (1) of chaos with every kind of fault, in runs of 40 minutes, to the end whatever they find; needs root
	@trap exit INT; found=0; for ((left = $(HOURS) * 60; left > 0; left -= 40)); do \
		bin/triagemq-chaos run --duration "$$((left < 40 ? left : 40))m" --network --disks strict --clocks --memory $(CHAOS) || found=$$?; done; exit $$found

.PHONY: golden
golden: ## write the golden files of tests that have an update flag anew (read the difference before you commit it; make test compares)
	@packages="$$(git grep --untracked -l 'flag.Bool("update"' -- '*_test.go' | xargs -r -n1 dirname | sort -u | sed 's|^|./|')"; \
	for p in $$packages; do $(GO) test -count=1 "$$p" -update; done

.PHONY: generate
generate: ## write generated Go files anew
	$(GO) generate ./...

.PHONY: profile
profile: build ## take the profile of three busy nodes anew that guides the compiler; go tool pprof reads it too
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-bench throughput --duration 25s --profiles "$$dir"; \
	$(GO) tool pprof -proto -output $(PROFILE) bin/triagemq "$$dir"/*

.PHONY: bench-peers
bench-peers: build ## the same work for RabbitMQ and NATS JetStream beside ours, in turns (twenty minutes; needs the network); UPDATE=1 writes docs/performance.md
	cd testing/peers && $(GO) run . $(if $(UPDATE),-update ../../docs/performance.md) $(PEERS)

.PHONY: bench
bench: build ## the figures of docs/performance.md: microbenchmarks, then a cluster of three nodes on this machine
	$(GO) test -run '^$$' -bench . -benchmem $(RACE)
	bin/triagemq-bench lone
	bin/triagemq-bench beside
	bin/triagemq-bench crowd --publishers 256
	bin/triagemq-bench throughput
	bin/triagemq-bench throughput --client sdk
	bin/triagemq-bench throughput --client lean
	bin/triagemq-bench rate
	bin/triagemq-bench rate --client lean
	bin/triagemq-bench browse --duration 5s
	bin/triagemq-bench backlog --client lean
	bin/triagemq-bench install --client lean --rate 2000
