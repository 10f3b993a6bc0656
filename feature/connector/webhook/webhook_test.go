package webhook_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/connector/webhook"
)

func sign(secret, content string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write([]byte(content))
	return fmt.Sprintf("%x", mac.Sum(nil))
}

func TestOnlyValidCredentialsAreAccepted(t *testing.T) {
	t.Parallel()
	const body = "{}"
	stripe := func(secret string, offset time.Duration) string {
		stamp := strconv.FormatInt(time.Now().Add(offset).Unix(), 10)
		return "t=" + stamp + ",v1=" + sign(secret, stamp+"."+body)
	}

	for kind, test := range map[string]struct {
		header, good string
		bad          []string
	}{
		"bearer":  {"Authorization", "Bearer s", []string{"Bearer x", "Bearer", "Basic s"}},
		"api-key": {"X-API-Key", "s", []string{"x", "ss"}},
		"hmac":    {"X-Signature", sign("s", body), []string{sign("x", body), sign("s", "[]")}},
		"github":  {"X-Hub-Signature-256", "sha256=" + sign("s", body), []string{"sha256=" + sign("x", body)}},
		"stripe": {
			"Stripe-Signature",
			stripe("s", 0),
			[]string{stripe("x", 0), stripe("s", -time.Hour), stripe("s", time.Hour)},
		},
	} {
		accepts := func(value string) bool {
			header := http.Header{}
			header.Set(test.header, value)
			secrets := connector.Secrets{"s"}
			auth := connector.SourceAuth{Type: kind, Token: secrets, Key: secrets, Secret: secrets}
			return webhook.Verify(&auth, header, []byte(body))
		}

		require.True(t, accepts(test.good), kind)
		for _, value := range append(test.bad, "") {
			require.False(t, accepts(value), "%s: %q", kind, value)
		}
	}
}

func TestOnlyASuccessStatusConfirmsAMessage(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/moved" {
			return
		}
		status, _ := strconv.Atoi(r.Header.Get("Status"))
		w.Header().Set("Location", "/moved")
		w.WriteHeader(status)
	}))
	defer receiver.Close()
	sender, err := webhook.Open(&connector.Destination{BaseURL: connector.Secret(receiver.URL)})
	require.NoError(t, err)
	defer sender.Close()
	send := func(status int) error {
		return sender.Send(t.Context(), connector.Message{Header: http.Header{"Status": {strconv.Itoa(status)}}})
	}

	require.NoError(t, send(204))
	for status, permanent := range map[int]bool{307: false, 400: true, 404: false, 413: true, 422: true, 500: false} {
		failure, classified := errors.AsType[*connector.SendError](send(status))
		require.True(t, classified, status)
		require.Equal(t, permanent, failure.Permanent, status)
	}
}
