package auth

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// signByScript does what docs/operate/authentication.md tells people to do who have no identity provider.
func signByScript(t *testing.T, secret string, args ...string) (token string, err error) {
	t.Helper()
	openssl, err := exec.LookPath("openssl")
	if err != nil {
		t.Skip("openssl is not installed")
	}
	// Everybody on a machine can read the arguments of its programs.
	folder := t.TempDir()
	spy := "#!/bin/sh\necho \"$*\" >>" + folder + "/arguments\nexec " + openssl + " \"$@\"\n"
	require.NoError(t, os.WriteFile(folder+"/openssl", []byte(spy), 0o755))
	script := exec.Command("../../deploy/sign-token.sh", args...)
	script.Env = append(os.Environ(), "PATH="+folder+":"+os.Getenv("PATH"))
	script.Stdin = strings.NewReader(secret + "\n")
	out, err := script.Output()
	if err == nil {
		seen, err := os.ReadFile(folder + "/arguments")
		require.NoError(t, err)
		require.NotContains(t, string(seen), secret)
	}
	return strings.TrimSpace(string(out)), err
}

func TestTokensOfTheScriptLetIn(t *testing.T) {
	t.Parallel()
	v := newVerifier(t)
	v.now = time.Now
	good, err := signByScript(t, secret, "billing", "read-only")
	require.NoError(t, err)
	id, refusal := v.Check(t.Context(), "GET", "/api/v1/status", []string{"Bearer " + good})
	require.Nil(t, refusal)
	require.Equal(t, "billing", id.Subject)
	_, refusal = v.Check(t.Context(), "POST", "/api/v1/push", []string{"Bearer " + good})
	require.Equal(t, "Insufficient permissions", refusal.Text)

	late, err := signByScript(t, secret, "billing", "read-only", "-1")
	require.NoError(t, err)
	requireAnswer(t, v, 401, "Token has expired", "Bearer "+late)
	foreign, err := signByScript(t, "another", "billing", "read-only")
	require.NoError(t, err)
	requireAnswer(t, v, 401, "Invalid token signature", "Bearer "+foreign)

	// HMAC hashes a key that is longer than a block of 64 bytes.
	for _, length := range []int{64, 65} {
		long := strings.Repeat("ü", length)[:length]
		token, err := signByScript(t, long, "billing", "read-only")
		require.NoError(t, err)
		v := newVerifier(t, func(s *Settings) { s.Secret = long })
		v.now = time.Now
		requireAnswer(t, v, 200, "", "Bearer "+token)
	}

	_, err = signByScript(t, "", "billing", "read-only")
	require.Error(t, err, "without a secret")
	_, err = signByScript(t, secret, `b","role":"admin`, "read-only")
	require.Error(t, err, "a subject that is more than one")
}
