package doctor

import (
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/node"
	"waggle/pg/pgtest"
)

func TestJWKSWithoutAudienceIsReported(t *testing.T) {
	t.Parallel()
	const secret = "long and random"
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"keys":[]}`) }))
	t.Cleanup(provider.Close)
	withAudience := func(audience string) func(*node.Config) {
		return func(c *node.Config) {
			c.JWTEnabled, c.JWT.Algorithm, c.JWT.Secret = true, "auto", secret
			c.JWT.JWKSURL, c.JWT.Issuer, c.JWT.Audience = provider.URL, "idp", audience
			c.AllowUncheckedClaims = true
		}
	}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": "read-only", "iss": "idp", "aud": "waggle"}).SignedString([]byte(secret))
	require.NoError(t, err)
	config := Config{URLs: startBrokers(t, pgtest.New(t).URL, withAudience("waggle"), withAudience("")), Token: token}
	finding := saying(t, config, "jwt-claims-unchecked", "without checking aud,")
	require.Contains(t, finding.Text, config.URLs[1])
}

func TestAnOpenBrokerBesideAProtectedOneIsReported(t *testing.T) {
	t.Parallel()
	protected := func(c *node.Config) { c.APIKeys = true }
	config := Config{URLs: startBrokers(t, pgtest.New(t, pgtest.Finalized()).URL, protected, func(*node.Config) {})}
	saying(t, config, "authentication-mixed", config.URLs[1]+" serves a request that "+config.URLs[0]+" refuses")
}

func TestAnOpenBrokerInAClusterWithKeysIsReported(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	config := Config{URLs: startBrokers(t, database, func(*node.Config) {})}
	testkit.RunSQL(t, testkit.ConnectTo(t, database), `insert into waggle.api_key
		values (gen_random_uuid(), gen_random_uuid(), 'admin', false, 'admin', '{}', '', '[]', now())`)
	saying(t, config, "authentication-mixed", config.URLs[0]+" serves requests without credentials")
}

func TestABrokerThatIgnoresTheTenantClaimIsReported(t *testing.T) {
	t.Parallel()
	const secret = "long and random"
	withClaim := func(name string) func(*node.Config) {
		return func(c *node.Config) { c.JWTEnabled, c.JWT.Secret, c.JWT.TenantClaim = true, secret, name }
	}
	operator := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": "read-only", "tenant": "*"})
	token, err := operator.SignedString([]byte(secret))
	require.NoError(t, err)

	config := Config{URLs: startBrokers(t, pgtest.New(t).URL, withClaim("tenant"), withClaim("")), Token: token}
	saying(t, config, "authentication-mixed", config.URLs[1]+" runs without --jwt-tenant-claim")
}

func TestOnlyABrokerThatSaysSoLacksTheTenantClaim(t *testing.T) {
	t.Parallel()
	broker := func(claim *string) BrokerFacts { return BrokerFacts{Cluster: &client.Cluster{TenantClaim: claim}} }
	require.Empty(t, tokens(&Facts{Brokers: []BrokerFacts{broker(new("tenant")), broker(nil)}}), "an earlier release")
	require.Empty(t, tokens(&Facts{Brokers: []BrokerFacts{broker(new("")), broker(new(""))}}))
}
