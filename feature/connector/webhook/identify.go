package webhook

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"net/http"

	"waggle/feature/connector"
)

// maxChallengeBytes bounds the request in which Challenge looks for a challenge. Slack's has about 150 bytes.
const maxChallengeBytes = 4 << 10

// Challenge returns the reply to a request with which a sender tests the source's URL. The reply is plain text, to be
// sent with status 200. Call it only for a request that Verify has accepted, and store nothing if ok is true.
func Challenge(auth *connector.SourceAuth, _ http.Header, body []byte) (reply string, ok bool) {
	if typeOf(auth) != "slack" || len(body) > maxChallengeBytes {
		return "", false
	}
	if stringMember(body, "type") != "url_verification" {
		return "", false
	}
	return stringMember(body, "challenge"), true
}

// DefaultID returns the ID that a request's headers give to its message, or "". auth is nil for a public source.
func DefaultID(auth *connector.SourceAuth, header http.Header) string {
	switch typeOf(auth) {
	case "slack":
		return "" // Slack sends no such header
	case "shopify":
		return shopifyHeader(header, "Webhook-Id")
	case "standard-webhooks":
		return header.Get(standardPrefix(header) + "Id") // the one that is signed
	}

	// A new header belongs at the end. Elsewhere it would change the keys of messages that are already stored.
	return cmp.Or(
		header.Get("Webhook-Id"),
		header.Get("X-GitHub-Delivery"),
		header.Get("Idempotency-Key"),
		header.Get("X-Idempotency-Key"),
		header.Get("X-Message-Id"),
		header.Get("Svix-Id"),
		shopifyHeader(header, "Webhook-Id"),
	)
}

// BodyID returns the ID of a request for which DefaultID has none, or "". It takes the body after decompression, and
// before a form is converted.
func BodyID(auth *connector.SourceAuth, header http.Header, body []byte) string {
	switch typeOf(auth) {
	case "stripe":
		return stringMember(body, "id")
	case "slack":
		return slackID(header, body)
	}
	return ""
}

// slackID returns an event's ID. Slash commands and interactions have none, and Slack does not retry them. They are
// identified by all that is signed, so only a copy of the same request is a duplicate.
func slackID(header http.Header, body []byte) string {
	if id := stringMember(body, "event_id"); id != "" {
		return id
	}

	digest := sha256.Sum256(body)
	return header.Get(slackTimestampHeader) + ":" + hex.EncodeToString(digest[:])
}

// stringMember returns a string at the top level of a JSON object, or "".
func stringMember(body []byte, name string) string {
	return connector.DocumentOf(body).Member(name).Unquote()
}

func typeOf(auth *connector.SourceAuth) string {
	if auth == nil {
		return ""
	}
	return auth.Type
}
