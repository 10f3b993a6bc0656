package access

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/broker"
)

func newToken(t testing.TB, secret string, claims jwt.MapClaims) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	require.NoError(t, err)
	return token
}

func withToken(token string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", nil)
	r.Header.Set(tokenName, token)
	return r
}

func TestEveryRequestIsAcceptedWithoutAVerifier(t *testing.T) {
	t.Parallel()
	authenticator, err := New(Config{})
	require.NoError(t, err)

	for _, r := range []*http.Request{httptest.NewRequest(http.MethodGet, "/", nil), withToken("x"), signedRequest(t)} {
		caller, refusal := authenticator.Authenticate(r, nil)
		require.Nil(t, refusal)
		require.Equal(t, action.Caller{Tenant: broker.DefaultTenant, Roles: auth.RoleAdmin}, caller)
	}
}

func TestTokenSelectsTheTenant(t *testing.T) {
	t.Parallel()
	cases := []struct {
		tenantClaim bool
		claim       any
		want        uuid.UUID
	}{
		{true, ownTenant, uuid.MustParse(ownTenant)},
		{true, "*", broker.DefaultTenant},
		{true, nil, uuid.Nil},
		{true, 7, uuid.Nil},
		{true, "urn:uuid:" + ownTenant, uuid.Nil},
		{false, ownTenant, broker.DefaultTenant},
		{false, nil, broker.DefaultTenant},
	}

	for _, c := range cases {
		f := newFixture(t, func(config *Config) { config.TenantClaim = c.tenantClaim })
		token := newToken(t, jwtSecret, jwt.MapClaims{"sub": "worker", "role": "write-only", "tenant": c.claim})
		inQuery := httptest.NewRequest(http.MethodGet, "/?X-Amz-Security-Token="+token, nil)

		for _, r := range []*http.Request{withToken(token), inQuery} {
			r.Header.Set("X-Queen-Tenant", uuid.NewString())
			caller, refusal := f.Authenticate(r, nil)
			if c.want == uuid.Nil {
				requireRefusal(t, refusal, protocol.AccessDenied, "tenant claim is missing or invalid")
				continue
			}
			require.Nil(t, refusal)
			require.Equal(t, action.Caller{Tenant: c.want, Subject: "worker", Roles: auth.RoleWriteOnly}, caller)
		}
	}
}

func TestKeyKeepsItsTenantWithoutATenantClaim(t *testing.T) {
	t.Parallel()
	require.Zero(t, newFixture(t).logged("WG0949"))

	f := newFixture(t, func(config *Config) { config.TenantClaim = false })
	caller, refusal := f.Authenticate(signedRequest(t), []byte(testBody))
	require.Nil(t, refusal)
	require.Equal(t, billing, caller)
	require.Equal(t, 1, f.logged("WG0949"))
}

func TestBadTokenIsRefusedDespiteAValidSignature(t *testing.T) {
	t.Parallel()
	claims := jwt.MapClaims{"role": "admin", "tenant": ownTenant}
	expired := jwt.MapClaims{"role": "admin", "tenant": ownTenant, "exp": time.Now().Add(-time.Hour).Unix()}
	tokens := map[string]string{
		"Bad token header":        "IQoJb3JpZ2luX2VjE",
		"Invalid token signature": newToken(t, "another secret", claims),
		"Token has expired":       newToken(t, jwtSecret, expired),
	}

	f := newFixture(t)
	for text, token := range tokens {
		r := signedRequest(t, func(s *signing) { s.request.Header.Set(tokenName, token) })
		_, refusal := f.Authenticate(r, []byte(testBody))
		requireRefusal(t, refusal, protocol.InvalidClientTokenID, text)
		require.NotContains(t, refusal.Message, token)
	}
}

func TestBrokerWithoutTokenKeysDoesNotBlameTheClient(t *testing.T) {
	t.Parallel()
	withSettings := func(settings auth.Settings) *fixture {
		return newFixture(t, func(config *Config) { config.Verifier = auth.New(settings, zap.NewNop()) })
	}
	r := withToken(newToken(t, jwtSecret, jwt.MapClaims{"role": "admin"}))

	_, refusal := withSettings(auth.DefaultSettings()).Authenticate(r, nil)
	requireRefusal(t, refusal, protocol.InternalFailure, "JWT secret is not configured")

	// The verifier does not run, so it never fetches the key set.
	provider := httptest.NewServer(http.NotFoundHandler())
	defer provider.Close()
	settings := auth.DefaultSettings()
	settings.Algorithm = "RS256"
	settings.JWKSURL = provider.URL
	f := withSettings(settings)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, refusal = f.Authenticate(r.WithContext(ended), nil)
	requireRefusal(t, refusal, protocol.ServiceUnavailable, "JWKS")

	_, refusal = f.Authenticate(signedRequest(t), []byte(testBody))
	require.Nil(t, refusal, "access keys do not depend on the JWKS")
}
