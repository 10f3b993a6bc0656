# The TypeScript and Python clients. Included by the top-level Makefile. Only these targets, check-api and dist need Node.js and Python.

PYTHON_TOOLS := $(CURDIR)/bin/clients/current/bin
WITH_BROKERS := $(CURDIR)/deploy/test/with-brokers.sh

.PHONY: client-tools check-clients test-clients test-manual test-frameworks test-client-guards fuzz-clients bench-clients

client-tools:
	@deploy/dev/ensure-clients.sh
	@cd clients/typescript && rm -rf dist && npm run --silent build

check-clients: client-tools ## Check the TypeScript client with tsc and Biome, and the Python client with mypy and Ruff.
	cd clients/typescript && npm run --silent check
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check && $(PYTHON_TOOLS)/ruff check && $(PYTHON_TOOLS)/mypy

test-clients: build postgres client-tools ## Test the TypeScript and Python clients, their packages, and the workers of all three languages.
	cd clients/typescript && $(WITH_BROKERS) npm test --silent
	cd clients/python && $(WITH_BROKERS) $(PYTHON_TOOLS)/pytest -q
	cd clients/python && $(WITH_BROKERS) ../../bin/clients/oldest/bin/pytest -q -m 'not slow'
	$(WITH_BROKERS) deploy/test/install-clients.sh
	WAGGLE_TEST_CLIENTS=1 $(GO) test -C test -vet=off -count=1 -timeout 15m ./clienttest

test-manual: postgres client-tools ## Follow the tutorial and the job recipes in Go, TypeScript and Python. Installs their packages.
	PATH="$(PYTHON_TOOLS):$$PATH" WAGGLE_TEST_MANUAL=1 $(GO) test -C test -count=1 -timeout 15m \
		-run '^TestThe(Tutorial|Recipes|ConceptsAndRecipes|ManualShows)' ./repotest $(ARGS)

test-frameworks: build postgres client-tools ## Test these clients in real web servers, bundlers and ORMs. Installs them.
	$(WITH_BROKERS) deploy/test/typescript-frameworks.sh
	$(WITH_BROKERS) deploy/test/python-frameworks.sh

test-client-guards: build postgres client-tools ## The same as test-guards for these clients. ONLY=python selects tables.
	WAGGLE_TEST_GUARDS=1 $(WITH_BROKERS) $(GO) test -C test -count=1 -timeout 90m -v \
		-run '^TestEveryClientChangeIsCaught$$/$(ONLY)' ./repotest/guards $(ARGS)

FUZZSECONDS ?= 30

fuzz-clients: build postgres client-tools ## Fuzz each parser of these clients for FUZZSECONDS (30).
	cd clients/typescript && WAGGLE_FUZZ_SECONDS=$(FUZZSECONDS) $(WITH_BROKERS) node --test --test-name-pattern fuzz test/*.test.js
	cd clients/python && WAGGLE_FUZZ_SECONDS=$(FUZZSECONDS) $(WITH_BROKERS) $(PYTHON_TOOLS)/pytest -q -k fuzz

bench-clients: postgres client-tools ## Benchmark the workers and producers of all three languages.
	WAGGLE_TEST_CLIENTS=1 $(GO) test -C test -run xxx -bench . -benchtime 1x -timeout 30m ./clienttest
