package node_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// release is a line of deploy/test/releases.
type release struct{ version, commit string }

// parseReleases reads "version commit" lines, oldest first; # begins a comment.
func parseReleases(text string) (list []release, err error) {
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
		list = append(list, release{fields[0], fields[1]})
	}
	return list, nil
}

// repository is a clone of this project.
type repository struct{ folder string }

func (r repository) git(arguments ...string) (string, error) {
	command := exec.Command("git", append([]string{"-C", r.folder}, arguments...)...)
	output, err := command.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", strings.Join(arguments, " "), err, output)
	}
	return strings.TrimSpace(string(output)), nil
}

// find returns the commit that a release is built from, as `make test-deploy` finds it.
func (r repository) find(wanted release) (string, error) {
	script, err := filepath.Abs("../deploy/test/find-release.sh")
	if err != nil {
		return "", err
	}
	command := exec.Command(script, wanted.version, wanted.commit)
	command.Dir = r.folder
	output, err := command.Output()
	if err != nil {
		var failed *exec.ExitError
		if errors.As(err, &failed) {
			err = fmt.Errorf("%w: %s", err, failed.Stderr)
		}
		return "", fmt.Errorf("find release %s: %w", wanted.version, err)
	}
	return strings.TrimSpace(string(output)), nil
}

// build makes the program of a release in folder and returns its path. Compiling is much of the upgrade test's time,
// so the release's own packages get no optimization or debug information. Its dependencies come from the build cache.
func (r repository) build(wanted release, folder string) (string, error) {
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

// upgrade is a starting point of TestUpgrade: an earlier release and the state of its database.
type upgrade struct {
	version         string
	old             string // path of the release's binary
	release         schema.Release
	finalized       bool // the old release runs `migrate finalize` before the upgrade
	step            int  // schema version before the upgrade
	migratesAtStart bool // this build applies migrations when it first starts
}

// upgradesFrom returns the starting points of a release: the database it creates and, if that differs, the finalized database.
// It also checks the release's entry in schema.Releases against the binary.
func upgradesFrom(t *testing.T, version, binary string) []upgrade {
	t.Helper()
	i := slices.IndexFunc(schema.Releases, func(r schema.Release) bool { return r.Version == version })
	require.NotEqual(t, -1, i, "schema.Releases does not list %s", version)
	u := upgrade{version: version, old: binary, release: schema.Releases[i]}

	var upgrades []upgrade
	for _, u.finalized = range []bool{false, true} {
		database := pgtest.New(t, pgtest.Empty())
		u.start(t, database.URL, 1)[0].Kill()
		status := statusOf(t, binary, database.URL)
		require.Equal(t, u.release.Needs, status.Build.Needs)
		require.Equal(t, u.release.Knows, status.Build.Knows)
		u.step = status.Database.Current
		u.migratesAtStart = len(statusOf(t, testkit.Program(t), database.URL).Build.Pending) > 0
		upgrades = append(upgrades, u)
		if u.step == u.release.Knows {
			break
		}
	}
	return upgrades
}

// finalizeRejectsOld reports whether this build's finalize raises the floor above what the old release supports.
func (u upgrade) finalizeRejectsOld() bool {
	return slices.ContainsFunc(schema.Steps(), func(s schema.Step) bool {
		return s.Scope == schema.System && s.RaisesFloor && s.Version > u.release.Knows
	})
}

func (u upgrade) hasNewRecordFormat() bool { return schema.RecordKnows > u.release.RecordKnows }

// hasProtocols reports whether the old release serves Kafka and SQS clients on its database.
func (u upgrade) hasProtocols() bool { return u.step >= protocolStep }

// start runs brokers of the old release on an empty database, with the listeners of all its protocols.
func (u upgrade) start(t *testing.T, database string, count int, settings ...string) testkit.Cluster {
	t.Helper()
	c := make(testkit.Cluster, count)
	for i := range c {
		c[i] = testkit.NewMember(t, fmt.Sprintf("broker-%d", i+1), database, settings...)
		if u.hasProtocols() {
			c[i].EnableKafka(t)
			c[i].EnableSQS(t)
		}
		c[i].Build = u.old
		c[i].Launch(t)
		c[i].AwaitListening(t)
	}
	require.Contains(t, c[0].Log.Await(t, `"msg":"listening"`), strconv.Quote(u.version))
	if u.finalized {
		done := migrate(t, u.old, database, "finalize")
		require.Zero(t, done.code, done.stderr)
	}
	return c
}

func TestReleasesAreFoundInTheHistory(t *testing.T) {
	t.Parallel()
	list, err := parseReleases("# a comment\n\n0.1.0 abc # the first\n0.2.0 def\n")
	require.NoError(t, err)
	require.Equal(t, []release{{"0.1.0", "abc"}, {"0.2.0", "def"}}, list)
	_, err = parseReleases("0.1.0 abc\n0.2.0\n")
	require.ErrorContains(t, err, "line 2")

	r := repository{t.TempDir()}
	git := func(arguments ...string) string {
		output, err := r.git(append([]string{"-c", "user.name=test", "-c", "user.email=test@example.com"}, arguments...)...)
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
	for wanted, commit := range map[release]string{{"0.1.0", first}: first, {"0.1.0", aside}: last, {"0.1.0", strings.Repeat("f", 40)}: last} {
		found, err := r.find(wanted)
		require.NoError(t, err)
		require.Equal(t, commit, found)
	}
	_, err = r.find(release{"0.0.9", strings.Repeat("f", 40)})
	require.ErrorContains(t, err, "no commit in the history of this clone is version 0.0.9")

	shallow := repository{t.TempDir()}
	_, err = r.git("clone", "-q", "--depth", "1", "file://"+r.folder, shallow.folder)
	require.NoError(t, err)
	_, err = shallow.find(release{"0.1.0", first})
	require.ErrorContains(t, err, "git fetch --unshallow")
}
