package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPatternsChoosePackagesInTheirOrder(t *testing.T) {
	t.Parallel()
	all := packageList{"./api", "./api/auth", "./apix", "./test/repotest"}
	for _, row := range []struct {
		patterns []string
		want     packageList
	}{
		{[]string{"./api"}, packageList{"./api"}},
		{[]string{"waggle/api/auth", "api/"}, packageList{"./api/auth", "./api"}},
		{[]string{"./api/...", "./api"}, packageList{"./api", "./api/auth"}},
		{[]string{"./..."}, all},
	} {
		chosen, err := all.choose(row.patterns)
		require.NoError(t, err)
		require.Equal(t, row.want, chosen, row.patterns)
	}

	_, err := all.choose([]string{"./api", "./apy"})
	require.ErrorContains(t, err, `no package with tests matches "./apy"`)
}

func TestChangedFilesCountForTheNearestPackageWithTests(t *testing.T) {
	t.Parallel()
	files := map[string]string{"moved/data.txt": "a", "deleted/data.txt": "b", "feature/store/store.go": "package s"}
	for _, folder := range []string{
		"arrived", "deleted", "feature", "moved", "new", "same", "test/repotest", "test/system",
	} {
		files[folder+"/p_test.go"] = testFile("")
	}
	c := newCheckout(t, files)
	changed := func() packageList {
		packages, err := c.packages.changed(t.Context(), c.root)
		require.NoError(t, err)
		return packages
	}
	require.Empty(t, changed())

	c.write("feature/store/store.go", "package store")
	c.write("new/testdata/a \"odd\"\nname", "")
	c.write("test/system/p_test.go", testFile("t.Log()"))
	c.write("bin/ignored", "")
	c.git("mv", "moved/data.txt", "arrived")
	require.NoError(t, os.Remove(filepath.Join(c.root, "deleted/data.txt")))
	require.Equal(t, packageList{"./arrived", "./deleted", "./feature", "./moved", "./new", "./test/system"}, changed())

	c.write("deploy/settings.yml", "")
	require.Contains(t, changed(), repositoryChecks)
}

func TestAPackageThatDoesNotParseIsStillListed(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{"p/p_test.go": "package p\nimport (", "q/q_test.go": "pack"})
	require.Equal(t, packageList{"./p", "./q"}, c.packages)
}
