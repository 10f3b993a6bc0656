# `make` lists the targets.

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
GOTESTSUM   = $(TOOL) gotest.tools/gotestsum
STATICCHECK = $(TOOL) honnef.co/go/tools/cmd/staticcheck -checks inherit,SA9003

# The PostgreSQL installations and the packages that test-postgres covers.
PG          ?= $(patsubst %/bin/postgres,%,$(wildcard /usr/lib/postgresql/*/bin/postgres /usr/pgsql-*/bin/postgres))
PG_PACKAGES ?= ./pg/... ./broker/... ./conformance

# The race detector needs a C compiler; on 2 cores more than two test binaries at once only wait for each other.
# -race also turns on pointer checks, which make some libraries many times slower.
RACE_FLAGS := -race '-gcflags=all=$(COMPILER_FLAGS) -d=checkptr=0' '-gcflags=waggle/...=$(COMPILER_FLAGS)'
RACE := $(if $(shell command -v "$$($(GO) env CC)" 2>/dev/null),$(RACE_FLAGS))

# FULL=1 uses the race detector only for these packages, which share the most memory between goroutines.
RACE_PACKAGES := ./broker/internal/... ./client/... ./internal/feature/directwrite ./internal/lib/... \
	./internal/storage/objectread ./leader ./mesh/...
OTHER_PACKAGES = $(filter-out $(shell $(GO) list $(RACE_PACKAGES)),$(shell $(GO) list ./...))
TEST_SHUFFLED  = $(GOTESTSUM) --format pkgname-and-test-fails -- -vet=off -p 2 -shuffle=on -timeout 30m

# By default, every process that is built with -race sleeps for a second before it exits.
export GORACE ?= atexit_sleep_ms=0

.DEFAULT_GOAL := help
.PHONY: help build up image compose-roll test test-long test-connectors test-deploy test-failover test-growth test-guards test-modules test-kafka test-kafka-java test-kubernetes test-leader test-net test-objects test-plans test-postgres test-proxies test-race test-restore test-scale test-sqs test-stress test-trips test-upgrade check docs fuzz bench bench-kafka-java bench-load bench-objects bench-peers bench-scale clean postgres

help: ## List the targets.
	@sed -n 's/^\([a-z-]*\):.*## /\1\t/p' $(MAKEFILE_LIST) | while IFS="$$(printf '\t')" read -r name text; do \
		printf '  make %-18s %s\n' "$$name" "$$text"; done

up: build postgres ## Run three brokers on a private PostgreSQL in the foreground; data in .waggle. ARGS="--brokers 5" passes flags on.
	@exec bin/waggle dev $(ARGS)

build: ## Build bin/waggle.
	@$(GO) build -buildvcs=false -o bin/waggle .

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

# The quick tests keep their databases in memory if 6 GB are free, as do OTHER_PACKAGES with FULL=1.
# Runs with the race detector stay on disk, where commits take real time.
IN_MEMORY = $(shell df -Pk /dev/shm 2>/dev/null | awk 'NR == 2 && $$4 > 6000000 { print $$6 }')

TEST_QUICK = WAGGLE_PGTEST_DIR=$(IN_MEMORY) $(GOTESTSUM) --format pkgname-and-test-fails --hide-summary skipped \
	--packages=./... -- -short -vet=off -p 4 -timeout 20m

# A failed test is never rerun: a lost message or a data race may show only once.
test: postgres ## Run the quick tests on a private PostgreSQL. FULL=1 runs all, with the race detector for the data plane and the Go client.
ifeq ($(filter-out 0,$(FULL)),)
	$(TEST_QUICK)
	cd test && $(TEST_QUICK)
	@echo "*** NOT INCLUDED: the race detector, slow tests and most tests with broker processes; run 'make test FULL=1'" >&2
else
	@$(if $(RACE),,echo '*** SKIPPED: the race detector, because there is no C compiler (install gcc)' >&2)
	@WAGGLE_PGTEST_DIR=$(IN_MEMORY) $(TEST_SHUFFLED) $(OTHER_PACKAGES)
	cd test && WAGGLE_PGTEST_DIR=$(IN_MEMORY) $(TEST_SHUFFLED) ./...
	$(TEST_SHUFFLED) $(RACE) $(RACE_PACKAGES)
endif
	@echo "*** NOT INCLUDED: the test-* targets (see 'make help')" >&2

test-race: postgres ## Run all tests with the race detector. Requires a C compiler.
	$(TEST_SHUFFLED) $(RACE_FLAGS) ./...
	cd test && $(TEST_SHUFFLED) $(RACE_FLAGS) ./...

# test/triptest is left to test-trips: with the race detector, its hundreds of clients starve the brokers.
TEST_LONG = WAGGLE_TEST_LONG=1 $(GOTESTSUM) --format pkgname-and-test-fails -- $(RACE) -vet=off -p 1 -timeout 30m \
	$$(grep -rl --include='*_test.go' --exclude-dir=test --exclude-dir=triptest 'longtest\.Require' . | xargs -n 1 dirname | sort -u)

test-long: postgres ## Run the packages that have long scenarios, with those scenarios enabled.
	$(TEST_LONG)
	cd test && $(TEST_LONG)

# The packages that test-stress runs (by default, those with real brokers), how often, and beside how many busy processes.
PACKAGES ?= ./broker/... ./node ./api ./internal/frontend/... ./internal/feature/... ./client/... ./engine/... ./cli ./leader ./conformance ./bench ./test/browsertest
COUNT    ?= 3
LOAD     ?= $(shell getconf _NPROCESSORS_ONLN)

# $(call stress,MODULE,PACKAGES) repeats the tests of these packages, if there are any.
stress = $(if $2,$(GO) test -C $1 $(RACE) -vet=off -p 1 -shuffle=on -count=$(COUNT) -timeout $$(($(COUNT) * 60))m \
	-exec "'$(CURDIR)/deploy/dev/with-cpu-load.sh' '$(LOAD)'" $2 $(ARGS))

test-stress: postgres ## Repeat tests beside CPU load, to find flaky ones: PACKAGES=./broker COUNT=3 LOAD=2. ARGS passes test flags.
	@case '$(COUNT)' in ''|0*|*[!0-9]*) echo "COUNT is '$(COUNT)'; set it to a number of runs, 1 or more" >&2; exit 2;; esac
	$(call stress,.,$(filter-out ./test/%,$(PACKAGES)))
	$(call stress,test,$(patsubst ./test/%,./%,$(filter ./test/%,$(PACKAGES))))

test-guards: postgres ## Remove guards one at a time and check that a test fails for each. ONLY=kv selects a table.
	WAGGLE_TEST_GUARDS=1 $(GO) test -C test -count=1 -timeout 4h -v -run '^TestEveryChangeIsCaught$$/$(ONLY)' ./repotest/guards $(ARGS)

test-trips: postgres ## Count the database round trips of each message path on three brokers. ONLY=kafka selects a path.
	WAGGLE_TEST_LONG=1 $(GO) test -C test -count=1 -timeout 30m -v -run '/$(if $(ONLY),^$(ONLY)$$)' ./triptest

test-growth: postgres ## Count database pages at a usual size, at ten times that, and under a held snapshot. ONLY=Snapshot selects.
	WAGGLE_TEST_GROWTH=1 WAGGLE_PGTEST_DIR=$(IN_MEMORY) $(GO) test -C test -vet=off -count=1 -timeout 30m -v \
		-parallel 3 -run '$(ONLY)' ./growthtest $(ARGS)

test-modules: postgres ## Vet and test the separate modules deploy/kubernetes and bench/peers.
	$(GO) -C deploy/kubernetes vet .
	$(GO) -C deploy/kubernetes test .
	$(GO) -C bench/peers vet ./...
	$(GO) -C bench/peers test -run 'TestTheLedger|TestTheTable|TestTheProxy|TestJobFlags' ./...

test-deploy: build ## Test the image, compose and its overlays under load. Requires Docker, or root to install it. SKIP_CONTAINERS=1 runs without it.
	@deploy/test/deploy.sh

test-kubernetes: build ## Test the manifests on a local three-node cluster. Requires root on Debian.
	@deploy/test/kubernetes.sh

test-net: postgres ## Test network partitions and packet loss in namespaces. Requires root on Linux, iproute2 and iptables.
	@deploy/dev/can-test-net.sh
	WAGGLE_TEST_NET=1 $(GO) test -count=1 -timeout 15m -v -run '^TestNetwork$$' ./node

test-connectors: postgres ## Test the connectors against real servers and webhook libraries. Installs them.
	@deploy/dev/ensure-rabbitmq.sh
	@deploy/dev/ensure-seaweedfs.sh
	@deploy/dev/ensure-webhook-signers.sh
	WAGGLE_TEST_CONNECTORS=1 WAGGLE_TEST_LONG=1 $(GO) test -count=1 -timeout 20m -v \
		-run '^(TestReal.*|Test.*APeerRestart|TestRabbitMQ.*)$$' ./internal/feature/connector/...

test-proxies: postgres ## Test the documented proxy configurations and Varnish. Installs the proxies.
	programs=$$(deploy/dev/ensure-proxies.sh) && PATH=$$programs:$$PATH \
		WAGGLE_TEST_PROXIES=1 $(GO) test -C test -count=1 -v ./proxytest

test-kafka: postgres ## Test real Kafka clients, the snippets of docs/clients/kafka.md and franz-go's own suite. Installs the clients.
	@deploy/dev/ensure-kafka-clients.sh
	WAGGLE_TEST_KAFKA=1 $(GO) test -count=1 -timeout 30m -parallel 6 -v \
		-run '^(TestRealClients|TestLibrdkafka.*|TestTheDocumentedSnippetsRun|TestFranzGoIntegrationSuite|TestLagExporter|TestNoBrokerOmitsALeaderOfAnother|TestClientsFollowTheNodeIDsThroughAnUpgradeAndBack)$$' ./internal/frontend/kafka/e2e

test-kafka-java: postgres ## Test Kafka's Java clients, tools and frameworks, and compare with Apache Kafka. Installs them. ONLY=Streams selects tests.
	$(if $(ONLY),,@deploy/dev/ensure-kafka-java.sh)
	WAGGLE_TEST_KAFKA_JAVA=1 $(GO) test -count=1 -timeout 60m -p 1 -v -run '$(ONLY)' \
		./internal/frontend/kafka/javatest/... $(wildcard ./internal/frontend/kafka/difftest) $(ARGS)

test-sqs: postgres ## Test real SQS clients and the snippets of docs/clients/sqs.md. Installs the clients.
	@deploy/dev/ensure-sqs-clients.sh
	WAGGLE_TEST_SQS=1 $(GO) test -count=1 -timeout 30m -parallel 6 -v \
		-run '^(TestRealClients|TestSQSConsumer|TestCelery|TestTheDocumentedSnippetsRun)$$' ./internal/frontend/sqs/e2e

test-failover: postgres ## Test database failovers under audited load: a synchronous standby that is cut off, and Patroni.
	@deploy/patroni/ensure.sh
	WAGGLE_TEST_FAILOVER=1 $(GO) test -count=1 -timeout 30m -v -run '^(TestACutOffStandbyIsPromoted|TestPatroniFailover)$$' ./node

test-restore: postgres ## Restore the database in each way under audited load. ONLY=cold_copy/direct selects; PROGRAM=PATH tests another build.
	pgbouncer=$$(deploy/dev/ensure-pgbouncer.sh) && PATH=$$pgbouncer:$$PATH \
		WAGGLE_TEST_RESTORE=1 WAGGLE_TEST_RESTORE_PROGRAM='$(abspath $(PROGRAM))' \
		$(GO) test -C test -count=1 -timeout 60m -v -run '^TestRestore$$/$(ONLY)' ./restoretest

test-scale: postgres ## Grow a cluster to 12 brokers, and to 30 behind PgBouncer, under audited load. ONLY=Stock selects.
	pgbouncer=$$(deploy/dev/ensure-pgbouncer.sh) && PATH=$$pgbouncer:$$PATH \
		WAGGLE_TEST_SCALE=1 $(GO) test -C test -vet=off -count=1 -timeout 30m -v -run '$(ONLY)' ./scaletest

test-objects: postgres ## Test tiered storage and direct writes under faults, on a mock and on SeaweedFS. ONLY=mock/outage selects.
	@deploy/dev/ensure-seaweedfs.sh
	WAGGLE_TEST_OBJECTS=1 WAGGLE_TEST_CONNECTORS=1 $(GO) test -C test -count=1 -timeout 30m -parallel 6 -v \
		-run '^TestScenarios$$/$(ONLY)' ./objecttest

test-plans: ## Check the plan of every statement on PostgreSQL 18, which it installs unless PG18 names its directory.
	@prefix=$(or $(PG18),$$(deploy/dev/ensure-postgres-18.sh)) && WAGGLE_PGTEST_DIR=$(IN_MEMORY) \
		deploy/dev/each-postgres.sh "$$prefix" $(GO) test -C test -vet=off -count=1 ./plantest $(ARGS)

test-postgres: ## Run the pg, broker and conformance tests on each installation in PG="/usr/lib/postgresql/17 ...". ARGS passes test flags.
	@deploy/dev/each-postgres.sh "$(PG)" $(GO) test -vet=off -count=1 -p 2 -timeout 20m $(PG_PACKAGES) $(ARGS)

test-upgrade: postgres ## Upgrade and roll back under load from each release in deploy/test/releases.
	WAGGLE_TEST_UPGRADE=1 $(GOTESTSUM) --format standard-verbose --packages=./node -- -count=1 -timeout 30m -run '^TestUpgrade$$'

# Measured without the race detector: the numbers are promises about the program.
test-leader: postgres ## Measure leader failover times and run the election soak test. Requires an idle machine.
	WAGGLE_TEST_LEADER=1 $(GO) test -count=1 -timeout 20m -v -run 'TestHandOverTimes' ./node
	WAGGLE_TEST_LEADER=1 $(GO) test $(RACE) -count=1 -timeout 10m -v -run 'TestLeadersInALongBadTime' ./leader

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
	$(GO) test -vet=off ./codes ./doctor -run '^TestDocument$$' -update
	UPDATE_DOCS=1 $(GO) test -vet=off -count=1 -p 1 ./broker ./broker/internal/options ./api ./cli -run '^TestReferenceOf'
	UPDATE_DOCS=1 WAGGLE_TEST_LONG=1 $(GO) test -C test -vet=off ./repotest -update -update-docs \
		-run '^TestReferenceOf|^TestTheGridsOf|^TestAlertRules$$/the_documents'

# How long each target is fuzzed, and which packages' targets.
FUZZTIME ?= 30s
IN       ?= ./...

fuzz: ## Fuzz every target for FUZZTIME (30s). IN=./api/... selects packages. Failing inputs go to testdata/fuzz.
	@GO=$(GO) deploy/dev/fuzz.sh $(FUZZTIME) $(patsubst %/...,%,$(IN))

bench: build postgres ## Benchmark push and drain. ARGS selects other scenarios.
	bin/waggle bench budget $(or $(ARGS),--rows push1 --rows push1wide --rows push100 --rows drain100)

bench-objects: postgres ## Measure tiered storage and direct writes. Installs Kafka's tools. ONLY=Direct selects; ARGS: see test/objecttest/doc.go.
	@deploy/dev/ensure-seaweedfs.sh
	WAGGLE_TEST_CONNECTORS=1 WAGGLE_TEST_KAFKA_JAVA=1 $(GO) test -C test -timeout 60m -run '^$$' \
		-bench '.*$(ONLY)' -benchtime 1x ./objecttest $(ARGS)

bench-load: postgres ## Measure a restart under 5,000 polls, and a quiet caller beside floods. ONLY=Flood/tenant selects.
	$(GO) test -C test -vet=off -timeout 30m -run '^$$' -bench '.*$(ONLY)' -benchtime 1x ./loadtest $(ARGS)

bench-scale: postgres ## Measure the cost of a job and of an idle broker with 3, 12 and 30 brokers. ONLY=12 selects; ARGS=-v lists statements.
	$(GO) test -C test -vet=off -timeout 30m -run '^$$' -bench 'Brokers/$(ONLY)' -benchtime 1x ./scaletest $(ARGS)

bench-kafka-java: postgres ## Compare with Apache Kafka, using its performance tools. BASELINE=PATH adds another build; ARGS: see docs/reference/kafka.md.
	WAGGLE_TEST_KAFKA_JAVA=1 $(GO) test ./internal/frontend/kafka/javatest -run '^$$' -bench PerfTools -benchtime 1x \
		-baseline='$(abspath $(BASELINE))' $(ARGS)

bench-peers: build ## Compare with River, NATS, RabbitMQ, Redis and a plain table. ARGS passes flags.
	cd bench/peers && $(GO) run . -waggle ../../bin/waggle $(ARGS)

clean: ## Remove bin/, dist/ and the shared test servers. Data in .waggle is kept.
	rm -rf bin dist "/dev/shm/waggle-pgtest-$$(id -u)"-*
	rm -rf "$${TMPDIR:-/tmp}/waggle-pgtest-$$(id -u)"-* "$${TMPDIR:-/tmp}/waggle-program-$$(id -u)"-*
	rm -rf "$${TMPDIR:-/tmp}/waggle-ports-$$(id -u)"

postgres:
	@deploy/dev/ensure-postgres.sh

include deploy/release/release.mk
include deploy/dev/clients.mk
