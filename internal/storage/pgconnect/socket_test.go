package pgconnect_test

import (
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// The watchdog has to find its socket below the TLS layer.
func TestPoolsWorkOverTLS(t *testing.T) {
	t.Parallel()
	database, err := url.Parse(pgtest.New(t, pgtest.Empty()).URL)
	require.NoError(t, err)
	database.Host = terminateTLS(t, database.Host)
	database.RawQuery = "sslmode=require&sslnegotiation=direct"

	_, pool := onePool(t, 1, database.String(), database.String())
	require.NoError(t, pool.Ping(t.Context()))
}

// terminateTLS returns an address that forwards one TLS connection to the server in plain text.
func terminateTLS(t *testing.T, server string) string {
	lender := httptest.NewTLSServer(nil) // of a certificate
	lender.Close()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: lender.TLS.Certificates, NextProtos: []string{"postgresql"},
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	plain, err := net.Dial("tcp", server)
	require.NoError(t, err)
	t.Cleanup(func() { _ = plain.Close() })

	go func() {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		defer func() { _ = client.Close() }()
		go func() { _, _ = io.Copy(plain, client) }()
		_, _ = io.Copy(client, plain)
	}()
	return listener.Addr().String()
}
