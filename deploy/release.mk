# Installation, packaging and compatibility checks. Included by the top-level Makefile.

GO        ?= go
PREFIX    ?= /usr/local
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

.PHONY: install dist check-api test-install

install: ## Install waggle and its shell completions under PREFIX (/usr/local).
	@GO="$(GO)" DESTDIR="$(DESTDIR)" deploy/install.sh "$(PREFIX)"

dist: ## Write archives, Debian packages and checksums to dist/. PLATFORMS=linux/amd64 selects platforms.
	@GO="$(GO)" deploy/dist.sh $(PLATFORMS)

check-api: ## Check that the released Go API, commands, flags, variables and routes still exist.
	GO="$(GO)" deploy/test/api-changes.sh
	GO="$(GO)" deploy/check-api.sh
	$(GO) test -count=1 -run '^TestCompatibility' ./internal/repotest

test-install: postgres ## Test make install, the archive, the Debian package and use as a Go module.
	@GO="$(GO)" deploy/test/install.sh
