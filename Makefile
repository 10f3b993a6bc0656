# `make` lists the main targets, whose comments begin with ##. `make help ALL=1` adds those with ###.

GO   ?= go
ARGS ?=

# Debug information only slows the build, and a larger initial heap saves the compiler most of its garbage collections.
# The flags are part of the build cache's key, so every go command gets them, including those that tests start.
# `make build GOFLAGS=` builds for a debugger.
COMPILER_HEAP  := $(if $(shell $(GO) tool compile -d help 2>/dev/null | grep -w gcstart),-d=gcstart=512)
COMPILER_FLAGS := -dwarf=false $(COMPILER_HEAP)
export GOFLAGS := '-gcflags=all=$(COMPILER_FLAGS)' -ldflags=-w $(shell $(GO) env GOFLAGS 2>/dev/null)

# gotestsum, gofumpt and staticcheck are pinned in the linter's module. The system tests are a module too, in test/.
# `go tool` would ignore the flags above, and compile the standard library again.
TOOL        = $(GO) run -modfile="$(CURDIR)/deploy/dev/lint/go.mod"
STATICCHECK = $(TOOL) honnef.co/go/tools/cmd/staticcheck -checks inherit,SA9003

# The runner has the lists of packages, and test/runner/suites has the table of suites.
RUNNER = $(GO) build -C test -buildvcs=false -o ../bin/ ./runner && \
	exec bin/runner -root "$$PWD" -go '$(GO)' -compiler-flags '$(COMPILER_FLAGS)'

# The PostgreSQL installations that the suite postgres covers.
PG ?= $(patsubst %/bin/postgres,%,$(wildcard /usr/lib/postgresql/*/bin/postgres /usr/pgsql-*/bin/postgres))

# $(call suite,NAME) runs a suite, or lists them all.
suite = $(RUNNER) -name '$1' -only '$(ONLY)' -program '$(abspath $(PROGRAM))' -count '$(COUNT)' -load '$(LOAD)' \
	-postgres '$(PG)' -packages '$(or $(if $(filter postgres,$1),$(PG_PACKAGES)),$(PACKAGES))' suite $(ARGS)

# By default, every process that is built with -race sleeps for a second before it exits.
export GORACE ?= atexit_sleep_ms=0

comma := ,
MAKEFLAGS += --no-print-directory
.DEFAULT_GOAL := help
.PHONY: always help build up image compose-roll test suite explore release-check check docs fuzz clean postgres
.PHONY: bench bench-kafka-java bench-load bench-objects bench-peers bench-scale

help:
	@sed -n 's/^\([a-z-]*\):.* ##$(if $(ALL),\{1$(comma)2\}) /\1\t/p' $(MAKEFILE_LIST) | \
		while IFS="$$(printf '\t')" read -r name text; do printf '  make %-17s %s\n' "$$name" "$$text"; done
	@$(if $(ALL),,echo 'For the other benchmarks and checks, add ALL=1.')

up: build postgres ## Run three brokers on a private PostgreSQL in the foreground; data in .waggle. ARGS="--brokers 5" passes flags on.
	@exec bin/waggle dev $(ARGS)

build: ## Build bin/waggle.
	@GO="$(GO)" deploy/dev/build.sh

# Earlier releases are the tags v* of this history; deploy/release/image-tags.sh has the rule.
image: ## Build the container image, tagged from version.txt. IMAGE=registry/name sets the repository.
	@tags=$$(git tag --list 'v*' | grep -vxF "$$(git tag --points-at HEAD)" | sed 's/^v//' | \
		deploy/release/image-tags.sh "$$(cat version.txt)") && \
		docker build --file deploy/Dockerfile --build-arg GOPROXY --build-arg GOSUMDB --build-arg GONOSUMDB \
		--build-arg VERSION="$$(cat version.txt)" $$(printf -- '--tag $(or $(IMAGE),waggle):%s ' $$tags) .

compose-roll: build ## Upgrade a running compose cluster to WAGGLE_IMAGE, one broker at a time, under audited load.
	@address=$$($${COMPOSE:-$$(deploy/compose/find.sh)} port proxy 6632 | sed 's/^0\.0\.0\.0:/127.0.0.1:/'); \
		case $$address in *:[1-9]*) ;; *) echo "the proxy does not run; start all of it with: docker compose up -d" >&2; exit 1;; esac; \
		deploy/compose/witness.sh "http://$$address" deploy/compose/roll.sh

test: ## Run the core tests and those of changed packages. PACKAGES=./api selects others; FULL=1 runs all.
	@$(RUNNER) -full=$(if $(filter-out 0,$(FULL)),true,false) -part '$(PART)' -packages '$(PACKAGES)' test $(ARGS)

# Some systems keep the host's name in the variable NAME, so only the command line counts.
suite: ## List the long test suites. NAME=kafka runs one.
	@$(call suite,$(if $(filter command line,$(origin NAME)),$(NAME)))

# `make test-kafka` is the same as `make suite NAME=kafka`.
test-%: always
	@$(call suite,$*)

explore: ## Search for faults between features, for MINUTES (20). SEED, ONLY, PLAN and PROGRAM: see docs/internals/explorer.md.
	@$(call suite,explore)

release-check: ## Run the API check, and the upgrade, failover, restore and explore suites.
	@$(RUNNER) release-check

# The analyzers spend much of their time on garbage collection. The limit applies to each process.
check: export GOGC ?= 400
check: export GOMEMLIMIT ?= 3GiB
check: ## Formatting, vet, staticcheck, golangci-lint on new lines, tidy module file, import directions.
	@unformatted=$$($(TOOL) mvdan.cc/gofumpt -l .) || exit 1; \
		if [ -n "$$unformatted" ]; then echo "not formatted, run '$(GO) tool -modfile=deploy/dev/lint/go.mod gofumpt -w .':"; echo "$$unformatted"; exit 1; fi
	$(GO) vet ./...
	$(GO) vet -C test ./...
	$(STATICCHECK) ./...
	cd test && $(STATICCHECK) ./...
	GO="$(GO)" deploy/dev/lint/run.sh
	$(GO) mod tidy -diff
	$(GO) -C test mod tidy -diff
	$(GO) test -C test -vet=off -count=1 -run 'TestImports|TestTableHasNoCycle|TestPackageNamesSayWhatIsInside|TestOnlyPgHoldsSQL' ./repotest

# One package at a time, because two of them write to the same page.
docs: postgres ## Rewrite the generated pages and tables of the manual from the code.
	$(GO) test -vet=off ./cli/codes ./cli/doctor -run '^TestDocument$$' -update
	UPDATE_DOCS=1 $(GO) test -vet=off -count=1 -p 1 ./broker/internal/options ./api ./cli -run '^TestReferenceOf'
	UPDATE_DOCS=1 WAGGLE_TEST_LONG=1 $(GO) test -C test -vet=off ./repotest -update -update-docs \
		-run '^TestReferenceOf|^TestTheGridsOf|^TestAlertRules$$/the_documents'

# How long each target is fuzzed, and which packages' targets.
FUZZTIME ?= 30s
IN       ?= ./...

fuzz: ## Fuzz every target for FUZZTIME (30s). IN=./api/... selects packages. Failing inputs go to testdata/fuzz.
	@GO=$(GO) deploy/dev/fuzz.sh $(FUZZTIME) $(patsubst %/...,%,$(IN))

bench: build postgres ## Benchmark push and drain. ARGS selects other scenarios.
	bin/waggle bench budget $(or $(ARGS),--rows push1 --rows push1wide --rows push100 --rows drain100)

bench-objects: postgres ### Measure tiered storage and direct writes. Installs Kafka's tools. ONLY=Direct selects; ARGS: see test/objecttest/doc.go.
	@deploy/dev/ensure-seaweedfs.sh
	WAGGLE_TEST_CONNECTORS=1 WAGGLE_TEST_KAFKA_JAVA=1 $(GO) test -C test -timeout 60m -run '^$$' \
		-bench '.*$(ONLY)' -benchtime 1x ./objecttest $(ARGS)

bench-load: postgres ### Measure a restart under 5,000 polls, and a quiet caller beside floods. ONLY=Flood/tenant selects.
	$(GO) test -C test -vet=off -timeout 30m -run '^$$' -bench '.*$(ONLY)' -benchtime 1x ./loadtest $(ARGS)

bench-scale: postgres ### Measure the cost of a job and of an idle broker with 3, 12 and 30 brokers. ONLY=12 selects; ARGS=-v lists statements.
	$(GO) test -C test -vet=off -timeout 30m -run '^$$' -bench 'Brokers/$(ONLY)' -benchtime 1x ./scaletest $(ARGS)

bench-kafka-java: postgres ### Compare with Apache Kafka, using its performance tools. BASELINE=PATH adds another build; ARGS: see docs/reference/kafka.md.
	WAGGLE_TEST_KAFKA_JAVA=1 $(GO) test ./test/kafka/javatest -run '^$$' -bench PerfTools -benchtime 1x \
		-baseline='$(abspath $(BASELINE))' $(ARGS)

bench-peers: build ### Compare with River, Celery, BullMQ, NATS, RabbitMQ, Redis and others. ARGS passes flags.
	cd test/peers && $(GO) run . -waggle ../../bin/waggle $(ARGS)

clean: ## Remove bin/, dist/ and the shared test servers. Data in .waggle is kept.
	rm -rf bin dist "/dev/shm/waggle-pgtest-$$(id -u)"-*
	rm -rf "$${TMPDIR:-/tmp}/waggle-pgtest-$$(id -u)"-* "$${TMPDIR:-/tmp}/waggle-program-$$(id -u)"-*
	rm -rf "$${TMPDIR:-/tmp}/waggle-ports-$$(id -u)"

postgres:
	@deploy/dev/ensure-postgres.sh

include deploy/release/release.mk
include deploy/dev/clients.mk
