package client

import (
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestATokenThatGoesByHTTPSIsNotSentInClear(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		token, url, member string
		refused            bool
	}{
		"in clear":           {"secret", "https://waggle.example.com", "http://10.0.0.1:6632", true},
		"by https, too":      {"secret", "https://waggle.example.com", "https://10.0.0.1:6632", false},
		"in clear as always": {"secret", "http://waggle.example.com", "http://10.0.0.1:6632", false},
		"no token":           {"", "https://waggle.example.com", "http://10.0.0.1:6632", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, err := New(Config{URLs: []string{row.url}, Token: row.token})
			require.NoError(t, err)
			one, err := c.Admin().Member(Member{HTTP: row.member}, time.Second)
			if row.refused {
				require.ErrorContains(t, err, "token unencrypted")
				return
			}
			require.NoError(t, err)
			require.Equal(t, []string{row.member}, one.URLs())
		})
	}
}

// Brokers tell of each other by address; their certificates have the name that clients use.
func TestAMemberIsHeldAgainstTheNameOfItsCluster(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	require.NoError(t, server.Certificate().VerifyHostname("example.com"))
	for url, good := range map[string]bool{
		"https://example.com": true, "https://elsewhere.net": false, "https://10.0.0.1": true, "http://elsewhere.net": true, // by its address, which it has
	} {
		c, err := New(Config{URLs: []string{url}})
		require.NoError(t, err)
		one, err := c.Admin().Member(Member{HTTP: server.URL}, time.Second)
		require.NoError(t, err)
		one.owned.TLSClientConfig.RootCAs = x509.NewCertPool()
		one.owned.TLSClientConfig.RootCAs.AddCert(server.Certificate())
		if err := one.Admin().Ready(t.Context()); good {
			require.NoError(t, err, url)
		} else {
			require.ErrorContains(t, err, "not elsewhere.net")
		}
		one.Close()
	}
}
