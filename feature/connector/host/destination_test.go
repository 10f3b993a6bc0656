package host

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/feature/connector"
)

func TestBrokerHeadersKeepTheirCase(t *testing.T) {
	d := destination{config: &connector.Destination{Type: "kafka", Headers: map[string]connector.Secret{"Env": "fixed"}}}
	m := client.Message{ID: "1", Headers: map[string]string{"traceparent": "t", "token-count": "2", "auth-token": "x", "env": "x", "x-topic": "x"}}
	require.Equal(t, http.Header{
		"traceparent": {"t"}, "token-count": {"2"}, "Env": {"fixed"}, "X-Message-Id": {"1"}, "X-Topic": {"q"}, "X-Attempt": {"3"},
	}, d.header(&m, "q", 3))
}
