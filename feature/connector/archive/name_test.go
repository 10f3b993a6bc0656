package archive

import (
	"math/rand/v2"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var safeFolder = regexp.MustCompile(`^[A-Za-z0-9%~-][A-Za-z0-9%~._-]{0,199}$`)

// checkFolder requires a safe folder from which the name can be recovered, unless it was shortened.
func checkFolder(t *testing.T, name string) {
	folder := folderName(name)
	require.Regexp(t, safeFolder, folder)
	if strings.Contains(folder, "~") {
		require.NotEqual(t, folder, folderName(name+"x"))
		return
	}

	recovered, err := url.PathUnescape(folder)
	require.NoError(t, err)
	require.Equal(t, name, recovered)
}

func TestAnyNameHasASafeFolder(t *testing.T) {
	t.Parallel()
	pieces := []string{"", ".", "..", "/", "\\", "%2F", "~", "_", " ", "\n", "é", "+", "?", strings.Repeat("a", 70)}
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		var name strings.Builder
		for range random.IntN(12) {
			name.WriteString(pieces[random.IntN(len(pieces))])
		}
		checkFolder(t, name.String())
	}
}

func FuzzFolderName(f *testing.F) {
	f.Add("../a/b")
	f.Fuzz(checkFolder)
}
