package testkit

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"waggle/internal/testkit/longtest"

	"github.com/gofrs/flock"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

var (
	// programFolder holds this test process's link to the program. Main creates and removes it.
	programFolder string

	moduleRoot   = sync.OnceValues(findModuleRoot)
	builtProgram = sync.OnceValues(buildProgram)
)

// Main runs a package's tests, fails them if they leave a goroutine behind, and exits. Call it from TestMain in every
// package that starts broker processes.
func Main(m goleak.TestingM) { os.Exit(run(m)) }

func run(m goleak.TestingM) int {
	var err error
	programFolder, err = os.MkdirTemp("", "waggle-testkit-")
	if err != nil {
		fmt.Fprintln(os.Stderr, "create a folder for the program:", err)
		return 1
	}
	defer func() { _ = os.RemoveAll(programFolder) }()

	if code := m.Run(); code != 0 {
		return code
	}
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// Program returns the path of the waggle executable, which the first call builds from this checkout. It is built
// without the race detector, which runs in each package's in-process tests. With -short, it skips the test.
func Program(t testing.TB) string {
	t.Helper()
	longtest.SkipIfShort(t)
	path, err := builtProgram()
	require.NoError(t, err)
	return path
}

// Path returns the absolute path of a file, given its slash-separated path from the repository root.
func Path(t testing.TB, name string) string {
	t.Helper()
	root, err := moduleRoot()
	require.NoError(t, err)
	return filepath.Join(root, filepath.FromSlash(name))
}

func findModuleRoot() (string, error) {
	folder, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "waggle").Output()
	if err != nil {
		return "", fmt.Errorf("find the module: %w", err)
	}
	return strings.TrimSpace(string(folder)), nil
}

// buildProgram builds to a path that all packages of a checkout share, because the go command skips linking when its
// output is up to date. The private hard link keeps the program unchanged if another process rebuilds it.
func buildProgram() (string, error) {
	if programFolder == "" {
		return "", errors.New("call testkit.Main from this package's TestMain")
	}
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}

	checkout := sha256.Sum256([]byte(root))
	sharedFolder := filepath.Join(os.TempDir(), fmt.Sprintf("waggle-program-%d-%x", os.Getuid(), checkout[:6]))
	if err := os.MkdirAll(sharedFolder, 0o700); err != nil {
		return "", err
	}
	lock := flock.New(filepath.Join(sharedFolder, "lock"))
	if err := lock.Lock(); err != nil {
		return "", fmt.Errorf("lock %s: %w", sharedFolder, err)
	}
	defer func() { _ = lock.Unlock() }()

	shared := filepath.Join(sharedFolder, "waggle")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", shared, "waggle")
	build.Dir = root
	if output, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the program: %w\n%s", err, output)
	}

	private := filepath.Join(programFolder, "waggle")
	return private, os.Link(shared, private)
}
