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
SUITE      :=
TIME       ?= 10s
SEED       ?= 1
PREFIX     ?= /usr/local
DESTDIR    ?=
VERSION    := $(shell git describe --exclude '*' --always --abbrev=8 --dirty 2>/dev/null || echo unknown)
TOOLS      := bin/tools

# All targets compile with the settings of scripts/goenv, so they share their compiled packages.
SHAREDFLAGS := $(shell . scripts/goenv && echo "$$GOFLAGS")
export GOFLAGS := $(SHAREDFLAGS) $(filter-out $(SHAREDFLAGS),$(shell $(GO) env GOFLAGS 2>/dev/null))
# The tests expect the default label of dlm, not the URL of the build that runs them.
unexport GITHUB_RUN_ID CI_JOB_URL JENKINS_URL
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
.PHONY: $(shell sed -nE 's/^([a-z][a-z -]*):.*\x23\x23.*/\1/p' Makefile)
.PHONY: bin/share bin/sim $(TOOLS)/mutants bin/peers/bench

help: ## use: list the most important targets
	@scripts/help Start Develop <Makefile

help-all: ## develop: list all targets, with their variables
	@scripts/help --variables Start Develop Use Test Simulate Measure Generate <Makefile

build: ## start: build bin/server, bin/dlm, and bin/test_goal1 to 5
	CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/...

run: ## start: build and start the server: DATA=./data LISTEN=127.0.0.1:50051 ADMIN=127.0.0.1:50052
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server
	exec ./bin/server --data '$(DATA)' --listen '$(LISTEN)' --admin '$(ADMIN)'

cluster: ## start: build and start a local three-server cluster: DATA=./data
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server
	@scripts/cluster bin '$(DATA)/cluster'

demo: ## start: run a temporary cluster with sample jobs, to try the web page
	@CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o bin/ ./cmd/dlm ./cmd/server ./test/demo
	@exec bin/demo -bin bin

test: ## develop: run the quick tests, all tests of some packages, or a suite of test/README.md: PKG=core/... RUN=TestStory SUITE='sdk java'
ifdef SUITE
	@GO='$(GO)' scripts/suite $(SUITE)
else
	@GO='$(GO)' RUN='$(RUN)' scripts/test $(if $(PKG),packages $(PKG),$(if $(RUN),packages ./...,quick))
endif

# As root there may be no Go: then what was built before is installed.
install: $(if $(shell command -v $(GO)),build bin/share) ## start: install the programs, their manuals and completions, and a systemd unit: PREFIX=/usr/local DESTDIR=
	@scripts/install '$(DESTDIR)' '$(PREFIX)'

ARCHS     ?= amd64 arm64
MAC_ARCHS ?= amd64 arm64
LINUX     := $(ARCHS:%=bin/linux-%)
MACOS     := $(MAC_ARCHS:%=bin/darwin-%)
.PHONY: $(LINUX) $(MACOS)

$(LINUX): bin/linux-%:
	CGO_ENABLED=0 GOOS=linux GOARCH=$* $(GO) build $(BUILDFLAGS) -o $@/ ./cmd/server ./cmd/dlm

$(MACOS): bin/darwin-%:
	CGO_ENABLED=0 GOOS=darwin GOARCH=$* $(GO) build $(BUILDFLAGS) -o $@/ ./cmd/dlm

ARCH   ?= $(shell $(GO) env GOARCH)
IMAGE  ?= dlm
ENGINE ?= docker
# The chart runs the tag of its own version. A tag in IMAGE replaces both.
IMAGES  = $(if $(findstring :,$(notdir $(IMAGE))),$(IMAGE),$(IMAGE):$(file <cmd/internal/origin/VERSION) $(IMAGE):latest)
image: imageroot ## use: build a container image, tagged with the version and as latest: IMAGE=dlm ARCH=arm64 ENGINE=docker (or podman, buildah)
	BUILDAH_FORMAT=docker $(ENGINE) build --platform linux/$(ARCH) --build-context root=bin/imageroot -f deploy/Dockerfile $(IMAGES:%=-t '%') .

imageroot: ## use: only collect the image's files in bin/imageroot: ARCH=arm64
	@$(MAKE) -s 'bin/linux-$(ARCH)' ARCHS='$(ARCH)'
	@scripts/imageroot 'bin/linux-$(ARCH)' bin/imageroot
	@umask 022 && GO='$(GO)' GOOS=linux GOARCH='$(ARCH)' scripts/notices go ./cmd/server ./cmd/dlm >bin/imageroot/usr/share/doc/dlm/THIRD-PARTY-NOTICES

package: export GO := $(GO)
package: $(LINUX) $(MACOS) bin/share $(TOOLS)/nfpm ## use: build Linux packages and dlm for macOS in bin/package: ARCHS='amd64 arm64' MAC_ARCHS='amd64 arm64'
	@scripts/package $(TOOLS)/nfpm $(LINUX) $(MACOS)

artifacts: $(TOOLS)/cyclonedx-gomod ## use: build the packages, the chart, the libraries and SBOMs for publication, in bin/artifacts (needs helm, Python, Node and Maven): ARCHS='amd64 arm64' MAC_ARCHS='amd64 arm64'
	@rm -rf bin/artifacts
	@$(MAKE) --no-print-directory package
	@scripts/artifacts $(LINUX) $(MACOS)

bin/share: build
	@GO='$(GO)' scripts/share $@ '$(VERSION)'

longtest: ## test: run more seeds and crash points, the examples, and dlm under the race detector
	@GO='$(GO)' scripts/test thorough
	@$(MAKE) -s sim fuzz chaos SEEDS=201-300 TIME=2s DURATION=20s
	@$(MAKE) -s mutants FLAGS=-slice=2

# The rest of bench needs the peers' clients, and is linted when it is built.
LINTED   := -tags lint ./... ./examples/... ./test/openapi ./test/sqlfencing ./bench/side
LINTWORK := GOWORK="$$(scripts/workspace lint examples test/openapi test/sqlfencing bench)"
lint: $(TOOLS)/gofumpt $(TOOLS)/staticcheck ## develop: run gofumpt, go vet and staticcheck, and check that the generated code is current
	@bad="$$($(TOOLS)/gofumpt -l $$(git ls-files -co --exclude-standard "*.go" ":!*.pb.go" ":!*/testdata/*"))"; if [ -n "$$bad" ]; then \
		echo "gofumpt: these files are not formatted; run '$(TOOLS)/gofumpt -w' on them:"; echo "$$bad"; exit 1; fi
	@scripts/protosums | diff api/proto.sums - || \
		{ echo ".proto files, generator settings or generated code were changed alone; run 'make proto' and commit what it changes" >&2; exit 1; }
	$(GO) -C tools vet ./...
	$(LINTWORK) $(GO) vet $(LINTED)
	$(LINTWORK) $(TOOLS)/staticcheck $(LINTED)

proto: ## generate: lint api/**/*.proto and regenerate the Go code, unless it is current: FORCE=1
	@if [ -z '$(FORCE)' ] && scripts/protosums | cmp -s api/proto.sums -; then \
		echo "the generated code is current; FORCE=1 regenerates it"; \
	else \
		GO='$(GO)' scripts/buf lint && GO='$(GO)' scripts/buf generate && scripts/protosums >api/proto.sums; \
	fi

sim: bin/sim ## develop: simulate seeds on all cores: SEEDS=A-B, or SEEDS=N for 1-N
	@bin/sim soak -seeds='$(SEEDS)'

soak: bin/sim ## simulate: simulate a long range of seeds, recorded in sim/LEDGER.tsv; rerun to resume after Ctrl-C
	@bin/sim soak -seeds='$(SEEDS)' -ledger=$(LEDGER) -commit='$(COMMIT)'

FAMILY := Plans
KNOWN  := Plans Fleets HTTP Rotations Snapshots Overloads Jobs Starvation Full History Tight Storage Slips Outages Expiry \
	Downloads Partitions Mistakes
wholecluster: ## simulate: run real servers and clients under drawn operator actions and faults: SEEDS=A-B FAMILY='HTTP Storage' FLAGS=-keep-going
	$(if $(filter-out $(KNOWN),$(or $(FAMILY),none)),$(error FAMILY must name some of: $(KNOWN)))
	@$(GO) test ./test/wholecluster -count 1 -run '^TestDrawn($(subst $() ,|,$(sort $(FAMILY))))$$' -v -timeout 0 -args -seeds='$(SEEDS)' $(FLAGS)

timeline: bin/sim ## simulate: draw a simulated run as an HTML file: SEED=N, or PLAN=FILE
	@bin/sim draw $(if $(PLAN),-plan='$(PLAN)',-seed='$(SEED)')

playground: ## simulate: build bin/playground.html, which runs the simulator in a browser
	@GOOS=js GOARCH=wasm CGO_ENABLED=0 $(GO) build -trimpath -buildvcs=false -ldflags='-s -w' -o bin/playground.wasm ./sim/playground/wasm
	@$(GO) run ./sim/playground/pack -wasm=bin/playground.wasm -exec="$$($(GO) env GOROOT)/lib/wasm/wasm_exec.js" -html=bin/playground.html

bin/sim:
	@$(GO) build $(SIMFLAGS) -o $@ ./sim/cmd

mutants: $(TOOLS)/mutants ## test: plant bugs one at a time, and require that each is caught: RUN=regexp FLAGS=-typecheck
	@$< -go='$(GO)' -run='$(RUN)' $(FLAGS)

$(TOOLS)/mutants:
	@$(GO) build $(SIMFLAGS) -o $@ ./test/mutants

regressions: ## test: compare seeds and speed with the last release: PLANS=1-500 CONFORMANCE=1-100 JOBS=1-100 PROGRAMS=1-20 SPEED=15
	@GO='$(GO)' PLANS='$(PLANS)' CONFORMANCE='$(CONFORMANCE)' JOBS='$(JOBS)' PROGRAMS='$(PROGRAMS)' SPEED='$(SPEED)' \
		scripts/regressions

search: ## test: search this version's new seeds and plans, and run all mutants and fuzzers; rerun after a fix: STEPS='sim mutants' DEADLINE=5h (hours, as root)
release: ## test: check this commit, and build its artifacts; rerun to resume: STEPS='ci kube' DEADLINE=5h (hours, as root)
measure: ## measure: compare speed with the last release, and measure every published figure: STEPS=speed DEADLINE=5h (on an idle machine, as root)
search release measure:
	@GO='$(GO)' scripts/release $(or $(STEPS),$@)

goals: build ## develop: run bin/test_goal1 to 5: packet loss, duplicates, timeout, fencing, crash
	@scripts/goals

chaos: ## test: inject faults into three real servers, and check current and released clients' histories: DURATION=10m SEED=N
	@GO='$(GO)' scripts/chaos '$(or $(DURATION),10m)' $(if $(filter command line,$(origin SEED)),'$(SEED)')

# DRIVER is a shell command. It travels in the environment, so that its quotes and dollar signs survive.
unexport DRIVER
conformance: export CONFORMANCE_DRIVER := $(value DRIVER)
conformance: ## test: test the client libraries, or your own, through a fault proxy: RUN=/python/fork FLAGS=-seeds=7-7 FLAGS=-scenarios DRIVER='COMMAND'
	@CGO_ENABLED=0 $(GO) -C test/conformance test -count 1 -vet=off -timeout 0 -run '$(RUN)' -args -conformance -driver "$$CONFORMANCE_DRIVER" $(FLAGS)

fuzz: ## test: run each fuzz target: TIME=10m; FEW=3 runs only three, chosen by the commit hash
	@GO='$(GO)' scripts/fuzz '$(TIME)' $(FEW)

benchcheck: ## measure: compare allocations with the recorded baseline; RECORD=1 updates it
	@set -o pipefail; $(GO) test ./test/perf/costs -count 1 -run '^TestCosts$$' -v $(if $(RECORD),-args -record) | grep -v '^=== '

# A module of its own: what the peers' clients and servers need is no dependency of ours. FLAGS are those of bin/peers/bench.
PEERS := bin/peers

# What bench-all itself writes does not make the tree a changed one, so that a run can be resumed.
GENERATED := docs/benchmarks docs/benchmarks.md bench/README.md README.md
MEASURED   = $(shell git describe --exclude '*' --always)$(shell git status --porcelain -- . $(GENERATED:%=':!%') | grep -q . && echo -dirty)
bench-all: $(PEERS)/bench $(PEERS)/etcd ## measure: measure every published figure but Java's, and regenerate the pages: PARTS=failover,sizing FLAGS=-quick (on an idle machine)
	@$(MAKE) -s build VERSION='$(MEASURED)'
	$(PEERS)/bench all -commit '$(MEASURED)' $(if $(PARTS),-parts '$(PARTS)') $(if $(OUT),-out '$(OUT)') $(FLAGS)

JAVABENCH := sdk/bench/java/target/classpath
bench-java: $(PEERS)/bench $(JAVABENCH) ## measure: compare the Java client with Redisson and Curator, and regenerate the pages: FLAGS=-quick (four minutes, on an idle machine)
	@$(MAKE) -s build VERSION='$(MEASURED)'
	$(PEERS)/bench java -commit '$(MEASURED)' $(if $(OUT),-out '$(OUT)') $(FLAGS)

$(JAVABENCH): $(wildcard $(shell git ls-files sdk/java sdk/bench/java '*/dlm.proto' 2>/dev/null))
	cd sdk/java && mvn -B -q -Pbench -pl :dlm-bench -am -Dmaven.test.skip package

$(PEERS)/bench: $(TOOLS)/staticcheck
	$(GO) -C bench vet ./... && cd bench && ../$(TOOLS)/staticcheck ./...
	$(GO) -C bench build -buildvcs=false -o ../$@ .

$(PEERS)/etcd: bench/etcdserver/go.mod
	$(GO) -C bench/etcdserver build -trimpath -buildvcs=false -o ../../$@ go.etcd.io/etcd/server/v3

bench-divide: build ## measure: measure how fast a fleet balances its partitions, and its requests at rest: FLAGS='-sizes 8x64 -rounds 5' (four minutes, on an idle machine)
	@mkdir -p bin/tools && $(GO) build -o bin/tools/divide ./test/perf/divide
	@bin/tools/divide -server bin/server $(FLAGS)

bench-occasional: build ## measure: compare an acquire every 20 s with Redis, and dlm lock with etcdctl lock (three minutes, on an idle machine)
	@sdk/bench/occasional

benchbig: build ## measure: measure how a server scales, up to 1,000,000 locks, including snapshots and restarts
	$(GO) run ./test/perf/bigbench -server bin/server

docs: ## develop: generate the references in docs/ from the help texts
	$(GO) test ./cmd/dlm/processtest ./cmd/server -count 1 -run "^TestDocs$$" -args -update

pictures: ## generate: regenerate the timelines and the screenshots in docs/img (needs Chromium and patch)
	SCREENSHOTS='$(CURDIR)/docs/img' $(GO) test ./sim/timeline -count 1 -v -run '^TestPicture'
	SCREENSHOTS='$(CURDIR)/docs/img' $(GO) test ./test/page -count 1 -run '^TestPicture' -args -page -picture

jobtest: ## test: run drawn shell jobs under flock and dlm lock, behind wrappers such as su, and with stalled I/O: SEEDS=A-B
	$(GO) test ./cmd/dlm/processtest -count 1 -run '^TestDrawn(Wrapped|Stalled)?Jobs$$' -timeout 0 -args -jobs='$(SEEDS)' $(FLAGS)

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
$(TOOLS)/gotestsum: tools/go.mod
	$(GO) -C tools build -buildvcs=false -o ../$@ gotest.tools/gotestsum
$(TOOLS)/crosscheck: tools/go.mod tools/crosscheck/main.go
	$(GO) -C tools build -buildvcs=false -o ../$@ ./crosscheck
