package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// AuditEntry is one administrative change. Its texts come from clients, so escape them for display.
type AuditEntry struct {
	// ID is also in the broker's log.
	ID uuid.UUID `json:"id"`
	// Time is by the database's clock.
	Time time.Time `json:"time"`
	// Tenant is nil for a change to the whole cluster.
	Tenant *uuid.UUID `json:"tenant"`
	// Subject is that of the credential, or empty without authentication.
	Subject string `json:"subject"`
	// Address is the host that the request came from.
	Address string `json:"address"`
	// ForwardedFor is the request's X-Forwarded-For header, which the broker does not verify.
	ForwardedFor string `json:"forwardedFor,omitempty"`
	// Via is http, kafka, sqs, dashboard, embedded, database or signal.
	Via string `json:"via"`
	// Action has the form "noun.verb", such as "queue.delete".
	Action string `json:"action"`
	// Queue is the affected queue, if there is one.
	Queue string `json:"queue,omitempty"`
	// Target names what was changed, such as a queue, a group or a schedule.
	Target string `json:"target"`
	// Outcome is done, partial or unknown.
	Outcome string `json:"outcome"`
	// Old is an object with the changed settings as they were, or nil.
	Old json.RawMessage `json:"old,omitempty"`
	// New is an object with those settings as they became, or nil.
	New json.RawMessage `json:"new,omitempty"`
	// Details is an object with parameters and counts, or nil.
	Details json.RawMessage `json:"details,omitempty"`
}

// AuditQuery selects entries of the audit trail. Zero fields select all.
type AuditQuery struct {
	// Queue, Subject and Action must match exactly.
	Queue, Subject, Action string
	// Since is the earliest time.
	Since time.Time
	// MaxAge is the highest age, by the database's clock. It is rounded up to whole seconds.
	MaxAge time.Duration
	// After is the NextAfter of the previous page.
	After string
	// Limit is the size of the page: 100 by default, and at most 200.
	Limit int
}

// Audit returns a page of the tenant's administrative changes, newest first. It needs the admin role.
func (c *Client) Audit(ctx context.Context, q AuditQuery) (page Page[AuditEntry], err error) {
	query := url.Values{}
	texts := map[string]string{"queue": q.Queue, "subject": q.Subject, "action": q.Action, "after": q.After}
	for name, text := range texts {
		if text != "" {
			query.Set(name, text)
		}
	}
	if !q.Since.IsZero() {
		query.Set("since", q.Since.UTC().Format(time.RFC3339Nano))
	}
	if q.MaxAge > 0 {
		query.Set("maxAgeSeconds", strconv.FormatInt(int64((q.MaxAge-1)/time.Second)+1, 10))
	}
	if q.Limit != 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}

	_, err = c.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/audit?" + query.Encode()}, &page)
	return page, err
}
