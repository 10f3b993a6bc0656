package access

import (
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/api/auth"
	"waggle/api/sqs/protocol"
)

const (
	jwtSecret = "a secret that is long enough for a test"
	// keySecret is the example secret of AWS's documentation.
	keySecret = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"
	ownTenant = "11111111-1111-1111-1111-111111111111"

	billingFile = "keys:\n" +
		"  billing:\n" +
		"    secret: " + keySecret + "\n" +
		"    subject: billing-service\n" +
		"    role: read-write\n" +
		"    tenant: " + ownTenant + "\n"
)

// testTime is when the requests of these tests and of testdata are signed.
var testTime = time.Date(2025, 3, 1, 12, 0, 0, 0, time.UTC)

// fixture is an Authenticator whose clock stands at testTime.
type fixture struct {
	*Authenticator
	path string
	logs *observer.ObservedLogs
}

func newFixture(t testing.TB, change ...func(*Config)) *fixture {
	t.Helper()
	settings := auth.DefaultSettings()
	settings.Secret = jwtSecret
	settings.TenantClaim = "tenant"
	core, logs := observer.New(zap.InfoLevel)

	config := Config{
		Verifier:    auth.New(settings, zap.NewNop()),
		TenantClaim: true,
		KeysFile:    filepath.Join(t.TempDir(), "keys.yaml"),
		Logger:      zap.New(core),
	}
	writeFile(t, config.KeysFile, billingFile)
	for _, edit := range change {
		edit(&config)
	}

	authenticator, err := New(config)
	require.NoError(t, err)
	authenticator.now = func() time.Time { return testTime }
	return &fixture{Authenticator: authenticator, path: config.KeysFile, logs: logs}
}

// logged counts the log entries with a code.
func (f *fixture) logged(code string) int { return f.logs.FilterField(zap.String("code", code)).Len() }

func writeFile(t testing.TB, path, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

const testBody = `{"QueueUrl":"q"}`

// signing describes how a client signs a request with testBody.
type signing struct {
	keyID    string
	secret   string
	service  string
	bodyHash string
	at       time.Time
	request  *http.Request
	presign  bool
}

// signedRequest returns a request that is valid for billingFile, unless change makes it otherwise. It is never sent.
func signedRequest(t testing.TB, change ...func(*signing)) *http.Request {
	t.Helper()
	digest := sha256.Sum256([]byte(testBody))
	s := signing{keyID: "billing", secret: keySecret, service: "sqs", at: testTime}
	s.bodyHash = hex.EncodeToString(digest[:])
	s.request = httptest.NewRequest(http.MethodPost, "http://localhost:9324/0/q?a=1", strings.NewReader(testBody))
	s.request.Header.Set("X-Amz-Target", "AmazonSQS.ListQueueTags")
	for _, edit := range change {
		edit(&s)
	}

	credentials := aws.Credentials{AccessKeyID: s.keyID, SecretAccessKey: s.secret}
	signer := v4.NewSigner(func(options *v4.SignerOptions) { options.DisableHeaderHoisting = true })
	if !s.presign {
		require.NoError(t, signer.SignHTTP(t.Context(), credentials, s.request, s.bodyHash, s.service, "any", s.at))
		return s.request
	}

	address, _, err := signer.PresignHTTP(t.Context(), credentials, s.request, s.bodyHash, s.service, "any", s.at)
	require.NoError(t, err)
	_, s.request.URL.RawQuery, _ = strings.Cut(address, "?")
	return s.request
}

func presigned(s *signing) { s.presign = true }

func requireRefusal(t testing.TB, refusal *protocol.Error, code protocol.Code, text string) {
	t.Helper()
	require.NotNil(t, refusal, "the request was accepted")
	require.Equal(t, code, refusal.Code, refusal.Message)
	require.Contains(t, refusal.Message, text)
	require.NotContains(t, refusal.Message, keySecret[:12])
}
