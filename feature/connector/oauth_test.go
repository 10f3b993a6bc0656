package connector

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAKafkaTokenRequestCarriesItsSettings(t *testing.T) {
	t.Parallel()
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.NoError(t, r.ParseForm())
		user, password, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"access_token": "%s:%s:%s"}`, user, password, r.PostForm.Encode())
	}))
	defer endpoint.Close()

	keys := fmt.Sprintf(`type: kafka, queue: q, bootstrapServers: k, securityProtocol: SASL_SSL,
  saslMechanism: OAUTHBEARER,
  oauth: {tokenUrl: %q, clientId: i, clientSecret: s, scope: a b, audience: c, extraParams: {resource: r}}`,
		endpoint.URL)
	const file = "sources: {c: {%[1]s, topics: [t], groupId: g}}\ndestinations: {c: {%[1]s, topic: t}}"
	f, errs := parse(fmt.Appendf(nil, file, keys), noVariables)
	require.Empty(t, errs)

	for _, oauth := range []*KafkaOAuth{f.Sources["c"].OAuth, f.Destinations["c"].OAuth} {
		token, err := oauth.Tokens.Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, "i:s:audience=c&grant_type=client_credentials&resource=r&scope=a+b", token.AccessToken)
	}
}
