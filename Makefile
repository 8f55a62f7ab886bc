# Palisade. `make demo` and `make test` are all a newcomer needs; `make help` lists the rest, CONTRIBUTING.md explains it.

export CGO_ENABLED ?= 0
SHELL    := bash
GO       ?= go
VERSION  := $(shell deploy/version.sh)
LDFLAGS  := -s -w -X main.version=$(VERSION)
BIN      := bin
DEMO_DIR ?= /var/tmp/palisade-demo

# Go downloads the toolchain that go.mod names. Where that fails, the installed Go does for everything but a release.
ifeq ($(if $(filter-out help clean demo-down,$(MAKECMDGOALS)),$(shell $(GO) version 2> /dev/null),unused),)
export GOTOOLCHAIN := local
endif
package release release-check: export GOTOOLCHAIN := $(shell sed -n 's/^toolchain //p' go.mod)

.PHONY: help go build build-dev build-race build-emulate stress mutate package release demo demo-down pictures deps deps-quick check test-changed test test-all test-rest test-long release-check platforms soak storms bench lint web generate fuzz clean

help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## /{printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

go:
	@deploy/check-go.sh $(GO)

build: go ## build bin/palisade (a static binary; needs only Go)
	@[ ! -L $(BIN)/palisade ] || rm $(BIN)/palisade
	@GOGC=400 deploy/compile.sh "$(BIN)/palisade (about 800 packages)" $(GO) build -v -trimpath -gcflags=all=-dwarf=false -ldflags '$(LDFLAGS)' -o $(BIN)/palisade ./cmd/palisade

# The demo and the tests share a build that compiles faster and runs slower, see test/goenv.sh.
build-dev: go
	@. test/goenv.sh && deploy/compile.sh "$(BIN)/dev/palisade (about 800 packages)" $(GO) build -v -ldflags '$(LDFLAGS)' -o $(BIN)/dev/palisade ./cmd/palisade

build-race:
	@. test/goenv.sh && CGO_ENABLED=1 deploy/compile.sh $(BIN)/palisade-race $(GO) build -v -race -ldflags '$(LDFLAGS)' -o $(BIN)/palisade-race ./cmd/palisade

build-emulate:
	@deploy/compile.sh "the launcher of the emulated VM" $(GO) build -v -trimpath -gcflags=all=-dwarf=false -ldflags '-s -w' -o .cache/emulate ./deploy/demo/internal/emulate

package: go ## build the packages for Debian and RHEL in dist, for amd64 and arm64, with the lists of their libraries, and what billing systems install (needs only Go)
	@deploy/debian/build.sh
	@$(GO) run ./deploy/billing/zip dist $(VERSION)

release: go ## build what a release consists of in dist/release: the packages, archives with the program and the manual, what billing systems install, the lists of libraries, SHA256SUMS (needs only Go)
	@rm -rf dist/release && mkdir -p dist/release
	@BINARY= DIST=dist/release PACKAGERS="deb rpm tar" deploy/debian/build.sh > dist/release/SHA256SUMS
	@$(GO) run ./deploy/billing/zip dist/release $(VERSION) >> dist/release/SHA256SUMS
	@cat dist/release/SHA256SUMS

demo: go ## start three nodes and six VMs with sample data on this machine, with or without root, or in a container
	@deploy/demo/up.sh $(BIN) $(DEMO_DIR)

demo-down: ## remove the demo
	$(BIN)/palisade demo down --state $(DEMO_DIR)

pictures: deps ## retake the pictures of the web page in docs/images, from a demo of its own (needs root and pngquant)
	@pngquant --version > /dev/null
	@$(MAKE) --no-print-directory build-dev VERSION=$(firstword $(subst -, ,$(subst +, ,$(VERSION))))
	@. test/goenv.sh && $(GO) build -o .cache/picture ./test/picture
	$(BIN)/dev/palisade demo up --sample --apps --guests-per-node 6 --state $(DEMO_DIR) > /dev/null
	@trap '$(BIN)/dev/palisade demo down --state $(DEMO_DIR)' EXIT; .cache/picture $(DEMO_DIR) docs/images

deps: go ## install the Debian packages that all tests need
	@deploy/install-deps.sh test

deps-quick:
	@deploy/install-deps.sh quick || { [ -z "$$PALISADE_TEST_STRICT" ] && echo "the tests that need these will be left out"; }

check: go ## format, vet, and the tests that need no root
	@test/run.sh check

test-changed: go ## the tests of make check, only for packages that changed since BASE (default: the upstream branch) and their importers
	@test/run.sh changed

test: go ## the packages' quick tests, and real agents and packets for each part of the product, as far as this machine allows
	@$(MAKE) --no-print-directory -j2 deps-quick build-dev
	@test/run.sh test

test-all: ## make test, and the rest: all fleets, QEMU, the browser, upgrades, linter, race detector, the Debian package
	@PALISADE_TEST_STRICT=1 $(MAKE) --no-print-directory --keep-going -j1 test test-rest test-long

test-rest: build-dev # the tier installs its packages while it compiles
	@test/run.sh rest

test-long: deps build ## the part of test-all that CI has no time for: booted Debian systems, emulated kernels, the longest fleets
	@test/run.sh long

stress: deps build-dev ## new and changed tests, many times, beside busy loops and with the race detector (test/stress.sh has the options)
	@test/stress.sh

mutate: override export RUN := $(value RUN)
mutate: go ## list sampled conditions, changed since BASE or in PACKAGES, in which no quick test misses an operand (test/README.md has the options)
	@test/mutate/run.sh

release-check: test-long ## test-long, and what only a release needs: all platforms, fuzzing, stress, arm64, equal bytes of two builds, go install from git, an upgrade to the next format
	@test/run.sh release
	@BASE=$$(cat test/previous) FOR=10m $(MAKE) --no-print-directory stress

platforms: deps build ## one conformance suite on Incus, OpenStack, OVN, libvirt and every other inventory driver
	@test/run.sh platforms

soak: deps build ## a hoster's fleet under faults, FOR=20m; it resumes after its last step, or starts anew with SEED=7
	@JOBS=1 test/run.sh soak

storms: deps build ## 500 restarts of an agent under 90,000 packets/s, 1,000 migrations of light guests, 100 between subnets and 100 live ones of QEMU guests, with faults (SOAK=--help lists the options)
	PALISADE_BINARY=$(CURDIR)/$(BIN)/palisade $(GO) run ./test/soak/cmd/soak $(SOAK)
	$(if $(SOAK),,@test/run.sh storms)

bench: build ## measure latency, throughput and scale, as ratios to this disk and to etcd
	@deploy/install-deps.sh bench
	@test/bench.sh --palisade $(BIN)/palisade

lint: go ## golangci-lint with the strict configuration
	@test/lint.sh

web: ## build the web UI into web/dist, which is committed (needs nodejs 18 or newer, and npm)
	cd web/ui && npm ci --no-audit --no-fund && npm run build

generate: go ## regenerate the committed generated files (needs protoc)
	$(GO) generate ./...

fuzz: go ## fuzz every target for FUZZTIME (default 1m) each
	@test/fuzz.sh $${FUZZTIME:-1m}

clean: ## remove build results
	rm -rf $(BIN) dist
