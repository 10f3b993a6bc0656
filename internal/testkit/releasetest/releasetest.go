// Package releasetest builds earlier releases from this repository's history.
package releasetest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// Release is a line of deploy/test/releases.
type Release struct{ Version, Commit string }

// All returns the releases, oldest first.
func All(t testing.TB) []Release {
	text, err := os.ReadFile(testkit.Path(t, "deploy/test/releases"))
	require.NoError(t, err)
	releases, err := parseReleases(string(text))
	require.NoError(t, err)
	require.NotEmpty(t, releases)
	return releases
}

// Named returns the release with this version, such as "0.4.0".
func Named(t testing.TB, version string) Release {
	releases := All(t)
	index := slices.IndexFunc(releases, func(r Release) bool { return r.Version == version })
	require.NotEqual(t, -1, index, "deploy/test/releases does not list %s", version)
	return releases[index]
}

// Builder returns a function that builds the release once, and returns the path of its program.
func (r Release) Builder(t testing.TB) func() (string, error) {
	home := repositoryIn(t, testkit.Path(t, "."))
	folder := t.TempDir()
	return sync.OnceValues(func() (string, error) { return home.build(r, folder) })
}

// parseReleases reads "version commit" lines, oldest first; # begins a comment.
func parseReleases(text string) (list []Release, err error) {
	number := 0
	for line := range strings.Lines(text) {
		number++
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		if len(fields) != 2 {
			return nil, fmt.Errorf("line %d: %q is not a version and a commit", number, strings.TrimSpace(line))
		}
		list = append(list, Release{fields[0], fields[1]})
	}
	return list, nil
}

// repository is a clone of this project.
type repository struct {
	folder string
	// script is the path of find-release.sh.
	script string
}

func repositoryIn(t testing.TB, folder string) repository {
	return repository{folder: folder, script: testkit.Path(t, "deploy/test/find-release.sh")}
}

func (r repository) git(arguments ...string) (string, error) {
	command := exec.Command("git", append([]string{"-C", r.folder}, arguments...)...)
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(arguments, " "), err, output)
	}
	return strings.TrimSpace(string(output)), nil
}

// find returns the commit that a release is built from, as `make test-deploy` finds it.
func (r repository) find(wanted Release) (string, error) {
	command := exec.Command(r.script, wanted.Version, wanted.Commit)
	command.Dir = r.folder
	output, err := command.Output()
	if err != nil {
		var failed *exec.ExitError
		if errors.As(err, &failed) {
			err = fmt.Errorf("%w: %s", err, failed.Stderr)
		}
		return "", fmt.Errorf("find release %s: %w", wanted.Version, err)
	}
	return strings.TrimSpace(string(output)), nil
}

// build makes the program of a release in folder and returns its path. Compiling is much of the upgrade test's time,
// so the release's own packages get no optimization or debug information. Its dependencies come from the build cache.
func (r repository) build(wanted Release, folder string) (string, error) {
	commit, err := r.find(wanted)
	if err != nil {
		return "", err
	}

	source := filepath.Join(folder, commit)
	if err := os.MkdirAll(source, 0o755); err != nil {
		return "", err
	}
	archive := filepath.Join(folder, commit+".tar")
	if _, err := r.git("archive", "--output", archive, commit); err != nil {
		return "", err
	}
	for _, command := range []*exec.Cmd{
		exec.Command("tar", "-xf", archive, "-C", source),
		exec.Command("go", "build", "-buildvcs=false", "-gcflags=waggle/...=-N -l -dwarf=false", "-ldflags=-s -w",
			"-o", filepath.Join(source, "waggle-release"), "."),
	} {
		command.Dir = source
		if output, err := command.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%s: %w: %s", command, err, output)
		}
	}
	return filepath.Join(source, "waggle-release"), nil
}
