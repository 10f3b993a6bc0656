package webhook_test

import (
	"encoding/base64"
	"encoding/hex"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/webhook"
)

func headerOf(pairs ...string) http.Header {
	header := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		header.Set(pairs[i], pairs[i+1])
	}
	return header
}

func signIn(encoding *base64.Encoding, secret, content string) string {
	signature, _ := hex.DecodeString(sign(secret, content))
	return encoding.EncodeToString(signature)
}

// signedRequest is what a sender with one secret sends to a source of one type.
type signedRequest struct {
	kind   string
	header http.Header
	// timed says that the signature covers the time.
	timed bool
}

func requestsOf(key, body string, at time.Time) map[string]signedRequest {
	stamp := strconv.FormatInt(at.Unix(), 10)
	plain := signIn(base64.StdEncoding, key, body)
	standard := "v1," + signIn(base64.StdEncoding, key, "m."+stamp+"."+body)
	slack := "v0=" + sign(key, "v0:"+stamp+":"+body)
	stripe := "t=" + stamp + ",v0=00,v1=" + sign(key, stamp+"."+body)

	return map[string]signedRequest{
		"hex":        {"hmac", headerOf("X-Signature", sign(key, body)), false},
		"base64":     {"hmac", headerOf("X-Signature", plain), false},
		"prefixed":   {"hmac", headerOf("X-Signature", "sha256="+plain), false},
		"base64url":  {"hmac", headerOf("X-Signature", signIn(base64.RawURLEncoding, key, body)), false},
		"github":     {"github", headerOf("X-Hub-Signature-256", "sha256="+sign(key, body)), false},
		"shopify":    {"shopify", headerOf("X-Shopify-Hmac-Sha256", plain), false},
		"unprefixed": {"shopify", headerOf("Shopify-Hmac-Sha256", plain), false},
		"stripe":     {"stripe", headerOf("Stripe-Signature", stripe), true},
		"slack":      {"slack", headerOf("X-Slack-Request-Timestamp", stamp, "X-Slack-Signature", slack), true},
		"standard": {
			"standard-webhooks",
			headerOf("Webhook-Id", "m", "Webhook-Timestamp", stamp, "Webhook-Signature", "v2,x "+standard), true,
		},
		"svix": {
			"standard-webhooks", headerOf("Svix-Id", "m", "Svix-Timestamp", stamp, "Svix-Signature", standard), true,
		},
	}
}

// acceptedWith reports whether a source with these keys accepts the request.
func (r signedRequest) acceptedWith(body string, keys ...string) bool {
	auth := &connector.SourceAuth{Type: r.kind}
	for _, key := range keys {
		if r.kind == "standard-webhooks" {
			key = "whsec_" + base64.StdEncoding.EncodeToString([]byte(key))
		}
		auth.Secret = append(auth.Secret, connector.Secret(key))
	}
	return webhook.Verify(auth, r.header, []byte(body))
}

func TestASignatureNeedsItsBodyAndOneListedSecret(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{37})
	for size := range 100 {
		content := make([]byte, size+8)
		_, _ = random.Read(content)
		key, body := string(content[:8]), string(content[8:])

		for name, r := range requestsOf(key, body, time.Now()) {
			require.True(t, r.acceptedWith(body, key, "other"), name)
			require.True(t, r.acceptedWith(body, "other", key), name)
			require.False(t, r.acceptedWith(body, "other", "third"), name)
			require.False(t, r.acceptedWith(body+" ", key), name)
		}
	}
}

func TestASignedTimeMustBeRecent(t *testing.T) {
	t.Parallel()
	for minutes, recent := range map[time.Duration]bool{-8: false, -2: true, 2: true, 8: false} {
		for name, r := range requestsOf("key", "{}", time.Now().Add(minutes*time.Minute)) {
			require.Equal(t, recent || !r.timed, r.acceptedWith("{}", "key"), "%s at %d minutes", name, minutes)
		}
	}
}

func TestAnEmptySecretNeverAuthenticates(t *testing.T) {
	t.Parallel()
	for name, r := range requestsOf("", "{}", time.Now()) {
		require.False(t, r.acceptedWith("{}", "", "key"), name)
	}

	secrets := connector.Secrets{"", "key"}
	for kind, name := range map[string]string{"bearer": "Authorization", "api-key": "X-API-Key"} {
		auth := &connector.SourceAuth{Type: kind, Token: secrets, Key: secrets}
		scheme := map[string]string{"bearer": "Bearer "}[kind]
		require.False(t, webhook.Verify(auth, headerOf(name, scheme), nil), kind)
		require.True(t, webhook.Verify(auth, headerOf(name, scheme+"key"), nil), kind)
	}
}

func TestOnlyTheFirstSignaturesAreCompared(t *testing.T) {
	t.Parallel()
	for others, accepted := range map[int]bool{31: true, 32: false} {
		r := requestsOf("key", "{}", time.Now())["stripe"]
		wrong := strings.Repeat("v1="+sign("other", "")+",", others)
		r.header.Set("Stripe-Signature", wrong+r.header.Get("Stripe-Signature"))
		require.Equal(t, accepted, r.acceptedWith("{}", "key"), others)
	}
}

func FuzzVerify(f *testing.F) {
	f.Add("t=1,v1=00", "{}")
	f.Add("v1,AAAA v1,", `{"type":"url_verification","challenge":1}`)
	f.Fuzz(func(t *testing.T, value, body string) {
		for name, r := range requestsOf("other", body, time.Now()) {
			for header := range r.header {
				changed := signedRequest{kind: r.kind, header: r.header.Clone()}
				changed.header.Set(header, value)
				require.False(t, changed.acceptedWith(body, "a key that no input knows"), name)
			}
		}
		require.NotEmpty(t, webhook.BodyID(&connector.SourceAuth{Type: "slack"}, http.Header{}, []byte(body)))
	})
}

func TestADestinationSignsWithEverySecret(t *testing.T) {
	t.Parallel()
	headers := make(chan http.Header, 1)
	record := func(_ http.ResponseWriter, r *http.Request) { headers <- r.Header }
	receiver := httptest.NewServer(http.HandlerFunc(record))
	defer receiver.Close()

	sender, err := webhook.Open(&connector.Destination{
		BaseURL:       connector.Secret(receiver.URL),
		SigningSecret: connector.Secrets{"whsec_AAAA", "whsec_BBBB"},
	})
	require.NoError(t, err)
	defer sender.Close()
	require.NoError(t, sender.Send(t.Context(), connector.Message{ID: "m", Header: http.Header{}, Body: []byte("{}")}))

	header := <-headers
	for secret, accepted := range map[string]bool{"whsec_AAAA": true, "whsec_BBBB": true, "whsec_CCCC": false} {
		verifier, err := webhooks.NewWebhook(secret)
		require.NoError(t, err)
		require.Equal(t, accepted, verifier.Verify([]byte("{}"), header) == nil, secret)
	}
}
