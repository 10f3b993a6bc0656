package auth

import (
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestJWKThumbprintEncodings(t *testing.T) {
	t.Parallel()
	key, template := signers().rsa, &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	short, long := sha1.Sum(certificate), sha256.Sum256(certificate)
	for name, format := range map[string]func([]byte) string{
		"base64url":        base64.RawURLEncoding.EncodeToString,
		"hex":              hex.EncodeToString,
		"base64url of hex": func(sum []byte) string { return encode(fmt.Sprintf("%X", sum)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fields := fmt.Sprintf(`{"x5c":[%q],"x5t":%q,"x5t#S256":%q,`,
				base64.StdEncoding.EncodeToString(certificate), format(short[:]), format(long[:]))
			i := newIssuer(t)
			i.publish(keySetOf(fields+jwk(t, key, "good", "", "")[1:], fields+jwk(t, signers().other, "mismatch", "", "")[1:]))
			v, _ := i.subscribe(t)
			requireAnswer(t, v, 200, "", admin(t, "RS256", key, "kid", "good"))
			requireAnswer(t, v, 401, "Unknown key ID", admin(t, "RS256", signers().other, "kid", "mismatch"))
		})
	}
}

func TestSkippedJWKsAreExplained(t *testing.T) {
	t.Parallel()
	const short, cause = `{"kty":"RSA","kid":"old","n":"AQAB","e":"AQAB"}`, `key 1 (kid "old"): RSA key has 17 bits; at least 1024 are required`
	core, logs := observer.New(zap.WarnLevel)
	i := newIssuer(t)
	p := newPublished(i.URL, time.Minute, time.Minute, zap.New(core))
	defer p.client.CloseIdleConnections()

	i.publish(keySetOf(short))
	require.ErrorContains(t, p.fetch(t.Context()), cause)

	i.publish(keySetOf(short, jwk(t, signers().rsa, "r", "", "")))
	require.NoError(t, p.fetch(t.Context()))
	require.Equal(t, 1, logs.Len())
	require.ElementsMatch(t, []string{cause}, logs.All()[0].ContextMap()["causes"])

	huge := fmt.Sprintf(`{"kty":%[1]q,"kid":%[1]q}`, strings.Repeat("x", 2000))
	i.publish(keySetOf(slices.Repeat([]string{huge}, 100)...))
	err := p.fetch(t.Context())
	require.ErrorContains(t, err, "none of the 100 keys")
	require.Less(t, len(err.Error()), 5000)
}

func TestUncheckedClaims(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		algorithm, issuer, audience string
		want                        []string
	}{
		{"RS256", "", "", []string{"iss", "aud"}},
		{"auto", "idp", "", []string{"aud"}},
		{"RS256", "", "waggle", []string{"iss"}},
		{"RS256", "idp", "waggle", nil},
		{"HS256", "", "", nil},
	} {
		v := newVerifier(t, func(s *Settings) {
			s.JWKSURL, s.Algorithm, s.Issuer, s.Audience = "https://issuer.example.com/jwks.json", row.algorithm, row.issuer, row.audience
		})
		require.Equal(t, row.want, v.UncheckedClaims(), row)
		require.Empty(t, v.Warnings(), "serve --check must keep passing")
	}
}
