package repotest_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTagsOfAnImage(t *testing.T) {
	t.Parallel()
	for _, row := range []struct{ version, released, tags string }{
		{"0.1.0", "", "0.1.0 0.1 latest"},
		{"0.2.10", "0.1.0 0.2.9", "0.2.10 0.2 latest"},
		{"0.2.1", "0.2.0 0.3.0", "0.2.1 0.2"},
		{"0.2.1", "0.2.0 0.2.2 0.3.0", "0.2.1"},
		{"0.3.0-rc.1", "0.2.0", "0.3.0-rc.1"},
		{"0.3.0", "0.2.0 0.3.0-rc.1 0.4.0-rc.1", "0.3.0 0.3 latest"},
		{"1.0.0", "10.0.0", "1.0.0 1.0"},
		{"0.2.0", "0.2.0", ""},
	} {
		script := exec.Command("deploy/release/image-tags.sh", row.version)
		script.Stdin = strings.NewReader(strings.ReplaceAll(row.released, " ", "\n"))
		tags, err := script.Output()
		require.Equal(t, row.tags, strings.Join(strings.Fields(string(tags)), " "), "%s after %s", row.version, row.released)
		require.Equal(t, row.tags == "", err != nil)
	}
}

func TestComposeNamesTheVersionThatItBuilds(t *testing.T) {
	t.Parallel()
	compose, err := os.ReadFile("docker-compose.yml")
	require.NoError(t, err)
	version, err := os.ReadFile("version.txt")
	require.NoError(t, err)
	require.Contains(t, string(compose), "VERSION: "+strings.TrimSpace(string(version))+" ")
}
