package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"strconv"
	"strings"
	"time"

	"waggle/feature/connector"
)

// sign adds the headers of Standard Webhooks, with one signature for each of the destination's secrets.
func (s *sender) sign(m connector.Message) error {
	if len(s.config.SigningSecret) == 0 {
		return nil
	}

	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	var signatures []string
	for _, secret := range s.config.SigningSecret {
		key := secret.WebhookKey()
		if len(key) == 0 {
			return errors.New("a signing secret is not whsec_ followed by base64")
		}

		signature := signatureOf(key, m.ID+"."+timestamp+".", m.Body)
		signatures = append(signatures, "v1,"+base64.StdEncoding.EncodeToString(signature))
	}

	m.Header.Set("Webhook-Id", m.ID)
	m.Header.Set("Webhook-Timestamp", timestamp)
	m.Header.Set("Webhook-Signature", strings.Join(signatures, " "))
	return nil
}

// signatureOf returns the HMAC-SHA256 of prefix and body. The Standard Webhooks library would copy the body twice.
func signatureOf(key []byte, prefix string, body []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(prefix))
	mac.Write(body)
	return mac.Sum(nil)
}
