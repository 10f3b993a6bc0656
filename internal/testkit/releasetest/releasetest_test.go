package releasetest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleasesAreFoundInTheHistory(t *testing.T) {
	t.Parallel()
	list, err := parseReleases("# a comment\n\n0.1.0 abc # the first\n0.2.0 def\n")
	require.NoError(t, err)
	require.Equal(t, []Release{{"0.1.0", "abc"}, {"0.2.0", "def"}}, list)
	_, err = parseReleases("0.1.0 abc\n0.2.0\n")
	require.ErrorContains(t, err, "line 2")

	r := repositoryIn(t, t.TempDir())
	git := func(arguments ...string) string {
		author := []string{"-c", "user.name=test", "-c", "user.email=test@example.com"}
		output, err := r.git(append(author, arguments...)...)
		require.NoError(t, err)
		return output
	}
	git("init", "-q", "-b", "main")
	commit := func(version string) string {
		require.NoError(t, os.WriteFile(filepath.Join(r.folder, "version.txt"), []byte(version+"\n"), 0o600))
		git("add", "-A")
		git("commit", "-q", "--allow-empty", "-m", version)
		return git("rev-parse", "HEAD")
	}
	first := commit("0.1.0")
	last := commit("0.1.0")
	git("checkout", "-q", "-b", "rewritten")
	aside := commit("0.1.0")
	git("checkout", "-q", "main")
	commit("0.2.0")
	for wanted, commit := range map[Release]string{
		{"0.1.0", first}: first, {"0.1.0", aside}: last, {"0.1.0", strings.Repeat("f", 40)}: last,
	} {
		found, err := r.find(wanted)
		require.NoError(t, err)
		require.Equal(t, commit, found)
	}
	_, err = r.find(Release{"0.0.9", strings.Repeat("f", 40)})
	require.ErrorContains(t, err, "no commit in the history of this clone is version 0.0.9")

	shallow := repositoryIn(t, t.TempDir())
	_, err = r.git("clone", "-q", "--depth", "1", "file://"+r.folder, shallow.folder)
	require.NoError(t, err)
	_, err = shallow.find(Release{"0.1.0", first})
	require.ErrorContains(t, err, "git fetch --unshallow")
}
