package conformance

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/porttest"
)

// What the suite is to judge. Without addresses it starts brokers of this repository.
var (
	urls       = flag.String("urls", os.Getenv("WAGGLE_CONFORMANCE_URLS"), "brokers to judge, with commas between")
	tenantURLs = flag.String("tenant-urls", os.Getenv("WAGGLE_CONFORMANCE_TENANT_URLS"), "brokers with QUEEN_TENANCY_HEADER=true")
	jwtURLs    = flag.String("jwt-urls", os.Getenv("WAGGLE_CONFORMANCE_JWT_URLS"),
		"brokers with JWT_ENABLED=true, HS256, -jwt-secret and public metrics")
	jwtSecret = flag.String("jwt-secret", "conformance-secret-of-32-bytes-at-least", "the secret that those know")
)

// The three kinds of server that the contract speaks of. Each is started when a test first asks for it.
var (
	plainServer  = &lazyServer{urls: urls}
	tenantServer = &lazyServer{urls: tenantURLs, settings: []string{
		"QUEEN_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=1",
		"WAGGLE_SCHEMA=tenants", // so that every run covers a database without the default schema
	}}
	jwtServer = &lazyServer{urls: jwtURLs, settings: []string{"JWT_ENABLED=true", "WAGGLE_PUBLIC_METRICS=true"}}
)

func TestMain(m *testing.M) {
	flag.Parse()
	code := m.Run()
	run := &runTB{}
	if code == 0 && wholeSuite() {
		for _, missing := range visited.missing() {
			run.Errorf("no test of the suite has called %s", missing)
		}
	}
	lifetime.end()
	if code == 0 && (run.failed || lifetime.failed) {
		code = 1
	}
	os.Exit(code)
}

func wholeSuite() bool {
	for _, name := range []string{"test.run", "test.skip", "test.list", "test.fuzz"} {
		if f := flag.Lookup(name); f != nil && f.Value.String() != "" {
			return false
		}
	}
	return *urls == "" || *tenantURLs != "" && *jwtURLs != ""
}

type lazyServer struct {
	urls     *string
	settings []string
	once     sync.Once
	ready    *server
	err      error
}

// get returns the server. Where addresses were given for another kind only, the test is left out and says so.
func (l *lazyServer) get(t *testing.T) *server {
	t.Helper()
	l.once.Do(func() {
		switch {
		case *l.urls != "":
			l.ready = newServer(strings.Split(*l.urls, ","))
		case *urls == "":
			l.ready, l.err = startBrokers(l.settings)
		}
	})
	require.NoError(t, l.err)
	if l.ready == nil {
		t.Skip("no addresses of such brokers were given: see the flags -urls, -tenant-urls and -jwt-urls")
	}
	return l.ready
}

// runTB lets what needs a test live as long as the whole run.
type runTB struct {
	testing.TB
	mu       sync.Mutex // guards what follows
	cleanups []func()
	failed   bool
}

var lifetime = &runTB{}

func (r *runTB) Helper()                  {}
func (r *runTB) Name() string             { return "Conformance" }
func (r *runTB) Context() context.Context { return context.Background() }
func (r *runTB) Failed() bool             { return r.failed }
func (r *runTB) Logf(f string, a ...any)  { fmt.Fprintf(os.Stderr, f+"\n", a...) }
func (r *runTB) FailNow()                 { r.failed = true; panic("the conformance suite cannot go on") }

func (r *runTB) Fatalf(f string, a ...any) {
	r.Errorf(f, a...)
	r.FailNow()
}

func (r *runTB) Errorf(f string, a ...any) {
	r.Logf(f, a...)
	r.failed = true
}

func (r *runTB) Cleanup(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cleanups = append(r.cleanups, f)
}

// Skip fails the run: what the flags ask for is required.
func (r *runTB) Skip(a ...any) { r.Fatalf("%s", fmt.Sprint(a...)) }

func (r *runTB) TempDir() string {
	dir, err := os.MkdirTemp("", "waggle-conformance-")
	require.NoError(r, err)
	r.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (r *runTB) end() {
	for i := len(r.cleanups) - 1; i >= 0; i-- {
		r.cleanups[i]()
	}
}

// program builds waggle once for all clusters.
var program = sync.OnceValues(func() (string, error) {
	folder, err := os.MkdirTemp("", "waggle-conformance-")
	if err != nil {
		return "", fmt.Errorf("make folder for the program: %w", err)
	}
	lifetime.Cleanup(func() { _ = os.RemoveAll(folder) })
	if err := filepath.WalkDir("../..", readSourceFolders); err != nil {
		return "", err
	}

	path := filepath.Join(folder, "waggle")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", path, "waggle")
	if said, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the program: %w: %s", err, said)
	}
	return path, nil
})

// readSourceFolders makes a cached test result depend on the program's source, which this package does not import.
func readSourceFolders(path string, entry fs.DirEntry, err error) error {
	if err != nil || path == "../.." || !entry.IsDir() {
		return err
	}
	if name := entry.Name(); name[0] == '.' || name == "bin" || name == "clients" {
		return fs.SkipDir
	}
	return nil
}

// startBrokers runs three brokers on one database. They have default settings except for those that the retention tests need.
func startBrokers(settings []string) (*server, error) {
	databaseURL, directURL := newDatabase()
	addresses, err := startBrokersOn(databaseURL, directURL, 3, settings)
	if err != nil {
		return nil, err
	}
	return newServer(addresses), nil
}

// startBrokersOn returns the URLs of the brokers once they are healthy.
func startBrokersOn(databaseURL, directURL string, count int, settings []string) ([]string, error) {
	path, err := program()
	if err != nil {
		return nil, err
	}
	var addresses []string
	for i := range count {
		address := porttest.Address(lifetime)
		log, err := os.CreateTemp("", "waggle-conformance-*.log")
		if err != nil {
			return nil, fmt.Errorf("make log: %w", err)
		}
		command := exec.Command(path, "serve", "--end-with-stdin")
		command.Stdout, command.Stderr = log, log
		command.Env = append([]string{
			"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "WAGGLE_NAME=" + fmt.Sprintf("conformance-%d", i+1),
			"WAGGLE_DATABASE_URL=" + databaseURL, "WAGGLE_DIRECT_URL=" + directURL,
			"WAGGLE_LISTEN=" + address, "WAGGLE_MESH_LISTEN=127.0.0.1:0",
			fmt.Sprint("WAGGLE_STRICT_QUEEN=", *strictQueen),
			"WAGGLE_DRAIN_DELAY=0s", "RETENTION_INTERVAL=2000", "JWT_SECRET=" + *jwtSecret, "FILE_BUFFER_DIR=" + lifetime.TempDir(),
		}, settings...)
		stdin, err := command.StdinPipe()
		if err != nil {
			return nil, fmt.Errorf("hold stdin: %w", err)
		}
		if err := command.Start(); err != nil {
			return nil, fmt.Errorf("start waggle: %w", err)
		}
		lifetime.Cleanup(func() { stopBroker(command, stdin.Close, log) })
		addresses = append(addresses, "http://"+address)
	}
	for _, address := range addresses {
		if err := awaitHealthy(address); err != nil {
			return nil, err
		}
	}
	return addresses, nil
}

func stopBroker(command *exec.Cmd, closeStdin func() error, log *os.File) {
	_ = command.Process.Signal(syscall.SIGTERM)
	_ = command.Wait()
	_ = closeStdin()
	if text, err := os.ReadFile(log.Name()); err == nil && strings.Contains(string(text), "panic") {
		lifetime.Errorf("a broker panicked:\n%s", text)
	}
	_ = log.Close()
	_ = os.Remove(log.Name())
}

func awaitHealthy(address string) error {
	var err error
	for range testkit.Polls(testkit.Timeout, 20*time.Millisecond) {
		var response *http.Response
		response, err = http.Get(address + "/health")
		if err == nil {
			_ = response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
		}
	}
	return fmt.Errorf("%s did not become healthy: %w", address, err)
}
