package webhook

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
)

func TestAFixedHostDoesNotChangeWhereAProxySendsTheRequest(t *testing.T) {
	t.Parallel()
	targets := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		targets <- r.RequestURI
	}))
	defer server.Close()
	proxy, err := url.Parse(server.URL)
	require.NoError(t, err)

	address := server.URL + "/a%2Fb?c=1"
	opened, err := Open(&connector.Destination{BaseURL: connector.Secret(address)})
	require.NoError(t, err)
	defer opened.Close()
	opened.(*sender).client.Transport.(*http.Transport).Proxy = http.ProxyURL(proxy)

	require.NoError(t, opened.Send(t.Context(), connector.Message{Header: http.Header{"Host": {"depot.test"}}}))
	require.Equal(t, address, <-targets)
}
