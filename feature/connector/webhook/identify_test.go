package webhook_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/webhook"
)

func TestNewIDHeadersComeAfterTheReleasedOnes(t *testing.T) {
	t.Parallel()
	names := []string{
		"Webhook-Id", "X-GitHub-Delivery", "Idempotency-Key", "X-Idempotency-Key", "X-Message-Id",
		"Svix-Id", "X-Shopify-Webhook-Id",
	}
	for _, auth := range []*connector.SourceAuth{nil, {Type: "stripe"}, {Type: "hmac"}} {
		header := http.Header{}
		for _, name := range names {
			header.Set(name, name)
		}

		for _, name := range names {
			require.Equal(t, name, webhook.DefaultID(auth, header))
			header.Del(name)
		}
		require.Empty(t, webhook.DefaultID(auth, header))
	}
}

func TestAnAddedHeaderDoesNotReplaceASendersID(t *testing.T) {
	t.Parallel()
	header := headerOf("Webhook-Id", "added", "Svix-Id", "svix", "Svix-Signature", "s", "X-Shopify-Webhook-Id", "shop")
	for kind, want := range map[string]string{"standard-webhooks": "svix", "shopify": "shop", "slack": ""} {
		require.Equal(t, want, webhook.DefaultID(&connector.SourceAuth{Type: kind}, header), kind)
	}
}

func TestOnlyStripeAndSlackHaveAnIDInTheBody(t *testing.T) {
	t.Parallel()
	body := []byte(`{"id":"evt_1","ID":"other","event_id":"Ev1","data":{"id":"inner"}}`)
	for kind, want := range map[string]string{"stripe": "evt_1", "slack": "Ev1", "github": ""} {
		require.Equal(t, want, webhook.BodyID(&connector.SourceAuth{Type: kind}, http.Header{}, body), kind)
	}
	require.Empty(t, webhook.BodyID(nil, http.Header{}, body))
}

func TestASlashCommandIsADuplicateOnlyOfItsCopy(t *testing.T) {
	t.Parallel()
	id := func(timestamp, body string) string {
		header := headerOf("X-Slack-Request-Timestamp", timestamp)
		return webhook.BodyID(&connector.SourceAuth{Type: "slack"}, header, []byte(body))
	}

	original := id("1", "command=%2Fdeploy&text=a")
	require.Equal(t, original, id("1", "command=%2Fdeploy&text=a"))
	require.NotEqual(t, original, id("2", "command=%2Fdeploy&text=a"))
	require.NotEqual(t, original, id("1", "command=%2Fdeploy&text=b"))
}

func TestOnlySlacksURLVerificationIsAChallenge(t *testing.T) {
	t.Parallel()
	const challenge = `{"token":"t","challenge":"abc","type":"url_verification"}`
	slack := &connector.SourceAuth{Type: "slack"}

	reply, ok := webhook.Challenge(slack, http.Header{}, []byte(challenge))
	require.True(t, ok)
	require.Equal(t, "abc", reply)

	for _, auth := range []*connector.SourceAuth{nil, {Type: "hmac"}} {
		_, ok := webhook.Challenge(auth, http.Header{}, []byte(challenge))
		require.False(t, ok)
	}

	oversized := strings.Replace(challenge, "abc", strings.Repeat("a", 4<<10), 1)
	for _, body := range []string{`{"challenge":"abc","type":"event_callback"}`, "type=url_verification", oversized} {
		_, ok := webhook.Challenge(slack, http.Header{}, []byte(body))
		require.False(t, ok)
	}
}
