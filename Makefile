# Run `make` to list the targets. You need Go, git and, for the race detector, a C compiler.

.DEFAULT_GOAL := help
SHELL := /usr/bin/env bash
.SHELLFLAGS := -euo pipefail -c

GO ?= go
# The profile is not named default.pgo, because testing a command would then recompile every package.
PROFILE := cmd/triagemq/busy.pgo
BUILD := CGO_ENABLED=0 $(GO) build -trimpath -pgo=$(PROFILE)
define BUILD_DEV
@echo 'Building bin/triagemq. The first build downloads the dependencies, and takes a few minutes on two cores.'
@source .ci/env; $(GO) build -ldflags=-w -o bin/ ./cmd/triagemq
endef
# RUN runs suites or groups of suites, which testing/suites defines. SKIP=NAME,... leaves some out.
RUN := .ci/suites run$(if $(SKIP), -skip '$(SKIP)')$(if $(JOURNAL), -journal '$(JOURNAL)')
# Chaos runs with the same SEED would otherwise get the same directory.
seeded = --seed $(1) --dir "$$(mktemp -d chaos-$(1)-XXXX)"
CHAOS_RUN = bin/triagemq-chaos run$(if $(SEED), $(call seeded,$(SEED)))
FUZZ_SECONDS ?= 60
HOURS ?= 1
ZONE_DIR ?= /usr/share/zoneinfo
CA_BUNDLE ?= $(firstword $(wildcard /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/cert.pem))
ENGINE ?= $(shell command -v docker || command -v podman)

# make accepts any variable, so a misspelled ONLY would start many hours of tests.
ifneq ($(filter nightly stress bench-compare,$(MAKECMDGOALS)),)
given := $(foreach name,$(.VARIABLES),$(if $(filter command,$(origin $(name))),$(name)))
known := $(if $(filter nightly,$(MAKECMDGOALS)),ONLY SKIP AGAIN) $(if $(filter stress,$(MAKECMDGOALS)),BASE TESTS COUNT)
known += $(if $(filter bench-compare,$(MAKECMDGOALS)),BASE PEERS TMPDIR)
unknown := $(filter-out $(known) GO% TRIAGEMQ_%,$(given))
$(if $(unknown),$(error unknown variable $(unknown); the variables of make $(MAKECMDGOALS) are $(strip $(known))))
endif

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
	$(BUILD_DEV)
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
	@cd testing/servers && $(GO) test -count=1 -timeout 0 -run '^TestServeS3$$' -serve-s3

.PHONY: kube-server
kube-server: ## run a Kubernetes API server without machines on loopback until Ctrl-C, to try the Helm chart (needs micromamba)
	@.ci/servers.d/kubernetes
	@cd testing/servers && $(GO) test -count=1 -timeout 0 -run '^TestServeKubernetes$$' -serve-kubernetes

.PHONY: dist
dist: ## build archives, packages for Debian, Python and npm, SBOMs and checksums from the last commit into dist/; PLATFORMS=linux/amd64 selects platforms (needs Python and npm)
	.ci/dist

.PHONY: dist-dev
dist-dev: ## quickly build only the Python and npm packages, for this machine, from the working tree into dist/ (needs Python and npm)
	@.ci/pack-tools >/dev/null
	$(BUILD_DEV)
	rm -rf dist
	.ci/pack dist "$$(bin/triagemq version | cut -d ' ' -f 2)" "$$($(GO) env GOOS)/$$($(GO) env GOARCH)=bin/triagemq"
	@ls dist

.PHONY: package
package: ## build and check the packages for Debian, Python and npm for this architecture
	.ci/package

.PHONY: release
release: ## tag all modules with VERSION=v1.2.3 and build the release files into dist/ (needs the results of make nightly, and runs CI; does not push)
	$(GO) run ./broker/zonedata/pack -check $(ZONE_DIR)
	.ci/release "$(VERSION)" bash -c '.ci/suites status && .ci/run'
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
	$(RUN) quick

.PHONY: test
test: ## run the tests of the broker, the client and the CLI, and the smoke test
	$(RUN) test

.PHONY: check
check: ## run everything that CI runs apart from make test, and report all failures
	$(RUN) lint check

.PHONY: nightly
nightly: ## run or resume every suite that CI does not run (many hours; needs root); ONLY=NAME,... and SKIP=NAME,... select suites, AGAIN=1 repeats those that passed
	.ci/suites nightly $(if $(AGAIN),-again='$(AGAIN)') -skip '$(SKIP)' '$(ONLY)'

.PHONY: nightly-status
nightly-status: ## show the commit at which each nightly suite passed
	@.ci/suites status

.PHONY: stress
stress: ## repeat the changed tests under CPU load; BASE=COMMIT or TESTS=REGEX selects the tests, COUNT=20 sets the number of runs
	.ci/suites stress $(if $(BASE),-base '$(BASE)') $(if $(COUNT),-count '$(COUNT)') -tests '$(value TESTS)'

.PHONY: test-system
test-system: ## test clusters of real server processes
	$(RUN) system

.PHONY: test-extra
test-extra: ## test the documentation, the web UI and the benchmark and chaos tools; tests are skipped if a program that .ci/servers installs is missing
	$(RUN) tools libraries docs browser

.PHONY: test-clients
test-clients: ## lint and test the Python and TypeScript libraries, their packages and their examples; installs their tools (needs micromamba and npm)
	.ci/servers.d/python
	.ci/servers.d/typescript
	TRIAGEMQ_TEST_SERVERS=all $(RUN) languages libraries

.PHONY: test-modules
test-modules: ## test the other Go modules; database tests are skipped unless .ci/servers has installed Redis, PostgreSQL and MariaDB
	$(RUN) modules

.PHONY: test-long
test-long: ## run the randomized tests in full with a new seed, the fuzzers and four deliberate bugs
	$(RUN) seeds fuzz mutants-short

.PHONY: test-ha
test-ha: ## run the long high-availability tests: failover, membership, upgrades, corruption and random faults (about an hour)
	$(RUN) upgrade ha library-failover

.PHONY: test-root
test-root: ## run the network partition, power loss and memory limit tests (needs root and iproute2)
	$(RUN) root

.PHONY: test-install
test-install: ## test the package, container, Kubernetes and Helm guides (needs root, amd64, and network access the first time; see .ci/hosts)
	$(RUN) install

.PHONY: test-pods
test-pods: ## test the image and the Helm chart with real pods in an emulated machine (needs root, amd64, and network access the first time; see .ci/guest)
	$(RUN) -flags '$(PODS)' pods

.PHONY: conformance
conformance: ## run third-party client test suites against TriageMQ and RabbitMQ; SUITE=NAME,... selects suites, CHAOS=1 adds failovers (needs network access and root)
	$(RUN) clients $(if $(SUITE),,helm-sites)

.PHONY: oracle
oracle: ## compare the responses to about 1,200 operations with RabbitMQ's; ONLY=REGEX selects cases (needs network access and root)
	SUITE=oracle $(RUN) clients

.PHONY: nextlevel
nextlevel: ## test the state machine, broker and management API with one extra feature level; FULL=1 runs every seed
	$(RUN) $(if $(FULL),nextlevel-full,nextlevel nextlevel-fsm)

.PHONY: format
format:
	@unformatted="$$(gofmt -l .)"; \
	if [[ -n "$$unformatted" ]]; then printf 'not gofmt-ed:\n%s\n' "$$unformatted"; exit 1; fi

.PHONY: lint
lint: ## run the linters for Go, shell scripts, workflows, Python and JavaScript, and check the generated files
	$(RUN) lint

.PHONY: vulncheck
vulncheck: ## check the dependencies for known vulnerabilities (needs network access)
	.ci/vulncheck

# The binary is not used, and it compiles much faster without optimization.
.PHONY: macos
macos: ## check that the server compiles for macOS
	GOOS=darwin GOARCH=arm64 CGO_ENABLED=0 $(GO) build -trimpath -gcflags='all=-N -l' -o /dev/null ./cmd/triagemq

.PHONY: manifests
manifests: ## build the Kubernetes manifests with Kustomize and validate them against the API types
	$(RUN) -package testing/manifests modules

.PHONY: generated
generated: ## regenerate the generated Go files and fail if any were out of date
	.ci/generated

.PHONY: race
race: ## test the in-process packages with the race detector; FULL=1 runs every case of the property tests
	$(RUN) race$(if $(FULL),-full)

.PHONY: smoke
smoke: ## run the smoke test against three server processes
	$(RUN) -v -flags -count=1 smoke

.PHONY: fuzz
fuzz: ## fuzz each decoder for FUZZ_SECONDS seconds (default 60)
	.ci/fuzz $(FUZZ_SECONDS)

.PHONY: fuzz-short
fuzz-short: ## fuzz each decoder for two seconds
	.ci/fuzz 2

.PHONY: chaos
chaos: build ## inject random faults under load for five minutes and check the results; pass flags with CHAOS="--network --disks strict"
	$(CHAOS_RUN) $(CHAOS)

.PHONY: chaos-short
chaos-short: ## run a one-minute chaos test and a promotion
	$(RUN) chaos-short

.PHONY: chaos-memory
chaos-memory: build ## test replay, move, delete and undo under faults; as root, with a 704 MiB backlog on nodes limited to 512 MiB
	@limit=512; if ((EUID != 0)); then limit=0; echo 'Not root: running without a memory limit, and with 32 MiB of large messages.'; fi; \
	$(CHAOS_RUN) --workloads triage,bulk --memory-limit $$limit --duration 3m $(CHAOS)

.PHONY: chaos-clocks
chaos-clocks: build ## test TTLs, retention, delays and schedules while most or all wall clocks are wrong (three minutes)
	$(CHAOS_RUN) --clocks --faults most-clocks-ahead,most-clocks-back,all-clocks-ahead,all-clocks-back,clock-2099,kill --workloads delay,expire,stream,schedule,sqs --duration 3m $(CHAOS)

.PHONY: chaos-sites
chaos-sites: build ## test two sites with a delayed link: network, disk and clock faults, planned switches and two promotions (about 15 minutes; needs root and iptables)
ifeq ($(filter --workloads% --part%,$(CHAOS)),)
	$(CHAOS_RUN) --standby 3 --site-delay 40ms --disks strict --clocks --part 1/2 $(CHAOS)
	$(CHAOS_RUN) --standby 3 --site-delay 40ms --disks strict --clocks --part 2/2 $(CHAOS)
else
	$(CHAOS_RUN) --standby 3 --site-delay 40ms --disks strict --clocks $(CHAOS)
endif
	$(CHAOS_RUN) --standby 3 --site-delay 40ms --disks strict --disaster cut --duration 10s
	$(CHAOS_RUN) --standby 3 --site-delay 40ms --disks strict --disaster kill --duration 10s

.PHONY: chaos-mutants
chaos-mutants: build ## check that every deliberate bug is caught (about an hour; some need root)
	bin/triagemq-chaos mutants

.PHONY: soak
soak: build ## run chaos tests with network, disk, clock and memory faults for HOURS hours (default 1), continuing after failures (needs root)
	@trap exit INT; found=0; for ((left = $(HOURS) * 60; left > 0; left -= 40)); do \
		bin/triagemq-chaos run $(if $(SEED),$(call seeded,$$(($(SEED) + left)))) --duration "$$((left < 40 ? left : 40))m" --network --disks strict --clocks --memory $(CHAOS) || found=$$?; done; exit $$found

.PHONY: golden
golden: ## regenerate the golden files of the tests; review the diff before you commit it
	@source .ci/env; packages="$$(git grep --untracked -l 'flag.Bool("update"' -- '*_test.go' | xargs -r -n1 dirname | sort -u | sed 's|^|./|')"; \
	for p in $$packages; do RAPID_SEED=1 $(GO) test -count=1 "$$p" -update; done

.PHONY: generate
generate: ## regenerate the generated Go files
	$(GO) generate ./...

.PHONY: profile
profile: build ## record a new CPU profile for profile-guided optimization
	@dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; bin/triagemq-bench mixed --duration 8s --profiles "$$dir"; \
	$(GO) tool pprof -proto -output $(PROFILE) bin/triagemq "$$dir"/*/*

.PHONY: bench-compare
bench-compare: ## compare this checkout with BASE=COMMIT to a precision of 5%, and fail if the checkout is slower (about an hour; needs strace); PEERS="-scenarios full" selects scenarios
	@commit="$$(git rev-parse --verify --quiet --short=8 '$(or $(BASE),$(error set BASE to the commit to compare with))^{commit}')" || { echo 'BASE=$(BASE) is not a commit.' >&2; exit 2; }; \
	base="$(CURDIR)/bin/triagemq-$$commit"; \
	$(MAKE) --no-print-directory build; \
	if [[ ! -x $$base ]]; then \
		dir="$$(mktemp -d)"; trap 'rm -rf "$$dir"' EXIT; \
		git archive "$$commit" | tar -x -C "$$dir"; $(MAKE) -C "$$dir" build; mv "$$dir/bin/triagemq" "$$base"; \
	fi; \
	cd testing/peers; $(GO) run . compare -variant "$$commit=$$base" -variant checkout=../../bin/triagemq $(PEERS)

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

.PHONY: bench-jobs
bench-jobs: build ## compare the Python and TypeScript libraries with Celery and BullMQ (5 minutes; needs redis-server, npm and micromamba); PEERS="-memory 1000000" measures their workers' memory
	.ci/servers.d/python
	.ci/servers.d/typescript
	cd testing/peers/jobs && npm install --no-package-lock --ignore-scripts --no-audit --no-fund
	cd testing/peers && $(GO) run . jobs -python "$${TRIAGEMQ_TOOLS:-$$HOME/.cache/triagemq-tools}/python/bin/python" $(PEERS)

.PHONY: bench-outbox
bench-outbox: build ## measure the outbox relay on PostgreSQL and MariaDB (4 minutes; needs both servers); ROWS=1000000 sets the backlog
	TRIAGEMQ_TEST_SERVERS=all TRIAGEMQ_TEST_BINARY=$(CURDIR)/bin/triagemq $(GO) test -tags ha -v -timeout 30m -run '^$$' -bench . -benchtime 1x ./testing/outbox $(if $(ROWS),-rows $(ROWS))

.PHONY: bench-standby
bench-standby: build ## measure what a standby site costs the active one, its lag and a planned switch (4 minutes; needs root, iproute2 and iptables)
	bin/triagemq-bench standby

.PHONY: bench
bench: build ## run the microbenchmarks and the three-node benchmarks of docs/benchmarks.md
	$(GO) test -run '^$$' -bench . -benchmem ./fsm/... ./broker/... ./cluster/... ./transport/... ./client/...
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
