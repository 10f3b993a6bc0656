# Installation, packaging and compatibility checks. Included by the top-level Makefile.

GO        ?= go
PREFIX    ?= /usr/local
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64
CLIENTS   ?= yes

.PHONY: install dist check-api

install: ## Install waggle and its shell completions under PREFIX (/usr/local).
	@GO="$(GO)" DESTDIR="$(DESTDIR)" deploy/release/install.sh "$(PREFIX)"

dist: ## Write archives, Debian packages, the Helm chart and the clients' packages to dist/. PLATFORMS=linux/amd64 selects platforms.
	@GO="$(GO)" CLIENTS="$(CLIENTS)" deploy/release/dist.sh $(PLATFORMS)

check-api: ### Check that the released names of the Go, TypeScript and Python APIs, commands, flags, variables and routes still exist.
	GO="$(GO)" deploy/test/api-changes.sh
	GO="$(GO)" deploy/release/check-api.sh
	@deploy/dev/ensure-clients.sh
	deploy/test/client-api-changes.sh
	deploy/release/check-client-api.sh
	$(GO) test -C test -vet=off -count=1 -run '^TestCompatibility' ./repotest
