package client

import (
	"context"
	"net/http"
	"net/url"
)

// Connector describes an outbox, source or destination. Messages and LastError are those of the responding broker.
type Connector struct {
	Name      string `json:"name"`
	Kind      string `json:"kind"`
	Type      string `json:"type"`
	Target    string `json:"target"`
	Messages  int64  `json:"messages"`
	LastError string `json:"lastError,omitempty"`
	// OldestSeconds and FailedRows are set for an outbox. FailedRows stops at 1,000.
	OldestSeconds float64 `json:"oldestSeconds"`
	FailedRows    int     `json:"failedRows"`
	// Duplicates counts the messages that a source has dropped on the responding broker, because it had seen their
	// idempotency keys. They are not included in Messages.
	Duplicates int64 `json:"duplicates"`
	// Filtered counts the messages that a source has dropped on the responding broker because of its filter. They are
	// not included in Messages.
	Filtered int64 `json:"filtered"`
}

// Connectors is a broker's list. Fingerprint identifies its connectors file, and is empty without one.
type Connectors struct {
	Fingerprint string      `json:"fingerprint"`
	Connectors  []Connector `json:"connectors"`
	// ReloadError says why the broker has refused its last reload, and still uses the file that Fingerprint identifies.
	ReloadError string `json:"reloadError,omitempty"`
}

// FailedOutboxRow is an outbox row that could not be stored.
type FailedOutboxRow struct {
	ID    string `json:"id"`
	Topic string `json:"topic"`
	Error string `json:"error"`
}

// Connectors lists the connectors of one broker.
func (a *Admin) Connectors(ctx context.Context) (list Connectors, err error) {
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/cluster/connectors"}, &list)
	return list, err
}

// FailedOutboxRows returns up to 1,000 failed rows. The name of waggle.outbox is "waggle".
func (a *Admin) FailedOutboxRows(ctx context.Context, outbox string) (rows []FailedOutboxRow, err error) {
	path := "/api/v1/system/outboxes/" + url.PathEscape(outbox) + "/failed"
	_, err = a.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &rows)
	return rows, err
}

// RetryOutbox makes a failed row pending again, or all of them if id is empty, and returns their number.
func (a *Admin) RetryOutbox(ctx context.Context, outbox, id string) (int64, error) {
	var response struct{ Retried int64 }
	path := "/api/v1/system/outboxes/" + url.PathEscape(outbox) + "/retry?id=" + url.QueryEscape(id)
	_, err := a.client.doJSON(ctx, call{method: http.MethodPost, path: path}, &response)
	return response.Retried, err
}
