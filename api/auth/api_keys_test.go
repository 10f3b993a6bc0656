package auth_test

import (
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/internal/domain/keyset"
	"waggle/internal/testkit/keytest"
)

func TestEachVerifierAcceptsOnlyItsCredentials(t *testing.T) {
	t.Parallel()
	keys := keytest.New()
	tokens := map[string]string{"key": keys.Create(t, keyset.Key{Role: "admin"}), "unknown": keyset.NewSecret()}
	for _, secret := range []string{"current", "previous", "other", ""} {
		token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{"role": "root"}).
			SignedString([]byte(secret))
		require.NoError(t, err)
		tokens[secret] = token
	}
	accepted := func(verifier *auth.Verifier) (names []string) {
		for name, token := range tokens {
			if _, refusal := verifier.Authorize(t.Context(), auth.Admin, []string{token}); refusal == nil {
				names = append(names, name)
			}
		}
		return names
	}

	settings := auth.DefaultSettings()
	settings.Secret = "current"
	settings.RoleAdmin = "root"
	require.Equal(t, []string{"current"}, accepted(auth.New(settings, zap.NewNop())))
	require.Equal(t, []string{"key"}, accepted(auth.NewForKeys(keys.Set, nil)))

	settings.PreviousSecret = "previous"
	both := auth.New(settings, zap.NewNop())
	both.AcceptKeys(keys.Set)
	require.ElementsMatch(t, []string{"key", "current", "previous"}, accepted(both))
}

func TestKeyRoutesCannotBeSkipped(t *testing.T) {
	t.Parallel()
	verifier := auth.NewForKeys(keytest.New().Set, []string{"/api/"})
	require.True(t, verifier.Exempt("POST", "/api/v1/push"))
	require.False(t, verifier.Exempt("POST", "/api/v1/api-keys"))
}
