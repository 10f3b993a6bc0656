package node_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/local"
)

type patroniServer struct {
	*testkit.Process
	rest, address, data string
}

func startPatroni(t *testing.T, name, etcd string) *patroniServer {
	dir, err := os.MkdirTemp("", "waggle-patroni-") // another user cannot reach t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	require.NoError(t, os.CopyFS(dir, os.DirFS("../deploy/patroni")))
	programs, _, err := local.FindPrograms(t.Context())
	require.NoError(t, err)
	command := []string{"env", "-C", dir, "patroni", "patroni.yml"}
	if os.Geteuid() == 0 {
		require.NoError(t, exec.Command("chown", "-R", "postgres:", dir).Run())
		command = append([]string{"setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"}, command...)
	}
	s := &patroniServer{rest: testkit.FreeAddress(t), address: testkit.FreeAddress(t), data: filepath.Join(dir, "data")}
	s.Process = testkit.StartProgram(t, command[0], []string{
		"HOME=" + dir, "PATRONI_NAME=" + name, "PATRONI_ETCD3_HOSTS=" + etcd, "PATRONI_SUPERUSER_PASSWORD=secret", "PATRONI_REPLICATION_PASSWORD=secret",
		"PATRONI_RESTAPI_LISTEN=" + s.rest, "PATRONI_RESTAPI_CONNECT_ADDRESS=" + s.rest, "PATRONI_POSTGRESQL_LISTEN=" + s.address,
		"PATRONI_POSTGRESQL_CONNECT_ADDRESS=" + s.address, "PATRONI_POSTGRESQL_DATA_DIR=" + s.data, "PATRONI_POSTGRESQL_BIN_DIR=" + programs,
	}, nil, command[1:]...)
	t.Cleanup(s.crash)
	return s
}

// crash ends Patroni and all PostgreSQL processes, as the loss of their machine would.
func (s *patroniServer) crash() {
	s.Signal(syscall.SIGKILL)
	file := filepath.Join(s.data, "postmaster.pid")
	content, _ := os.ReadFile(file)
	first, _, _ := strings.Cut(string(content), "\n")
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%s/task/%[1]s/children", first))
	for _, text := range strings.Fields(first + " " + string(children)) {
		if pid, _ := strconv.Atoi(text); pid > 1 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	_ = os.Remove(file)
}

func (s *patroniServer) awaitRole(t *testing.T, role string) {
	require.Eventually(t, func() bool {
		got, _ := testkit.TryCall(t.Context(), "GET", "http://"+s.rest+"/"+role, "")
		return got.Status == http.StatusOK
	}, 90*time.Second, 100*time.Millisecond, "no %s: %v", role, s.Log)
}

func TestPatroniSettingsKeepOutagesShort(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../deploy/patroni/patroni.yml")
	require.NoError(t, err)

	var file struct {
		Bootstrap struct {
			DCS map[string]any `yaml:"dcs"`
		} `yaml:"bootstrap"`
		PostgreSQL struct {
			HBA []string `yaml:"pg_hba"`
		} `yaml:"postgresql"`
	}
	require.NoError(t, yaml.Unmarshal(text, &file))

	require.Subset(t, file.Bootstrap.DCS, map[string]any{
		"ttl": 20, "loop_wait": 2, "retry_timeout": 8,
		"primary_start_timeout": 10, "failsafe_mode": true, "synchronous_mode": true,
	})
	require.Equal(t, []string{
		"host replication replicator all scram-sha-256",
		"host all all all scram-sha-256",
	}, file.PostgreSQL.HBA)
}

func TestPatroniFailover(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_FAILOVER") == "" {
		t.Skip("run `make test-failover`")
	}
	etcd, peer := testkit.FreeAddress(t), "http://"+testkit.FreeAddress(t)
	etcdServer := testkit.StartProgram(
		t,
		"etcd",
		nil,
		nil,
		"--data-dir",
		t.TempDir(),
		"--listen-client-urls",
		"http://"+etcd,
		"--advertise-client-urls",
		"http://"+etcd,
		"--listen-peer-urls",
		peer,
		"--initial-advertise-peer-urls",
		peer,
		"--initial-cluster",
		"default="+peer,
	)
	etcdServer.Log.Await(t, "ready to serve")
	a := startPatroni(t, "a", etcd)
	a.awaitRole(t, "primary")
	b := startPatroni(t, "b", etcd)
	b.awaitRole(t, "synchronous")

	c := testkit.StartCluster(
		t,
		"postgres://postgres:secret@"+a.address+","+b.address+"/postgres?target_session_attrs=read-write",
		3,
		"WAGGLE_SPOOL_DIR="+t.TempDir(),
	)
	producers, stop := ledger.StartSpoolProducers(t, c)
	recovered := func(event string, began time.Time) {
		for _, m := range c {
			one := testkit.NewClient(t, m.URL)
			require.Eventually(t, func() bool {
				results, err := one.Push(t.Context(), []client.Item{{Queue: "q"}})
				return err == nil && results[0].Status == client.Queued
			}, 2*time.Minute, 50*time.Millisecond)
		}
		t.Logf("%s: spools replayed and all brokers storing again after %.1f s", event, time.Since(began).Seconds())
	}
	ledger.AwaitQueued(t, producers)

	began := time.Now()
	require.Equal(
		t,
		http.StatusOK,
		testkit.Call(t, "POST", "http://"+a.rest+"/switchover", `{"leader":"a","candidate":"b"}`).Status,
	)
	recovered("switchover", began)
	a.awaitRole(t, "synchronous")

	etcdServer.Signal(syscall.SIGSTOP)
	b.Log.Await(t, "continue to run as a leader because failsafe mode is enabled")
	recovered("etcd frozen", time.Now())
	etcdServer.Signal(syscall.SIGCONT)
	require.Eventually(t, func() bool {
		got, _ := testkit.TryCall(t.Context(), "GET", "http://"+b.rest+"/patroni", "")
		return got.Status == http.StatusOK && !strings.Contains(got.Body, "failsafe_mode_is_active")
	}, 90*time.Second, 100*time.Millisecond)
	a.awaitRole(t, "synchronous")

	began = time.Now()
	b.crash()
	a.awaitRole(t, "primary")
	t.Logf("primary killed: standby promoted after %.1f s", time.Since(began).Seconds())
	recovered("primary killed", began)

	stop()
	testkit.Shell{T: t, URL: c[0].URL}.Run(0, "", "spool replay")
	for _, p := range producers {
		require.NotZero(t, p.Buffered.Load())
		p.Audit(t, testkit.NewClient(t, c[0].URL))
	}
}
