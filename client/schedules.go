package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// Schedule pushes a message at every tick of a cron expression.
type Schedule struct {
	Name string `json:"name"`
	// Cron has five fields, or is a descriptor such as "@daily" or "@every 30s". Timezone is an IANA name; the default is UTC.
	Cron     string `json:"cron"`
	Timezone string `json:"timezone,omitempty"`
	// CatchUp selects the ticks that fire after an outage: "last" (the default), "all" or "none".
	CatchUp string `json:"catchUp,omitempty"`
	Paused  bool   `json:"paused"`

	Queue         string            `json:"queue"`
	Partition     string            `json:"partition,omitempty"`
	Payload       json.RawMessage   `json:"payload,omitempty"`
	Key           string            `json:"key,omitempty"`
	Headers       map[string]string `json:"headers,omitempty"`
	SchemaVersion uint32            `json:"schemaVersion,omitempty"`
	// Wire is that of the message. With an Encoding, Payload is the JSON that shows the bytes.
	Wire *Wire `json:"wire,omitempty"`

	// NextAt and LastAt are set by the broker.
	NextAt time.Time `json:"nextAt,omitzero"`
	LastAt time.Time `json:"lastAt,omitzero"`
	// LastManualAt is set by the broker, to the last RunSchedule that the audit trail has. LastAt counts only ticks.
	LastManualAt time.Time `json:"lastManualAt,omitzero"`
	// FailedTicks is set by the broker. It counts the ticks that are dead or still retried.
	FailedTicks int64 `json:"failedTicks,omitempty"`
	// LastError is set by the broker while the schedule does not fire, and says why.
	LastError string `json:"lastError,omitempty"`
	// PausedReason is set by the broker if it has paused the schedule of a task, because no live worker declares it.
	PausedReason string `json:"pausedReason,omitempty"`
}

// clearStatus removes the read-only fields that earlier brokers refuse.
func (s *Schedule) clearStatus() {
	s.FailedTicks, s.LastError, s.PausedReason = 0, "", ""
	s.LastManualAt = time.Time{}
}

func schedulePath(name string) string { return "/api/v1/schedules/" + url.PathEscape(name) }

// PutSchedule creates or replaces a schedule. It resumes a paused one unless s.Paused is set, so an application
// that repeats its schedules at every start should use DeclareSchedule.
func (c *Client) PutSchedule(ctx context.Context, s Schedule) (stored Schedule, err error) {
	s.clearStatus()
	err = c.sendJSON(ctx, call{method: http.MethodPut, path: schedulePath(s.Name)}, s, &stored)
	return stored, err
}

// DeclareSchedule is PutSchedule, except that a paused schedule stays paused. It is safe to call at every start of an
// application.
func (c *Client) DeclareSchedule(ctx context.Context, s Schedule) (stored Schedule, err error) {
	s.clearStatus()
	request := struct {
		Schedule
		Paused bool `json:"paused,omitempty"`
	}{s, s.Paused}

	err = c.sendJSON(ctx, call{method: http.MethodPut, path: schedulePath(s.Name)}, request, &stored)
	return stored, err
}

// Schedule returns a schedule or ErrNotFound.
func (c *Client) Schedule(ctx context.Context, name string) (s Schedule, err error) {
	_, err = c.doJSON(ctx, call{method: http.MethodGet, path: schedulePath(name)}, &s)
	return s, err
}

// Schedules lists all schedules, without payloads and metadata.
func (c *Client) Schedules(ctx context.Context) ([]Schedule, error) {
	all := []Schedule{}
	for after := ""; ; {
		var page struct {
			Schedules []Schedule
			NextAfter string
		}
		if _, err := c.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/schedules?after=" + url.QueryEscape(after)}, &page); err != nil {
			return nil, err
		}
		if all = append(all, page.Schedules...); page.NextAfter <= after {
			return all, nil
		}
		after = page.NextAfter
	}
}

// DeleteSchedule reports whether the schedule existed.
func (c *Client) DeleteSchedule(ctx context.Context, name string) (existed bool, err error) {
	var response struct{ Deleted bool }
	_, err = c.doJSON(ctx, call{method: http.MethodDelete, path: schedulePath(name)}, &response)
	return response.Deleted, err
}

// RunSchedule pushes the schedule's message once, in addition to its ticks.
func (c *Client) RunSchedule(ctx context.Context, name string) (result TimerResult, err error) {
	_, err = c.doJSON(ctx, call{method: http.MethodPost, path: schedulePath(name) + "/run", once: true}, &result)
	return result, err
}
