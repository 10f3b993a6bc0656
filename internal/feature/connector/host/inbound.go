package host

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"waggle/internal/feature"
	"waggle/internal/feature/connector"
	"waggle/internal/feature/connector/webhook"
	tables "waggle/internal/lib/usertable/store"
)

// Receive serves a request to an HTTP source, and reports whether its message is new.
func (h *Host) Receive(ctx context.Context, name string, header http.Header, body []byte) (bool, error) {
	s := h.sources[name]
	if s == nil || s.config.Type != "http" {
		return false, feature.Refuse(http.StatusNotFound, "source_not_found", "there is no such HTTP source")
	}
	if s.config.Auth != nil && !webhook.Verify(s.config.Auth, header, body) {
		return false, feature.Refuse(http.StatusUnauthorized, "unauthorized", "the credentials or the signature are missing or invalid")
	}
	r := s.extract(connector.Message{ID: cmp.Or(header.Get("Webhook-Id"), header.Get("X-GitHub-Delivery"), header.Get("Idempotency-Key")), Header: header, Body: body})
	if r.Error != "" || r.Key == "" {
		return false, feature.Refuse(http.StatusBadRequest, "bad_message", "%s", cmp.Or(r.Error, "the message has no idempotency key; send the configured field or an Idempotency-Key header"))
	}
	stored, err := s.store(ctx, r)
	if errors.Is(err, tables.ErrRejected) {
		return false, feature.Refuse(http.StatusBadRequest, "bad_message", "%v", err)
	}
	if err != nil {
		s.report(0, err)
		return false, feature.Refuse(http.StatusServiceUnavailable, "source_unavailable", "the message may not have been stored; send it again")
	}
	s.report(1, nil)
	return stored, nil
}
