# The TypeScript and Python clients. Included by the top-level Makefile. Only these targets, check-api and dist need Node.js and Python.

PYTHON_TOOLS := $(CURDIR)/bin/clients/current/bin
WITH_BROKERS := $(CURDIR)/deploy/test/with-brokers.sh
# The example in both languages, as a path from either client's folder.
EXAMPLE      := ../../examples/polyglot
REVIEW       := ../../examples/review
BENCHMARK    := ../../test/featurebench/program
PEERS        := ../../test/peers

.PHONY: client-tools check-clients fuzz-clients bench-clients

# If the list of source files has changed, the build starts from nothing, so that no stale output stays.
client-tools:
	@deploy/dev/ensure-clients.sh
	@find clients/typescript/src -type f | sort >bin/clients/sources.new
	@cmp -s bin/clients/sources.new bin/clients/sources || rm -rf clients/typescript/dist
	@mv bin/clients/sources.new bin/clients/sources
	@cd clients/typescript && npm run --silent build

check-clients: client-tools ### Check the TypeScript client with tsc and Biome, and the Python client with mypy and Ruff.
	cd clients/typescript && npm run --silent check
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check && $(PYTHON_TOOLS)/ruff check && $(PYTHON_TOOLS)/mypy
	cd clients/typescript && npx tsc --project $(EXAMPLE) && npx biome ci --error-on-warnings --config-path . $(EXAMPLE)/*.mts
	cd clients/typescript && npx tsc --project $(REVIEW) && npx biome ci --error-on-warnings --config-path . $(REVIEW)/*.mts
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check $(REVIEW) && $(PYTHON_TOOLS)/ruff check $(REVIEW)
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check $(EXAMPLE) && $(PYTHON_TOOLS)/ruff check $(EXAMPLE) && \
		MYPYPATH=src $(PYTHON_TOOLS)/mypy $(EXAMPLE)
	cd clients/typescript && npx tsc --project $(BENCHMARK) && npx biome ci --error-on-warnings --config-path . $(BENCHMARK)/*.mts
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check $(BENCHMARK) && $(PYTHON_TOOLS)/ruff check $(BENCHMARK) && \
		MYPYPATH=src $(PYTHON_TOOLS)/mypy $(BENCHMARK)
	cd clients/typescript && npx biome ci --error-on-warnings --config-path . $(PEERS)/typescript/*.js
	cd clients/python && $(PYTHON_TOOLS)/ruff format --check $(PEERS)/python && $(PYTHON_TOOLS)/ruff check $(PEERS)/python

FUZZSECONDS ?= 30

fuzz-clients: build postgres client-tools ### Fuzz each parser of these clients for FUZZSECONDS (30).
	cd clients/typescript && WAGGLE_FUZZ_SECONDS=$(FUZZSECONDS) $(WITH_BROKERS) node --test --test-name-pattern fuzz test/*.test.js
	cd clients/python && WAGGLE_FUZZ_SECONDS=$(FUZZSECONDS) $(WITH_BROKERS) $(PYTHON_TOOLS)/pytest -q -k fuzz

bench-clients: build postgres client-tools ### Time each feature through Go, Python, TypeScript and the CLI. ONLY=kv selects rows.
	@cd clients/typescript && npx tsc --project $(BENCHMARK)
	@$(GO) build -C test -buildvcs=false -o ../bin/featurebench ./featurebench
	@$(GO) build -C test -buildvcs=false -o ../bin/featurebench-program ./featurebench/program
	@BROKER_COUNT=1 $(WITH_BROKERS) bin/featurebench -only '$(ONLY)' $(ARGS)
