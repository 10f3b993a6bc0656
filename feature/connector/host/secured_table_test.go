package host_test

import (
	"fmt"
	"net/url"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/internal/testkit/certtest"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// startSecuredPostgres starts a server that trusts the client certificates of authority.
func startSecuredPostgres(t *testing.T, authority *certtest.Authority) *pgtest.Server {
	server := pgtest.NewServer(t, map[string]string{"ssl_ca_file": "ca.crt"})
	conn := testkit.ConnectTo(t, server.SuperURL())
	own := authority.Issue("127.0.0.1")

	// The server writes the files itself: it must own its key, and may run as another user.
	const write = `copy (select string_to_table('%s', E'\n')) to program 'umask 077; cat > %s'`
	files := map[string]string{"server.crt": own.CertFile, "server.key": own.KeyFile, "ca.crt": authority.CertFile}
	for name, path := range files {
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		testkit.RunSQL(t, conn, fmt.Sprintf(write, content, name))
	}
	testkit.RunSQL(t, conn, "alter system set ssl = on")

	server.Stop()
	server.Start()
	return server
}

func TestATableWithMutualTLS(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	authority := certtest.NewAuthority(t)
	server := startSecuredPostgres(t, authority)
	conn := testkit.ConnectTo(t, server.SuperURL())
	inbox, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	testkit.RunSQL(t, conn, inbox.DDL())

	identity := authority.Issue("waggle")
	address, err := url.Parse(server.SuperURL())
	require.NoError(t, err)
	address.RawQuery = url.Values{
		"sslmode": {"verify-full"}, "sslrootcert": {authority.CertFile},
		"sslcert": {identity.CertFile}, "sslkey": {identity.KeyFile},
	}.Encode()

	var f securedFile
	f.destination("table", fmt.Sprintf("type: inbox, databaseUrl: %q", address))
	f.run(t)

	testkit.Eventually(t, "the row has arrived over a connection with the certificate", func() (done bool) {
		const query = `select exists (select from inbox)
			and exists (select from pg_stat_ssl where client_dn = '/CN=waggle')`
		require.NoError(t, conn.QueryRow(t.Context(), query).Scan(&done))
		return done
	})
}
