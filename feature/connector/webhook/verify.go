// Package webhook verifies incoming and sends outgoing HTTP messages.
package webhook

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/feature/connector"
)

const (
	// tolerance is how far a signed timestamp may be from the broker's clock, in either direction.
	tolerance = 5 * time.Minute
	// maxSignatures is how many signatures of one request are compared. A sender makes one for each active secret.
	maxSignatures = 32

	slackTimestampHeader = "X-Slack-Request-Timestamp"
)

// proof is what a request offers to show that its sender knows a secret. The zero value matches no secret.
type proof struct {
	// prefix is the text that is signed before the body.
	prefix string
	// signatures are values of HMAC-SHA256.
	signatures [][]byte
}

// Verify reports whether a request has valid credentials. It hashes the body at most once for each secret, however many
// signatures the request has.
func Verify(auth *connector.SourceAuth, header http.Header, body []byte) bool {
	switch auth.Type {
	case "bearer":
		scheme, token, _ := strings.Cut(header.Get("Authorization"), " ")
		return strings.EqualFold(scheme, "Bearer") && isOneOf(token, auth.Token)
	case "api-key":
		return isOneOf(header.Get(cmp.Or(auth.HeaderName, "X-API-Key")), auth.Key)
	}

	offered := proofOf(auth, header)
	for _, secret := range auth.Secret {
		if offered.matches(keyOf(auth.Type, secret), body) {
			return true
		}
	}
	return false
}

// isOneOf compares hashes, so that its duration does not depend on the length of a secret either.
func isOneOf(text string, secrets connector.Secrets) bool {
	if text == "" {
		return false
	}

	offered := sha256.Sum256([]byte(text))
	for _, secret := range secrets {
		expected := sha256.Sum256([]byte(secret))
		if hmac.Equal(offered[:], expected[:]) {
			return true
		}
	}
	return false
}

// keyOf returns the HMAC key that a secret stands for. It is empty if the secret is unusable.
func keyOf(kind string, secret connector.Secret) []byte {
	if kind == "standard-webhooks" {
		return secret.WebhookKey()
	}
	return []byte(secret)
}

func proofOf(auth *connector.SourceAuth, header http.Header) proof {
	var p proof
	switch auth.Type {
	case "hmac":
		text := strings.TrimPrefix(header.Get(cmp.Or(auth.HeaderName, "X-Signature")), "sha256=")
		p.add(hex.DecodeString(text))
		p.add(decodeAnyBase64(text))
	case "github":
		p.add(hex.DecodeString(strings.TrimPrefix(header.Get("X-Hub-Signature-256"), "sha256=")))
	case "shopify":
		p.add(base64.StdEncoding.Strict().DecodeString(shopifyHeader(header, "Hmac-Sha256")))
	case "slack":
		return slackProof(header)
	case "stripe":
		return stripeProof(header)
	case "standard-webhooks":
		return standardProof(header)
	}
	return p
}

func slackProof(header http.Header) proof {
	timestamp := header.Get(slackTimestampHeader)
	signature, isKnownVersion := strings.CutPrefix(header.Get("X-Slack-Signature"), "v0=")
	if !isKnownVersion || !isRecent(timestamp) {
		return proof{}
	}

	p := proof{prefix: "v0:" + timestamp + ":"}
	p.add(hex.DecodeString(signature))
	return p
}

func stripeProof(header http.Header) proof {
	var p proof
	var timestamp string
	for field := range strings.SplitSeq(header.Get("Stripe-Signature"), ",") {
		switch name, value, _ := strings.Cut(field, "="); name {
		case "t":
			timestamp = cmp.Or(timestamp, value)
		case "v1":
			p.add(hex.DecodeString(value))
		}
	}
	if !isRecent(timestamp) {
		return proof{}
	}

	p.prefix = timestamp + "."
	return p
}

func standardProof(header http.Header) proof {
	names := standardPrefix(header)
	id, timestamp := header.Get(names+"Id"), header.Get(names+"Timestamp")
	if id == "" || !isRecent(timestamp) {
		return proof{}
	}

	p := proof{prefix: id + "." + timestamp + "."}
	for field := range strings.SplitSeq(header.Get(names+"Signature"), " ") {
		if signature, isKnownVersion := strings.CutPrefix(field, "v1,"); isKnownVersion {
			p.add(base64.StdEncoding.Strict().DecodeString(signature))
		}
	}
	return p
}

// standardPrefix returns how a request's Standard Webhooks headers begin. All three come from the same family.
func standardPrefix(header http.Header) string {
	if header.Get("Webhook-Signature") == "" {
		return "Svix-"
	}
	return "Webhook-"
}

// shopifyHeader returns a header that Shopify sends with the prefix X-Shopify- or Shopify-.
func shopifyHeader(header http.Header, name string) string {
	return cmp.Or(header.Get("X-Shopify-"+name), header.Get("Shopify-"+name))
}

// decodeAnyBase64 takes the standard and the URL alphabet, with or without padding.
func decodeAnyBase64(text string) ([]byte, error) {
	text = strings.TrimSuffix(text, "=")
	if strings.ContainsAny(text, "-_") {
		return base64.RawURLEncoding.Strict().DecodeString(text)
	}
	return base64.RawStdEncoding.Strict().DecodeString(text)
}

// isRecent reports whether a time in Unix seconds is within the tolerance.
func isRecent(timestamp string) bool {
	seconds, err := strconv.ParseInt(timestamp, 10, 64)
	return err == nil && time.Since(time.Unix(seconds, 0)).Abs() <= tolerance
}

// add takes the result of decoding a signature, and ignores one that is malformed.
func (p *proof) add(signature []byte, err error) {
	if err == nil && len(signature) == sha256.Size && len(p.signatures) < maxSignatures {
		p.signatures = append(p.signatures, signature)
	}
}

func (p *proof) matches(key, body []byte) bool {
	if len(key) == 0 || len(p.signatures) == 0 {
		return false
	}

	expected := signatureOf(key, p.prefix, body)
	return slices.ContainsFunc(p.signatures, func(signature []byte) bool { return hmac.Equal(signature, expected) })
}
