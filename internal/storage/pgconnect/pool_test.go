package pgconnect_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
	"waggle/pg/pgtest"
)

func TestWritesResumeAfterReadOnlyIsReset(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Empty())
	execute(t, db.SuperURL, fmt.Sprintf("alter role %s in database %q set default_transaction_read_only = on", pgtest.Role, db.Name))
	_, pool, _ := twoPools(t, db.URL, 0)
	write := func() error {
		_, err := pool.Exec(t.Context(), "create table written ()")
		return err
	}
	require.ErrorContains(t, write(), "25006")
	execute(t, db.SuperURL, fmt.Sprintf("alter role %s in database %q reset all", pgtest.Role, db.Name))
	require.Eventually(t, func() bool { return write() == nil }, time.Minute, 50*time.Millisecond)
}

// selfSigned returns a certificate and its key in one PEM document.
func selfSigned(t *testing.T, name string) []byte {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return slices.Concat(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
}

// tlsServer starts a server that accepts the given client certificates.
func tlsServer(t *testing.T, trusted []byte) *pgtest.Server {
	t.Helper()
	server := pgtest.NewServer(t, map[string]string{"ssl_key_file": "server.crt", "ssl_ca_file": "ca.crt"})
	// The server writes the files itself: it must own its key, and may run as another user.
	for name, content := range map[string][]byte{"server.crt": selfSigned(t, "server"), "ca.crt": trusted} {
		execute(t, server.SuperURL(), fmt.Sprintf(`copy (select string_to_table('%s', E'\n')) to program 'umask 077; cat > %s'`, content, name))
	}
	execute(t, server.SuperURL(), "alter system set ssl = on")
	server.Stop()
	server.Start()
	return server
}

func TestNewConnectionsUseRotatedCredentials(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, content, 0o600))
		return path
	}
	before, after := selfSigned(t, "before"), selfSigned(t, "after")
	server := tlsServer(t, slices.Concat(before, after))
	execute(t, server.SuperURL(), "create role app login password 'before'")
	at, err := pgconnect.Parse(server.SuperURL())
	require.NoError(t, err)
	_, pool, _ := twoPools(t, fmt.Sprintf(
		"host=%s port=%d user=app dbname=postgres sslmode=require channel_binding=disable passfile='%s' sslcert='%s' sslkey='%[4]s'",
		at.Host, at.Port, write("pgpass", []byte("*:*:*:app:before")), write("client", before),
	), 0)
	subject := func() (name string) {
		require.NoError(t, pool.QueryRow(t.Context(), "select client_dn from pg_stat_ssl where pid = pg_backend_pid()").Scan(&name))
		return name
	}
	require.Equal(t, "/CN=before", subject())

	execute(t, server.SuperURL(), "alter role app password 'after'")
	pool.Reset()
	require.ErrorContains(t, pool.Ping(t.Context()), "28P01")
	write("pgpass", []byte("*:*:*:app:after"))
	write("client", after)
	require.Equal(t, "/CN=after", subject())
}
