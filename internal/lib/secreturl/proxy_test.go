package secreturl_test

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/secreturl"
)

// net/http reads these variables only once, so no other test of this package may use a proxy. Nothing is dialled.
func TestAProxyWhosePasswordEndsEarlyIsRefused(t *testing.T) {
	t.Setenv("HTTP_PROXY", "http://app:Toast%2FMarmalade@127.0.0.1:1")
	t.Setenv("HTTPS_PROXY", "http://app:Toast/Marmalade@127.0.0.1:1")
	t.Setenv("NO_PROXY", "other.test")

	proxy, err := secreturl.Proxy(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://a.test", nil))
	require.NoError(t, err)
	require.Equal(t, "127.0.0.1:1", proxy.Host)

	_, err = secreturl.Proxy(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://a.test", nil))
	require.ErrorIs(t, err, secreturl.ErrMalformed)
	require.NotRegexp(t, "Toast|Marmalade", err.Error())
}
