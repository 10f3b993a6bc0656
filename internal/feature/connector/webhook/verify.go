// Package webhook verifies incoming and sends outgoing HTTP messages.
package webhook

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	webhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"waggle/internal/feature/connector"
)

const stripeTolerance = 5 * time.Minute

// Verify reports whether a request has valid credentials.
func Verify(auth *connector.SourceAuth, header http.Header, body []byte) bool {
	switch auth.Type {
	case "bearer":
		scheme, token, _ := strings.Cut(header.Get("Authorization"), " ")
		return strings.EqualFold(scheme, "Bearer") && hmac.Equal([]byte(token), []byte(auth.Token))
	case "api-key":
		return hmac.Equal([]byte(header.Get(cmp.Or(auth.HeaderName, "X-API-Key"))), []byte(auth.Key))
	case "hmac":
		return signed(auth.Secret, body, header.Get(cmp.Or(auth.HeaderName, "X-Signature")))
	case "github":
		return signed(auth.Secret, body, header.Get("X-Hub-Signature-256"))
	case "stripe":
		fields, _ := url.ParseQuery(strings.ReplaceAll(header.Get("Stripe-Signature"), ",", "&"))
		seconds, _ := strconv.ParseInt(fields.Get("t"), 10, 64)
		return time.Since(time.Unix(seconds, 0)).Abs() <= stripeTolerance && signed(auth.Secret, append([]byte(fields.Get("t")+"."), body...), fields["v1"]...)
	}
	verifier, err := webhooks.NewWebhook(string(auth.Secret))
	return err == nil && verifier.Verify(body, header) == nil
}

func signed(secret connector.Secret, content []byte, signatures ...string) bool {
	mac := hmac.New(sha256.New, []byte(secret))
	mac.Write(content)
	return slices.ContainsFunc(signatures, func(text string) bool {
		signature, err := hex.DecodeString(strings.TrimPrefix(text, "sha256="))
		return err == nil && hmac.Equal(signature, mac.Sum(nil))
	})
}
