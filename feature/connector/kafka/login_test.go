package kafka

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/feature/connector"
)

func TestALoginCarriesTheExtensionsAndARefusedTokenIsReplaced(t *testing.T) {
	t.Parallel()
	var issued atomic.Int32
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token": "t%d"}`, issued.Add(1))
	}))
	defer endpoint.Close()

	settings := &connector.KafkaOAuth{Extensions: map[string]string{"logicalCluster": "lkc-1"}}
	settings.TokenURL = endpoint.URL
	settings.Tokens = settings.NewCache(endpoint.Client())
	c := &client{usesSASL: true, config: connector.Connection{SASLMechanism: "OAUTHBEARER", OAuth: settings}}
	login := func() string {
		_, message, err := c.mechanism().Authenticate(t.Context(), "")
		require.NoError(t, err)
		return string(message)
	}

	require.Equal(t, "n,,\x01auth=Bearer t1\x01logicalCluster=lkc-1\x01\x01", login())
	require.Contains(t, login(), "Bearer t1")

	require.ErrorContains(t, c.handleLoginFailure(kerr.SaslAuthenticationFailed), "audience and extensions")
	require.Contains(t, login(), "Bearer t2")
}
