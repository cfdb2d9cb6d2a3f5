# `make help-all` lists the targets that have a comment after two hashes. The comment has the form
# "GROUP: what it does: VARIABLES". Bare `make` lists only the groups start and develop.
# Everything that is built goes to bin/, the server's data to data/; git ignores both.

SHELL      := /bin/bash
GO         ?= go
DATA       ?= ./data
LISTEN     ?= 127.0.0.1:50051
ADMIN      ?= 127.0.0.1:50052
SEEDS      ?= 1-200
RUN        ?=
PKG        :=
SECONDS    ?= 5
RUNS       ?= 3
N          ?= 200
TIME       ?= 10s
SEED       ?= 1
PREFIX     ?= /usr/local
DESTDIR    ?=
VERSION    := $(shell git describe --exclude '*' --always --abbrev=8 --dirty 2>/dev/null || echo unknown)
TOOLS      := bin/tools

# All targets compile with the settings of scripts/goenv, so they share their compiled packages.
SHAREDFLAGS := $(shell . scripts/goenv && echo "$$GOFLAGS")
export GOFLAGS := $(SHAREDFLAGS) $(filter-out $(SHAREDFLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null))
export CGO_ENABLED ?= $(if $(filter -race,$(GOFLAGS)),1,0)

# The binaries must run on any Linux of the architecture: static, without paths of the machine that built them.
# VERSION names the commit, and the programs append it to the number in cmd/internal/origin/VERSION.
# It comes from `git describe` alone, so that a checkout of another user builds too.
# Its length is set, because git would choose one by the size of the clone.
BUILDFLAGS := -trimpath -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION)'

# A soak is resumed by the same code only, which is known by the hash of the program: nothing but the code may be in it. The
# commit is looked up when the program is built. A soak's own line in the ledger does not make the tree a changed one.
SIMFLAGS   := -trimpath -buildvcs=false
LEDGER     := sim/LEDGER.tsv
COMMIT      = $(shell git rev-parse HEAD)$(shell git status --porcelain -- . ':!$(LEDGER)' | grep -q . && echo -dirty)

.DEFAULT_GOAL := help
.PHONY: help build run test longtest lint docs proto protocheck sim soak simbench mutants mutantslice goals crashtest fuzz flips disktest bench benchcheck figures clean

help: ## use: list the most important targets
	@scripts/help Start Develop <Makefile

.PHONY: help-all
help-all: ## develop: list all targets, with their variables
	@scripts/help --variables Start Develop Use Test Simulate Measure Generate <Makefile

build: ## start: build bin/server, bin/dlm, and bin/test_goal1 to 5
	CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/...

run: ## start: build and start the server: DATA=./data LISTEN=127.0.0.1:50051 ADMIN=127.0.0.1:50052
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server
	exec ./bin/server --data '$(DATA)' --listen '$(LISTEN)' --admin '$(ADMIN)'

.PHONY: cluster
cluster: ## start: build and start a local three-server cluster: DATA=./data
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server
	@scripts/cluster bin '$(DATA)/cluster'

.PHONY: demo
demo: ## start: run a temporary cluster with sample jobs, to try the web page
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server ./test/demo
	@exec bin/demo -bin bin

test: $(TOOLS)/testsum ## develop: run the quick tests of all packages, or the quick and slow ones that you select: PKG=core/... RUN=TestStory
	@GO='$(GO)' RUN='$(RUN)' scripts/test '$(TOOLS)/testsum' $(if $(PKG),packages $(PKG),$(if $(RUN),packages ./...,quick))

.PHONY: slowtest
slowtest: $(TOOLS)/testsum ## test: run the slow tests, which `make test` leaves out
	@GO='$(GO)' scripts/test '$(TOOLS)/testsum' slow

# As root there may be no Go: then what was built before is installed.
.PHONY: install package bin/share
install: $(if $(shell command -v $(GO)),build bin/share) ## start: install the programs, their manuals and completions, and a systemd unit: PREFIX=/usr/local DESTDIR=
	@scripts/install '$(DESTDIR)' '$(PREFIX)'

ARCHS     ?= amd64 arm64
MAC_ARCHS ?= amd64 arm64
LINUX     := $(ARCHS:%=bin/linux-%)
MACOS     := $(MAC_ARCHS:%=bin/darwin-%)
.PHONY: static $(LINUX) $(MACOS)
static: $(LINUX) ## use: build server and dlm in bin/linux-ARCH, for images and packages: ARCHS='amd64 arm64'

$(LINUX): bin/linux-%:
	CGO_ENABLED=0 GOOS=linux GOARCH=$* $(GO) build $(BUILDFLAGS) -o $@/ ./cmd/server ./cmd/dlm

$(MACOS): bin/darwin-%:
	CGO_ENABLED=0 GOOS=darwin GOARCH=$* $(GO) build $(BUILDFLAGS) -o $@/ ./cmd/dlm

ARCH   ?= $(shell $(GO) env GOARCH)
IMAGE  ?= dlm
ENGINE ?= docker
# The chart runs the tag of its own version. A tag in IMAGE replaces both.
IMAGES  = $(if $(findstring :,$(notdir $(IMAGE))),$(IMAGE),$(IMAGE):$(file <cmd/internal/origin/VERSION) $(IMAGE):latest)
.PHONY: image imageroot
image: imageroot ## use: build a container image, tagged with the version and as latest: IMAGE=dlm ARCH=arm64 ENGINE=docker (or podman, buildah)
	BUILDAH_FORMAT=docker $(ENGINE) build --platform linux/$(ARCH) --build-context root=bin/imageroot -f deploy/Dockerfile $(IMAGES:%=-t '%') .

imageroot:
	@$(MAKE) -s static ARCHS='$(ARCH)'
	@scripts/imageroot 'bin/linux-$(ARCH)' bin/imageroot
	@umask 022 && GO='$(GO)' GOOS=linux GOARCH='$(ARCH)' scripts/notices go ./cmd/server ./cmd/dlm >bin/imageroot/usr/share/doc/dlm/THIRD-PARTY-NOTICES

package: export GO := $(GO)
package: $(LINUX) $(MACOS) bin/share $(TOOLS)/nfpm ## use: build Linux packages and dlm for macOS in bin/package: ARCHS='amd64 arm64' MAC_ARCHS='amd64 arm64'
	@scripts/package $(TOOLS)/nfpm $(LINUX) $(MACOS)

.PHONY: artifacts artifacttest
artifacts: $(TOOLS)/cyclonedx-gomod ## use: build the packages, the chart, the libraries and SBOMs for publication, in bin/artifacts (needs helm, Python, Node and Maven): ARCHS='amd64 arm64' MAC_ARCHS='amd64 arm64'
	@rm -rf bin/artifacts
	@$(MAKE) --no-print-directory package
	@scripts/artifacts $(LINUX) $(MACOS)

artifacttest: artifacts ## test: build bin/artifacts, inspect and install them, and lint the GitHub workflow (also needs actionlint, bsdtar, dpkg and rpm)
	@$(MAKE) -s imageroot
	$(GO) test ./test/install -count 1 -vet=off -v -timeout 20m -run '^TestArtifacts$$' -args -artifacts='$(notdir $(LINUX) $(MACOS))'
	actionlint .github/workflows/*.yml

bin/share: build
	@GO='$(GO)' scripts/share $@ '$(VERSION)'

.PHONY: racetest
racetest: $(TOOLS)/testsum ## test: test wire, client, dlmtest, grpcserver and a few whole-cluster plans under the race detector
	@GO='$(GO)' scripts/test '$(TOOLS)/testsum' race

longtest: slowtest racetest $(TOOLS)/testsum ## test: run what `make test` skips: the slow tests, more seeds and crash points, the examples, the race detector
	@GO='$(GO)' scripts/test '$(TOOLS)/testsum' thorough
	@$(MAKE) -s sim fuzz mutantslice chaos SEEDS=201-300 TIME=2s DURATION=20s

# The rest of bench needs the peers' clients, and is linted when it is built.
LINTED   := -tags lint ./... ./examples/... ./test/openapi ./test/sqlfencing ./bench/side
LINTWORK := GOWORK="$$(scripts/workspace lint examples test/openapi test/sqlfencing bench)"
lint: formatcheck $(TOOLS)/staticcheck ## develop: run gofumpt, go vet and staticcheck
	$(GO) -C tools vet ./...
	$(LINTWORK) $(GO) vet $(LINTED)
	$(LINTWORK) $(TOOLS)/staticcheck $(LINTED)

.PHONY: formatcheck
formatcheck: $(TOOLS)/gofumpt
	@bad="$$($(TOOLS)/gofumpt -l $$(git ls-files -co --exclude-standard "*.go" ":!*.pb.go" ":!*/testdata/*"))"; if [ -n "$$bad" ]; then \
		echo "gofumpt: these files are not formatted; run '$(TOOLS)/gofumpt -w' on them:"; echo "$$bad"; exit 1; fi

.PHONY: lintothers
lintothers: ## test: lint and type-check the shell, Python, TypeScript, JavaScript and Java code (needs what .ci/install installs)
	scripts/lintshell
	LINT_ONLY=1 scripts/sdktest
	LINT_ONLY=1 scripts/servicetest
	LINT_ONLY=1 scripts/pagetest
	LINT_ONLY=1 scripts/javatest

.PHONY: crosscheck
crosscheck: $(TOOLS)/crosscheck ## test: type-check client, dlmtest and dlm for macOS, Windows and 32-bit ARM, without compiling them
	@$(GO) -C tools test -vet=off ./crosscheck
	@GO='$(GO)' $< -platforms darwin/arm64,windows/amd64,linux/arm ./client ./dlmtest ./cmd/dlm

proto: ## generate: lint api/**/*.proto and regenerate the Go code, unless it is current: FORCE=1
	@if [ -z '$(FORCE)' ] && scripts/protosums | cmp -s api/proto.sums -; then \
		echo "the generated code is current; FORCE=1 regenerates it"; else $(MAKE) --no-print-directory protogen; fi

.PHONY: protogen
protogen:
	GO='$(GO)' scripts/buf lint
	GO='$(GO)' scripts/buf generate
	@scripts/protosums > api/proto.sums

protocheck: ## test: fail if the generated code is out of date with the .proto files
	@scripts/protosums | diff api/proto.sums - || \
		{ echo "protocheck: .proto files, generator settings or generated code were changed alone; run 'make proto' and commit what it changes" >&2; exit 1; }

sim: bin/sim ## develop: simulate seeds on all cores: SEEDS=A-B, or SEEDS=N for 1-N
	@bin/sim soak -seeds='$(SEEDS)'

soak: bin/sim ## simulate: simulate a long range of seeds, recorded in sim/LEDGER.tsv; rerun to resume after Ctrl-C
	@bin/sim soak -seeds='$(SEEDS)' -ledger=$(LEDGER) -commit='$(COMMIT)'

# A family can also be selected by a switch, such as LEAD=1.
FAMILIES := FLEETS:Fleets HTTP:HTTP ROTATIONS:Rotations SNAPSHOTS:Snapshots OVERLOADS:Overloads LEAD:Jobs \
	STARVATION:Starvation FULL:Full HISTORY:History TIGHT:Tight STORAGE:Storage SLIPS:Slips OUTAGES:Outages EXPIRY:Expiry \
	DOWNLOADS:Downloads PARTITIONS:Partitions MISTAKES:Mistakes
switch_of = $(firstword $(subst :, ,$1))
family_of = $(lastword $(subst :, ,$1))
SWITCHED  = $(strip $(foreach f,$(FAMILIES),$(if $($(call switch_of,$f)),$(call family_of,$f))))
FAMILY    = $(or $(SWITCHED),Plans)
KNOWN     = Plans $(foreach f,$(FAMILIES),$(call family_of,$f))
.PHONY: wholecluster
wholecluster: ## simulate: run real servers and clients under drawn operator actions and faults: SEEDS=A-B FAMILY='HTTP Storage' FLAGS=-keep-going
	$(if $(filter-out $(KNOWN),$(or $(FAMILY),none)),$(error FAMILY must name some of: $(KNOWN)))
	@$(GO) test ./test/wholecluster -count 1 -run '^TestDrawn($(subst $() ,|,$(sort $(FAMILY) $(SWITCHED))))$$' -v -timeout 0 -args -seeds='$(SEEDS)' $(FLAGS)

.PHONY: timeline
timeline: bin/sim ## simulate: draw a simulated run as an HTML file: SEED=N, or PLAN=FILE
	@bin/sim draw $(if $(PLAN),-plan='$(PLAN)',-seed='$(SEED)')

.PHONY: playground
playground: ## simulate: build bin/playground.html, which runs the simulator in a browser
	@GOOS=js GOARCH=wasm CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags='-s -w' -o bin/playground.wasm ./sim/playground/wasm
	@$(GO) run ./sim/playground/pack -wasm=bin/playground.wasm -exec="$$($(GO) env GOROOT)/lib/wasm/wasm_exec.js" -html=bin/playground.html

.PHONY: bin/sim
bin/sim:
	@$(GO) build $(SIMFLAGS) -o $@ ./sim/cmd

mutants: $(TOOLS)/mutants ## test: plant bugs one at a time, and require that each is caught: RUN=regexp
	@$< -go='$(GO)' -run='$(RUN)' $(FLAGS)

.PHONY: mutantcheck
mutantcheck: $(TOOLS)/mutants ## test: type-check all mutants, without running them: RUN=regexp
	@$< -go='$(GO)' -run='$(RUN)' -typecheck

# For CI: mutants whose outcome depends on no timing, for G1 to G5, G7 and two security checks.
QUICK_MUTANTS := core-pool-grants-disabled-slot|core-keep-alive-hides-revoke|core-append-unfenced|core-result-not-looked-up
QUICK_MUTANTS := $(QUICK_MUTANTS)|wal-append-not-synced|core-shared-overtakes-on-arrival|core-rights-not-asked|signin-any-signature
.PHONY: quickmutants
quickmutants: $(TOOLS)/mutants ## test: run eight deterministic mutants, as CI does
	@$< -go='$(GO)' -run='^($(QUICK_MUTANTS))$$'

# A few of them at each commit, other ones each time: for longtest.
mutantslice: $(TOOLS)/mutants
	@$< -go='$(GO)' -slice=2

.PHONY: $(TOOLS)/mutants
$(TOOLS)/mutants:
	@$(GO) build $(SIMFLAGS) -o $@ ./test/mutants

.PHONY: releasetest compattest
releasetest: compattest ## test: test the packages, the Go module, and compatibility with the last release (needs Python, Node and Maven)
	$(GO) test ./test/compat -vet=off -count 1 -v -timeout 30m -run '^TestSecuredUpgrade$$' -args -libraries
	$(GO) test ./test/install -count 1 -v -timeout 1h -args -release

compattest: ## test: test the last release's programs and Go API with today's, and open every release's data: RUN=Programs/flags
	$(GO) -C tools test -vet=off ./apicheck
	$(GO) test ./test/compat -vet=off -count 1 -v -timeout 1h -run '$(RUN)' -args -release

.PHONY: regressions
regressions: ## test: compare seeds and speed with the last release: PLANS=1-500 CONFORMANCE=1-100 JOBS=1-100 PROGRAMS=1-20 SPEED=15
	@GO='$(GO)' PLANS='$(PLANS)' CONFORMANCE='$(CONFORMANCE)' JOBS='$(JOBS)' PROGRAMS='$(PROGRAMS)' SPEED='$(SPEED)' \
		scripts/regressions

.PHONY: search release measure
search: ## test: search this version's new seeds and plans, and run all mutants and fuzzers; rerun after a fix: STEPS='sim mutants' DEADLINE=5h (hours, as root)
release: ## test: check this commit, and build its artifacts; rerun to resume: STEPS='ci kubetest' DEADLINE=5h (hours, as root)
measure: ## measure: compare speed with the last release, and measure every published figure: STEPS=speed DEADLINE=5h (on an idle machine, as root)
search release measure:
	@GO='$(GO)' scripts/release $(or $(STEPS),$@)

.PHONY: charttest kubetest
charttest: build ## test: lint and render the Helm chart, and run its commands on loopback (needs helm)
	$(GO) test ./test/kube -count 1 -vet=off -args -chart

kubetest: build imageroot ## test: install, upgrade, break and scale the Helm chart on a private Kubernetes (needs root): RUN=daytwo JOBS=5
	@GO='$(GO)' scripts/kubetest '$(RUN)' '$(JOBS)'

.PHONY: oidctest
oidctest: build ## test: take locks with a real Kubernetes API server's tokens from every client, and run the manual's CI jobs (needs kube-apiserver, etcd and actionlint)
	$(GO) test ./test/workloads -count 1 -vet=off -v -run '$(RUN)' -args -workloads

goals: build ## develop: run bin/test_goal1 to 5: packet loss, duplicates, timeout, fencing, crash
	@scripts/goals

crashtest: ## test: simulate N power cuts on a real server under 64 clients: N=200
	$(GO) build -o bin/crashtest/ ./test/crashtest ./test/crashtest/server
	bin/crashtest/crashtest --rounds '$(N)' --server bin/crashtest/server

.PHONY: chaos
chaos: ## test: inject faults into three real servers, and check current and released clients' histories: DURATION=10m SEED=N
	@GO='$(GO)' scripts/chaos '$(or $(DURATION),10m)' $(if $(filter command line,$(origin SEED)),'$(SEED)')

.PHONY: deploytest
deploytest: build ## test: test the image, the Compose file, the alerts and the dashboard (needs root, buildah, Compose, helm and Prometheus)
	$(GO) test ./test/container ./test/monitoring -count 1 -vet=off -args -deploy

.PHONY: vmtest
vmtest: ## test: test the packages, the unit and the Compose file under systemd and Docker in QEMU (needs root): RUN=compose SUITE=trixie KVM=no
	@$(MAKE) -s package imageroot ARCH=amd64 ARCHS=amd64 MAC_ARCHS=
	@test/install/vm/run '$(or $(SUITE),trixie)' '$(or $(RUN),.)'

.PHONY: sqltest
sqltest: ## test: test the SQL fencing recipe and the fleet's guide on private PostgreSQL and MariaDB servers (needs both installed): RUN=/MariaDB
	@$(GO) -C test/sqlfencing test -count 1 -vet=off -run '$(RUN)' $(FLAGS)

.PHONY: sdktest
sdktest: build ## test: lint, type-check and unit-test the Python and TypeScript libraries, and compare them with the last release (needs Python and Node)
	@scripts/sdktest

.PHONY: servicetest
servicetest: build ## test: lint, type-check and test examples/python with Celery, Django and FastAPI (needs Python)
	@scripts/servicetest

.PHONY: javatest
javatest: build ## test: lint and test the Java libraries, run their README's code, and compare them with the last release (needs Maven): FORMAT=1
	@GO='$(GO)' FORMAT='$(FORMAT)' scripts/javatest

.PHONY: frameworktest
frameworktest: build ## test: run three copies of an application while copies are killed or cut off and the leader dies: RUN=Spring
	$(GO) test ./test/frameworks -count 1 -parallel 4 -vet=off -v -timeout 30m -run '$(RUN)' -args -frameworks

.PHONY: pagetest
pagetest: ## test: lint and type-check the web page, and test it with axe-core (needs Chromium and Node): RUN=Team FORMAT=1 SCREENSHOTS=/dir
	@GO='$(GO)' scripts/pagetest -run '$(RUN)'

.PHONY: platformtest
platformtest: ## test: run the arm64 programs under qemu-user, and the web page in Firefox (needs both, and certutil): SCREENSHOTS=/dir
	@$(MAKE) -s static ARCHS='amd64 arm64'
	$(GO) test ./test/compat -count 1 -vet=off -v -timeout 20m -run '^TestARM64$$' -exec ../../scripts/with-arm64 -args -arm64
	$(GO) test ./test/page -count 1 -vet=off -v -run '^TestFirefox$$' -args -page -firefox

.PHONY: conformance longconformance
# DRIVER is a shell command. It travels in the environment, so that its quotes and dollar signs survive.
unexport DRIVER
conformance: export CONFORMANCE_DRIVER := $(value DRIVER)
conformance: ## test: test the client libraries, or your own, through a fault proxy: RUN=/python/fork FLAGS=-seeds=7-7 FLAGS=-scenarios DRIVER='COMMAND'
	@CGO_ENABLED=0 $(GO) -C test/conformance test -count 1 -vet=off -timeout 0 -run '$(RUN)' -args -conformance -driver "$$CONFORMANCE_DRIVER" $(FLAGS)

longconformance: ## test: the same with more seeds, longer holds and more broken clients: SEEDS=1-200
	@$(MAKE) -s conformance FLAGS='-long -seeds=$(SEEDS) $(FLAGS)'

fuzz: ## test: run each fuzz target: TIME=10m; FEW=3 runs only three, chosen by the commit hash
	@GO='$(GO)' scripts/fuzz '$(TIME)' $(FEW)

bench: build ## start: start a server and measure it with dlm bench: SECONDS=5 RUNS=3
	@scripts/bench "$(SECONDS)" "$(RUNS)"

.PHONY: benchtls
benchtls: build ## measure: measure the cost of TLS: SECONDS=5 RUNS=5
	@scripts/benchtls "$(SECONDS)" "$(RUNS)"

benchcheck: ## measure: compare allocations with the recorded baseline; RECORD=1 updates it
	@set -o pipefail; $(GO) test ./test/perf/costs -count 1 -run '^TestCosts$$' -v $(if $(RECORD),-args -record) | grep -v '^=== '

# A module of its own: what the peers' clients and servers need is no dependency of ours. FLAGS are those of bin/peers/bench.
PEERS := bin/peers
.PHONY: bench-all bench-peers bench-failover bench-profile bench-document $(PEERS)/bench

# What bench-all itself writes does not make the tree a changed one, so that a run can be resumed.
GENERATED := docs/benchmarks docs/benchmarks.md bench/README.md README.md
MEASURED   = $(shell git describe --exclude '*' --always)$(shell git status --porcelain -- . $(GENERATED:%=':!%') | grep -q . && echo -dirty)
bench-all: $(PEERS)/bench $(PEERS)/etcd ## measure: measure every published figure but Java's, and regenerate the pages: PARTS=failover,sizing FLAGS=-quick (on an idle machine)
	@$(MAKE) -s build VERSION='$(MEASURED)'
	$(PEERS)/bench all -commit '$(MEASURED)' $(if $(PARTS),-parts '$(PARTS)') $(if $(OUT),-out '$(OUT)') $(FLAGS)

.PHONY: bench-java
JAVABENCH := sdk/bench/java/target/classpath
bench-java: $(PEERS)/bench $(JAVABENCH) ## measure: compare the Java client with Redisson and Curator, and regenerate the pages: FLAGS=-quick (four minutes, on an idle machine)
	@$(MAKE) -s build VERSION='$(MEASURED)'
	$(PEERS)/bench java -commit '$(MEASURED)' $(if $(OUT),-out '$(OUT)') $(FLAGS)

$(JAVABENCH): $(wildcard $(shell git ls-files sdk/java sdk/bench/java '*/dlm.proto' 2>/dev/null))
	cd sdk/java && mvn -B -q -Pbench -pl :dlm-bench -am -Dmaven.test.skip package

bench-peers: build $(PEERS)/bench $(PEERS)/etcd ## measure: compare with etcd, Redis, ZooKeeper, PostgreSQL: ROUNDS=3 CELL=5s OUT=bin/peers/latest FLAGS=-quick
	$(PEERS)/bench peers $(if $(ROUNDS),-rounds '$(ROUNDS)') $(if $(CELL),-cell '$(CELL)') $(if $(OUT),-out '$(OUT)') $(FLAGS)

RTT := 2ms,30ms,80ms,150ms
bench-failover: build $(PEERS)/bench $(PEERS)/etcd ## measure: compare failover with etcd at each RTT, in a network namespace: RTT=2ms,30ms,80ms,150ms N=5
	$(PEERS)/bench failover -rtt '$(RTT)' -times '$(if $(filter-out file default,$(origin N)),$(N),5)' $(FLAGS)

bench-profile: build $(PEERS)/bench ## measure: profile CPU time under each workload: CELL=5s OUT=bin/peers/latest FLAGS=
	$(PEERS)/bench profile $(if $(CELL),-cell '$(CELL)') $(if $(OUT),-out '$(OUT)') $(FLAGS)

bench-document: $(PEERS)/bench ## generate: regenerate the plot and figures in README.md, docs/benchmarks.md and bench/README.md from the saved results
	$(PEERS)/bench document $(if $(OUT),-out '$(OUT)')

$(PEERS)/bench: $(TOOLS)/staticcheck
	$(GO) -C bench vet ./... && cd bench && ../$(TOOLS)/staticcheck ./...
	$(GO) -C bench build -buildvcs=false -o ../$@ .

$(PEERS)/etcd: bench/etcdserver/go.mod
	$(GO) -C bench/etcdserver build -trimpath -buildvcs=false -o ../../$@ go.etcd.io/etcd/server/v3

.PHONY: bench-divide
bench-divide: build ## measure: measure how fast a fleet balances its partitions, and its requests at rest: FLAGS='-sizes 8x64 -rounds 5' (four minutes, on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/divide ./test/perf/divide
	@bin/tools/divide -server bin/server $(FLAGS)

.PHONY: bench-occasional
bench-occasional: build ## measure: compare an acquire every 20 s with Redis, and dlm lock with etcdctl lock (three minutes, on an idle machine)
	@sdk/bench/occasional

.PHONY: bench-idlejobs
bench-idlejobs: build ## measure: measure the CPU time of dlm lock while its job sleeps (one minute, as root)
	@scripts/idlejobs bin

.PHONY: benchpage
benchpage: ## measure: measure the web page's first screen with 100,000 locks, and what ten open pages cost (needs Chromium)
	$(GO) test ./test/page -count 1 -vet=off -v -run '^TestMeasure$$' -args -page -measure

.PHONY: benchbig
benchbig: build ## measure: measure how a server scales, up to 1,000,000 locks, including snapshots and restarts
	$(GO) run ./test/perf/bigbench -server bin/server

.PHONY: overload
overload: build ## measure: test a server at twice its capacity: throughput, renewals, memory (two minutes, on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/overload ./test/perf/overload
	@bin/tools/overload -server bin/server

.PHONY: memory
memory: build ## measure: measure peak memory with the largest request of each route from 200 connections: FLAGS=-members=3 (nine minutes)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/memory ./test/perf/memory
	@bin/tools/memory -server bin/server $(FLAGS)

.PHONY: failover
failover: build ## measure: measure failover after the leader is killed, frozen or shut down: N=20 (five minutes, on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/failover ./test/perf/failover
	@bin/tools/failover -server bin/server $(if $(filter-out file default,$(origin N)),-times '$(N)')

.PHONY: bench-fleet
bench-fleet: build ## measure: measure clients with a connection each, through a pause, a kill, a freeze, a crowd and a CPU limit: CLIENTS=10000 CORES=0.05 (eight minutes, on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/fleet ./test/perf/fleet
	@bin/tools/fleet -server bin/server -clients '$(or $(CLIENTS),10000)'
	@bin/tools/fleet -server bin/server -clients '$(or $(CLIENTS),10000)' -tls
	@bin/tools/fleet -server bin/server -clients 500 -ttl 2s -tls -crowd '$(or $(CLIENTS),10000)'
	@bin/tools/fleet -server bin/server -clients 3000 -cores '$(or $(CORES),0.05)'
	@bin/tools/fleet -server bin/server -clients 3000 -cores '$(or $(CORES),0.05)' -event freeze
	@bin/tools/fleet -server bin/server -clients 1000 -cores '$(or $(CORES),0.05)' -tls
	@bin/tools/fleet -server bin/server -clients 1000 -cores '$(or $(CORES),0.05)' -newcomers 1000

.PHONY: catchup
catchup: build ## measure: measure how a lagging member catches up: ENTRIES=1000000 MIB=1024 (on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/catchup ./test/perf/catchup
	@bin/tools/catchup -server bin/server $(if $(ENTRIES),-entries '$(ENTRIES)') $(if $(MIB),-mib '$(MIB)')

simbench: ## measure: measure the simulator's speed on one core
	@$(GO) run ./sim/simbench

docs: ## develop: generate the references in docs/ from the help texts
	$(GO) test ./cmd/dlm/processtest ./cmd/server -count 1 -run "^TestDocs$$" -args -update

.PHONY: pictures
pictures: ## generate: regenerate the timelines and the screenshots in docs/img (needs Chromium and patch)
	SCREENSHOTS='$(CURDIR)/docs/img' $(GO) test ./sim/timeline -count 1 -v -run '^TestPicture'
	SCREENSHOTS='$(CURDIR)/docs/img' $(GO) test ./test/page -count 1 -run '^TestPicture' -args -page -picture

flips: ## test: flip each bit of the stored files in turn (minutes); `make slowtest` flips one in 61
	$(GO) test ./wal -v -run 'TestEveryBit|TestTornWriteAtEveryByte|TestTruncatedAtEveryByte' -timeout 30m -args -flips=0/1

.PHONY: jobtest
jobtest: ## test: run drawn shell jobs under flock and dlm lock, behind wrappers such as su, and with stalled I/O: SEEDS=A-B
	$(GO) test ./cmd/dlm/processtest -count 1 -run '^TestDrawn(Wrapped|Stalled)?Jobs$$' -timeout 0 -args -jobs='$(SEEDS)' $(FLAGS)

disktest: ## test: test a real server on failing and full disks, and under 100 power cuts on ext4 (needs strace and root)
	$(GO) test ./test/disktest -v -timeout 30m -args -all
	$(GO) test ./test/crashtest -count 1 -v -timeout 30m -run '^TestPowerCutsOnExt4' -args -cuts=50

figures: ## measure: run the Go benchmarks of server and client
	$(GO) test -p 1 ./client ./grpcserver -run '^$$' -bench 'Pairs|ThousandWaiters' -benchtime 5s -timeout 30m

clean: ## develop: remove bin/ (never data/)
	rm -rf bin

# The tools are pinned in a module of their own, so that they stay out of the dependencies of what we ship.
# Each is built only by the target that needs it. scripts/buf finds or builds buf.
$(TOOLS)/gofumpt: tools/go.mod
	$(GO) -C tools build -buildvcs=false -o ../$@ mvdan.cc/gofumpt
$(TOOLS)/staticcheck: tools/go.mod
	$(GO) -C tools build -buildvcs=false -o ../$@ honnef.co/go/tools/cmd/staticcheck
$(TOOLS)/nfpm: tools/nfpm/go.mod # a module of its own, as it has many dependencies
	$(GO) -C tools/nfpm build -buildvcs=false -o ../../$@ github.com/goreleaser/nfpm/v2/cmd/nfpm
$(TOOLS)/cyclonedx-gomod: tools/sbom/go.mod
	$(GO) -C tools/sbom build -buildvcs=false -o ../../$@ github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod
$(TOOLS)/testsum: tools/go.mod tools/testsum/main.go
	$(GO) -C tools build -buildvcs=false -o ../$@ ./testsum
$(TOOLS)/crosscheck: tools/go.mod tools/crosscheck/main.go
	$(GO) -C tools build -buildvcs=false -o ../$@ ./crosscheck
