# Run `make` to list the targets. You need Go, git and, for the race detector, a C compiler.

.DEFAULT_GOAL := help
SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c

GO ?= go
TOOL := $(GO) tool -modfile=$(CURDIR)/tools/go.mod
# The profile is not named default.pgo, because testing a command would then recompile every package.
PROFILE := cmd/triagemq/busy.pgo
BUILD := CGO_ENABLED=0 $(GO) build -trimpath -pgo=$(PROFILE)
# QUICK_BUILD omits the profile and the debug information, and lets the compiler collect garbage less
# often. With an empty cache, that saves about a fifth of the CPU time, of which the profile is a third.
QUICK_BUILD ?= CGO_ENABLED=0 GOGC=400 GOMEMLIMIT=1GiB $(GO) build -trimpath -gcflags=all=-dwarf=false -ldflags=-w
# `make lint` runs go vet. The tests would run it again for every combination of build flags.
TEST := $(GO) test -vet=off
FUZZ_SECONDS ?= 60
HOURS ?= 1
ZONE_DIR ?= /usr/share/zoneinfo
CA_BUNDLE ?= $(firstword $(wildcard /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/cert.pem))
ENGINE ?= $(shell command -v docker || command -v podman)

# Property tests use a fixed seed, so that a commit passes or fails in the same way every time.
# RAPID_SEED=0, or a plain `go test`, draws a new seed.
export RAPID_SEED ?= 1

# Packages whose tests run in one process, where the race detector is useful.
RACE_DIRS := $(wildcard fsm broker cluster transport client testing/faketime)
RACE := $(RACE_DIRS:%=./%/...)

# In these packages, only the TestConcurrent* tests start goroutines, so the others cannot have a
# data race. testing/lint enforces that.
SEQUENTIAL := ./fsm ./fsm/store ./broker/cron

# Packages with code or tests for the build tag nextlevel, apart from the level itself.
NEXTLEVEL := ./fsm ./fsm/command ./broker ./transport/http

# Tests of the documentation and the web UI, which need other programs, and of the benchmark and
# chaos tools. `make test-extra` runs them.
EXTRA := ./docs/... ./testing/browser/... ./testing/helm ./testing/manual ./testing/monitoring ./testing/servers ./testing/demo \
	./testing/backups ./testing/chaos/... ./cmd/triagemq-chaos ./cmd/triagemq-bench

# except lists the packages that match the first patterns but not the second.
except = $$($(GO) list $(1) | grep -vxF "$$($(GO) list $(2))")

# The packages that `make test` leaves to other targets.
NOT_TEST := $(EXTRA) ./testing/system ./testing/modules

# The packages that `make quick` leaves out as well, because they run whole clusters.
NOT_QUICK := $(NOT_TEST) ./cluster ./cmd/triagemq ./testing/sim

# Separate Go modules, which keep their dependencies out of programs that do not import them.
MODULES := $(patsubst %/go.mod,%,$(wildcard client/*/go.mod client/*/*/go.mod testing/*/go.mod))

.PHONY: help
help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## / { printf "  make %-14s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

## building and running

.PHONY: build
build: ## build the static binaries into bin/
	@mkdir -p bin
	$(BUILD) -o bin/ ./cmd/...

.PHONY: run
run: ## run a three-node cluster on loopback until Ctrl-C
	@echo 'Building bin/triagemq. The first build downloads the dependencies, and takes a few minutes on two cores.'
	@$(QUICK_BUILD) -o bin/ ./cmd/triagemq
	@bin/triagemq dev --nodes 3 --sqs-port 9324 --kafka-port 9092 --safe-jobs

.PHONY: demo
demo: build ## run a sign-up workload on a temporary cluster and kill the leader halfway through
	$(GO) run ./testing/demo

.PHONY: oidc-server
oidc-server: ## run an OpenID Connect provider with test accounts on loopback until Ctrl-C; PORT=9400 (needs npm)
	@.ci/servers.d/oidc
	@node testing/servers/oidc/provider.mjs --modules "$${TRIAGEMQ_TOOLS:-$$HOME/.cache/triagemq-tools}/oidc" --port $(or $(PORT),9400)

.PHONY: s3-server
s3-server: ## run an S3 server with one bucket on loopback until Ctrl-C, to try backups (needs micromamba)
	@.ci/servers.d/seaweedfs
	@cd testing/servers && $(TEST) -count=1 -timeout 0 -run '^TestServeS3$$' -serve-s3

.PHONY: kube-server
kube-server: ## run a Kubernetes API server without machines on loopback until Ctrl-C, to try the Helm chart (needs micromamba)
	@.ci/servers.d/kubernetes
	@cd testing/servers && $(TEST) -count=1 -timeout 0 -run '^TestServeKubernetes$$' -serve-kubernetes

.PHONY: dist
dist: ## build archives, Debian packages, SBOMs and checksums from the last commit into dist/
	.ci/dist

.PHONY: package
package: ## build and check the Debian package for this architecture, and run shellcheck
	.ci/package

.PHONY: release
release: ## tag all modules with VERSION=v1.2.3 and build the release files into dist/ (runs test-long first; does not push)
	$(GO) run ./broker/zonedata/pack -check $(ZONE_DIR)
	.ci/release "$(VERSION)" make test-long
	.ci/dist "$(VERSION)"

.PHONY: zones
zones: ## replace the built-in time zone data with the files in ZONE_DIR (default /usr/share/zoneinfo)
	$(GO) run ./broker/zonedata/pack $(ZONE_DIR) broker/zonedata/zoneinfo.zip

.PHONY: image
image: ## build the triagemq container image with docker or podman
	@mkdir -p -m 700 bin/image/data
	install -m 644 "$(or $(CA_BUNDLE),$(error set CA_BUNDLE to a PEM file with the CA certificates for the image))" bin/image/ca-certificates.crt
	GOOS=linux $(BUILD) -o bin/image/ ./cmd/triagemq
	$(ENGINE) build --tag triagemq --file docs/operations/container/Containerfile bin/image

.PHONY: screenshot
screenshot: build ## update the README's screenshot of the web UI (needs Chromium)
	$(GO) run ./testing/browser/shots -wait 200s -readme docs/images/page.png

## testing

.PHONY: quick
quick: format ## run the rules in testing/lint and the short tests that need no server process (about a minute)
	$(TEST) -short -timeout 9m -p 4 -parallel 4 $(call except,./...,$(NOT_QUICK))

.PHONY: test
test: ## run the tests of the broker, the client and the CLI, and the smoke test (about five minutes on two cores)
	$(TEST) -timeout 9m -p 4 -parallel 4 $(call except,./...,$(NOT_TEST))
	$(TEST) -timeout 9m -run Smoke ./testing/system

.PHONY: test-system
test-system: ## test clusters of real server processes
	$(TEST) -timeout 20m -parallel 3 ./testing/system

.PHONY: test-extra
test-extra: ## test the documentation, the web UI and the benchmark and chaos tools; tests are skipped if a program that .ci/servers installs is missing
	$(TEST) -timeout 20m -p 4 -parallel 4 $(EXTRA)

.PHONY: test-modules
test-modules: ## vet and test the other Go modules; database tests are skipped unless .ci/servers has installed Redis, PostgreSQL and MariaDB
	$(TEST) -count=1 -timeout 9m ./testing/modules
	@for m in $(MODULES); do echo "== $$m"; (cd "$$m"; $(GO) vet ./...; $(TEST) -timeout 9m ./...); done

.PHONY: test-long
test-long: build ## run the full repetitions that CI shortens; make release runs this (about half an hour)
	$(MAKE) race nextlevel FULL=1
	.ci/fuzz 20
	TRIAGEMQ_SIM_SWITCHES=all $(GO) test -count=1 -run TestFaultsDuringSwitch ./testing/sim
	bin/triagemq-chaos mutants --short
	bin/triagemq-chaos mutants standby-votes fence-missing

.PHONY: test-ha
test-ha: ## run the long high-availability tests: failover, membership, upgrades, corruption and random faults (about an hour)
	$(GO) test -count=1 -timeout 150m -tags ha -run HA -v ./testing/system

.PHONY: test-root
test-root: ## run the network partition and power loss tests (needs root and iproute2)
	$(GO) test -count=1 -timeout 45m -tags root -run 'Partition|Root|Network' -v ./testing/system
	$(GO) test -count=1 -timeout 30m -tags root -run Root -p 1 ./testing/harness ./testing/backups ./testing/chaos/...

.PHONY: test-install
test-install: build ## test the package, container, Kubernetes and Helm guides (needs root, amd64, and network access the first time; see .ci/hosts)
	PLATFORMS=linux/amd64 .ci/dist
	.ci/hosts $(GO) test -count=1 -timeout 45m -tags root -run TestInstall -v ./testing/manual

.PHONY: test-pods
test-pods: build ## test the image and the Helm chart with real pods in an emulated machine (needs root, amd64, and network access the first time; see .ci/guest)
	.ci/guest
	$(GO) test -count=1 -timeout 55m -tags root -exec 'unshare --net' -v ./testing/pods $(PODS)

.PHONY: conformance
conformance: ## run third-party client test suites against TriageMQ and RabbitMQ; SUITE=NAME,... selects suites, CHAOS=1 adds failovers (needs network access and root)
	$(GO) test -count=1 -timeout 180m -tags conformance -run TestConformance -v ./testing/conformance
	$(if $(SUITE),,.ci/servers.d/kubernetes && TRIAGEMQ_TEST_SERVERS=all $(GO) test -count=1 -tags conformance -run TestStandbyWithTLS -v ./testing/helm)

.PHONY: oracle
oracle: ## compare the responses to about 1,200 operations with RabbitMQ's; ONLY=REGEX selects cases (needs network access and root)
	SUITE=oracle $(GO) test -count=1 -timeout 15m -tags conformance -run TestConformance -v ./testing/conformance

.PHONY: nextlevel
nextlevel: ## test the state machine, broker and management API with one extra feature level; FULL=1 runs every seed
	$(TEST) -tags nextlevel $(if $(FULL),,-short) -timeout 9m $(NEXTLEVEL)

# The generators write source files, so nothing else may run beside them. The second list runs in
# the background (see .ci/check). The documentation tests need `build`, which would otherwise compile
# beside the browser tests.
.PHONY: check
check: ## run everything that CI runs after make test (about 40 minutes)
	@.ci/stage generated $(MAKE) generated
	@.ci/check 'test-system build test-extra race test-modules nextlevel fuzz-short chaos-short' \
		'package precompile lint macos manifests'

# Fills the build cache for the later stages of `make check`, while the earlier ones mostly wait.
.PHONY: precompile
precompile:
	$(GO) list -deps -test -export -f '{{""}}' -race $(RACE) >/dev/null
	$(GO) list -deps -test -export -f '{{""}}' -tags nextlevel $(NEXTLEVEL) >/dev/null
	.ci/fuzz 0

.PHONY: format
format:
	@unformatted="$$(gofmt -l .)"; \
	if [[ -n "$$unformatted" ]]; then printf 'not gofmt-ed:\n%s\n' "$$unformatted"; exit 1; fi

.PHONY: lint
lint: format ## run gofmt, go vet, staticcheck and the rules in testing/lint
	$(GO) vet ./...
	$(GO) vet -tags conformance ./testing/conformance ./testing/helm
	$(GO) vet -tags ha,root,chaos ./testing/...
	$(GO) vet -tags nextlevel $(NEXTLEVEL) ./fsm/feature
	$(TOOL) staticcheck ./...
	@for m in $(MODULES); do echo "staticcheck $$m"; (cd "$$m"; $(TOOL) staticcheck ./...); done
	$(TEST) -count=1 ./testing/lint

# The binary is not used, and it compiles much faster without optimization.
.PHONY: macos
macos: ## check that the server compiles for macOS
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 $(GO) build -trimpath -gcflags='all=-N -l' -o /dev/null ./cmd/triagemq

.PHONY: manifests
manifests: ## build the Kubernetes manifests with Kustomize and validate them against the API types
	cd testing/manifests && $(TEST) -count=1 ./... # the test cache does not track files in other modules

.PHONY: generated
generated: ## regenerate the generated Go files and fail if any were out of date
	.ci/generated

# Property tests try a fifth of their usual cases, because `make test` has tried them all. The tests
# of package cluster mostly wait for elections, so several run at once. They have deadlines, so no
# other package runs beside them. By default, the race detector sleeps for a second at every exit.
# The test cache does not notice RAPID_CHECKS, so a full run must not use it.
.PHONY: race
race: export GORACE ?= atexit_sleep_ms=0
race: export RAPID_CHECKS ?= $(if $(FULL),100,20)
race: TEST += $(if $(FULL),-count=1)
race: ## test the in-process packages with the race detector; FULL=1 runs every case of the property tests
	$(TEST) -race -run '^TestConcurrent' $(SEQUENTIAL)
	$(TEST) -race -timeout 20m -parallel 1 $(call except,$(RACE),$(SEQUENTIAL) ./cluster)
	$(TEST) -race -timeout 9m -parallel 4 ./cluster

.PHONY: smoke
smoke: ## run the smoke test against three server processes
	$(GO) test -count=1 -timeout 9m -run Smoke -v ./testing/system

.PHONY: fuzz
fuzz: ## fuzz each decoder for FUZZ_SECONDS seconds (default 60)
	.ci/fuzz $(FUZZ_SECONDS)

.PHONY: fuzz-short
fuzz-short: ## fuzz each decoder for two seconds
	.ci/fuzz 2

.PHONY: chaos
chaos: build ## inject random faults under load for five minutes and check the results; pass flags with CHAOS="--network --disks strict"
	bin/triagemq-chaos run $(CHAOS)

# The first run shows that the checkers accept a correct broker. test-long also repeats the run of
# each mutant without its bug.
.PHONY: chaos-short
chaos-short: build ## run a one-minute chaos test and a promotion, and check that four deliberate bugs are caught
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-chaos run --duration 45s --dir "$$dir"
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-chaos run --standby 3 --disaster kill --duration 1s --dir "$$dir"
	bin/triagemq-chaos mutants --short --control=false --parallel 2

.PHONY: chaos-memory
chaos-memory: build ## test replay, move, delete and undo under faults; as root, with a 704 MiB backlog on nodes limited to 512 MiB
	@limit=512; if ((EUID != 0)); then limit=0; echo 'Not root: running without a memory limit, and with 32 MiB of large messages.'; fi; \
	bin/triagemq-chaos run --workloads triage,bulk --memory-limit $$limit --duration 3m $(CHAOS)

.PHONY: chaos-sites
chaos-sites: build ## test two sites with a delayed link: network, disk and clock faults, planned switches and two promotions (about ten minutes; needs root and iptables)
	bin/triagemq-chaos run --standby 3 --site-delay 40ms --disks strict --clocks $(CHAOS)
	bin/triagemq-chaos run --standby 3 --site-delay 40ms --disks strict --disaster cut --duration 10s
	bin/triagemq-chaos run --standby 3 --site-delay 40ms --disks strict --disaster kill --duration 10s

.PHONY: chaos-mutants
chaos-mutants: build ## check that every deliberate bug is caught (about an hour; some need root)
	bin/triagemq-chaos mutants

.PHONY: soak
soak: build ## run chaos tests with network, disk, clock and memory faults for HOURS hours (default 1), continuing after failures (needs root)
	@trap exit INT; found=0; for ((left = $(HOURS) * 60; left > 0; left -= 40)); do \
		bin/triagemq-chaos run --duration "$$((left < 40 ? left : 40))m" --network --disks strict --clocks --memory $(CHAOS) || found=$$?; done; exit $$found

.PHONY: golden
golden: ## regenerate the golden files of the tests; review the diff before you commit it
	@packages="$$(git grep --untracked -l 'flag.Bool("update"' -- '*_test.go' | xargs -r -n1 dirname | sort -u | sed 's|^|./|')"; \
	for p in $$packages; do $(GO) test -count=1 "$$p" -update; done

.PHONY: generate
generate: ## regenerate the generated Go files
	$(GO) generate ./...

.PHONY: profile
profile: build ## record a new CPU profile for profile-guided optimization
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-bench mixed --duration 8s --profiles "$$dir"; \
	$(GO) tool pprof -proto -output $(PROFILE) bin/triagemq "$$dir"/*/*

.PHONY: bench-peers
bench-peers: build ## compare TriageMQ with RabbitMQ, NATS and Redis (22 minutes; needs strace, cc, redis-server and network access); UPDATE=1 updates docs/benchmarks.md
	cd testing/peers && $(GO) run . $(if $(UPDATE),-update ../../docs/benchmarks.md) $(PEERS)

.PHONY: bench-streams
bench-streams: build ## compare streams with those of RabbitMQ and NATS, and measure one with 20 million messages (9 minutes; needs 15 GB of disk space and network access); UPDATE=1 updates docs/benchmarks.md
	cd testing/peers && $(GO) run . streams $(if $(UPDATE),-update ../../docs/benchmarks.md) $(PEERS)

.PHONY: bench-kafka
bench-kafka: build ## measure producing to a topic, its replay and its memory (2 minutes; needs network access)
	cd testing/peers && $(GO) run . kafka $(PEERS)

.PHONY: bench-transactions
bench-transactions: build ## compare Kafka transactions of 100 ms with idempotent producers (3 minutes)
	bin/triagemq-bench transactions

.PHONY: bench-compaction
bench-compaction: build ## compact ten million updates of 100,000 keys on nodes limited to 512 MiB, beside a job queue (a few minutes; needs root and 8 GB of disk space)
	bin/triagemq-bench compaction --memory 512

.PHONY: bench-sharing
bench-sharing: build ## measure a quiet job queue beside a full load, and the rates of busy publishers on different nodes (a minute)
	cd testing/peers && $(GO) run . sharing $(PEERS)

.PHONY: bench-standby
bench-standby: build ## measure what a standby site costs the active one, its lag and a planned switch (4 minutes; needs root, iproute2 and iptables)
	bin/triagemq-bench standby

.PHONY: bench
bench: build ## run the microbenchmarks and the three-node benchmarks of docs/benchmarks.md
	$(GO) test -run '^$$' -bench . -benchmem $(RACE)
	bin/triagemq-bench cost --duration 5s
	bin/triagemq-bench lone
	bin/triagemq-bench beside
	bin/triagemq-bench crowd --publishers 256
	bin/triagemq-bench throughput
	bin/triagemq-bench throughput --client sdk
	bin/triagemq-bench throughput --client lean
	bin/triagemq-bench rate
	bin/triagemq-bench rate --client lean
	bin/triagemq-bench browse --duration 5s
	bin/triagemq-bench jobs --client lean --duration 10s
	bin/triagemq-bench backlog --client lean
	bin/triagemq-bench install --client lean --rate 2000
