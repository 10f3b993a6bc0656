package repotest_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheClientsHaveTheBrokersVersion(t *testing.T) {
	t.Parallel()
	version := strings.TrimSpace(readFile(t, "version.txt"))

	for _, name := range []string{"clients/typescript/package.json", "clients/typescript/package-lock.json"} {
		var manifest struct{ Version string }
		require.NoError(t, json.Unmarshal([]byte(readFile(t, name)), &manifest))
		require.Equal(t, version, manifest.Version, name)
	}
	require.Contains(t, readFile(t, "clients/python/pyproject.toml"), "\nversion = \""+version+"\"\n")

	for name, sdk := range map[string]string{
		"client/call.go": "waggle-go",
		"clients/python/src/waggle/_transport.py": "waggle-python",
		"clients/typescript/src/transport.ts":     "waggle-typescript",
	} {
		require.True(t, strings.Contains(readFile(t, name), `"`+sdk+"/"+version+`"`), "the user agent in %s", name)
	}
}
