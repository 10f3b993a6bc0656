package repotest_test

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// maxManualWords bounds the pages that are read from start to end.
const maxManualWords = 55_000

func TestTheIndexListsEveryPage(t *testing.T) {
	t.Parallel()
	index := readFile(t, "docs/README.md")
	for _, page := range documents(t) {
		name, isInDocs := strings.CutPrefix(page.path, "docs/")
		if folder := path.Dir(name); isInDocs && folder != "." {
			assert.True(t, strings.Contains(index, "("+name+")"), "add %s to docs/README.md", name)
		}
	}
}

func TestTheManualStaysShort(t *testing.T) {
	t.Parallel()
	forLookUp := []string{"docs/reference", "docs/internals"}
	words := 0
	for _, page := range documents(t) {
		if strings.HasPrefix(page.path, "docs/") && !slices.Contains(forLookUp, path.Dir(page.path)) {
			words += len(strings.Fields(page.text))
		}
	}
	require.LessOrEqual(t, words, maxManualWords, "say each thing once, and link to it")
}

func TestTheArchitectureStaysATour(t *testing.T) {
	t.Parallel()
	words := strings.Fields(readFile(t, "docs/internals/architecture.md"))
	require.LessOrEqual(t, len(words), 2500, "move what concerns one package to its doc.go")
}
