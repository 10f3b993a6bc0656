package pgtest

import (
	"bytes"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/porttest"
)

// NewPgBouncer runs a real PgBouncer in transaction mode in front of a database, and returns the URL that leads through it. The
// test is skipped where it is not installed.
func NewPgBouncer(t testing.TB, database string) string {
	t.Helper()
	return NewPgBouncerWith(t, database)
}

// PreparedStatements is the PgBouncer setting that a broker's pools need. See RequirePreparedStatements.
const PreparedStatements = "max_prepared_statements = 200"

// RequirePreparedStatements skips the test unless PgBouncer 1.21 or newer is installed.
func RequirePreparedStatements(t testing.TB) {
	t.Helper()
	output, err := exec.Command(findPgBouncer(t), "--version").Output()
	require.NoError(t, err)
	var major, minor int
	_, err = fmt.Sscanf(string(output), "PgBouncer %d.%d", &major, &minor)
	require.NoError(t, err)
	if major == 1 && minor < 21 {
		t.Skip("*** LEFT OUT: prepared statements through PgBouncer, which need version 1.21 or newer on PATH")
	}
}

func findPgBouncer(t testing.TB) string {
	t.Helper()
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		if program, err = exec.LookPath("/usr/sbin/pgbouncer"); err != nil {
			t.Skip("*** LEFT OUT: a real PgBouncer, because it is not installed (Debian's package pgbouncer)")
		}
	}
	return program
}

// NewPgBouncerWith is NewPgBouncer with additional lines for the [pgbouncer] section, which override the defaults.
func NewPgBouncerWith(t testing.TB, database string, lines ...string) string {
	t.Helper()
	program := findPgBouncer(t)
	target, err := url.Parse(database)
	require.NoError(t, err)
	password, _ := target.User.Password()
	address := porttest.Address(t)
	host, port, err := net.SplitHostPort(address)
	require.NoError(t, err)
	dir := t.TempDir()
	users := filepath.Join(dir, "users")
	settings := filepath.Join(dir, "pgbouncer.ini")
	write := func(path, text string) { require.NoError(t, os.WriteFile(path, []byte(text), 0o644)) }
	write(users, fmt.Sprintf("%q %q\n", target.User.Username(), password))
	write(settings, fmt.Sprintf(`[databases]
* = host=%s port=%s
[pgbouncer]
listen_addr = %s
listen_port = %s
unix_socket_dir =
auth_type = trust
auth_file = %s
pool_mode = transaction
# Newer versions ask for TLS, which a Proxy does not understand.
server_tls_sslmode = disable
%s
`, target.Hostname(), target.Port(), host, port, users, strings.Join(lines, "\n")))
	arguments := []string{settings}
	if os.Geteuid() == 0 {
		// It refuses to run as root, and whom it becomes has to read its settings.
		who, err := user.Lookup("nobody")
		require.NoError(t, err)
		arguments = []string{"--user", who.Username, settings}
		for parent := dir; strings.HasPrefix(parent, filepath.Clean(os.TempDir())+"/"); parent = filepath.Dir(parent) {
			require.NoError(t, os.Chmod(parent, 0o755))
		}
	}
	pooler := exec.Command(program, arguments...)
	var log bytes.Buffer
	pooler.Stdout, pooler.Stderr = &log, &log
	require.NoError(t, pooler.Start())
	t.Cleanup(func() {
		_ = pooler.Process.Signal(syscall.SIGKILL)
		_ = pooler.Wait() // the state says it all
		if t.Failed() {
			t.Logf("PgBouncer log:\n%s", &log)
		}
	})
	require.Eventually(t, func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	}, 10*time.Second, 20*time.Millisecond, "PgBouncer did not start listening")
	target.Host = address
	return target.String()
}
