package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// DeleteDeadLetters removes a queue's dead letters, those of one group where it is named, and returns how many.
func (a *Admin) DeleteDeadLetters(ctx context.Context, queue, group string) (deleted int64, err error) {
	return a.deleteDeadLetters(ctx, "/api/v1/dlq", url.Values{"queue": {queue}}, group)
}

// DeleteDeadLettersBefore is DeleteDeadLetters for those that failed before a time. To delete what you have counted,
// pass the To of a dry run of ReplayDeadLetters. With brokers up to 0.7.0, the error matches ErrUnsupported.
func (a *Admin) DeleteDeadLettersBefore(ctx context.Context, queue, group string, to time.Time) (int64, error) {
	query := url.Values{"queue": {queue}, "to": {to.UTC().Format(time.RFC3339Nano)}}
	deleted, err := a.deleteDeadLetters(ctx, "/api/v1/resources/dead-letters", query, group)
	return deleted, explainMissingRoute("deleting only the dead letters before a time", err)
}

// DeleteDeadLetter removes one dead letter. The error matches ErrNotFound if it has been replayed or deleted.
func (a *Admin) DeleteDeadLetter(ctx context.Context, id string) error {
	path := "/api/v1/dlq/" + url.PathEscape(id)
	_, err := a.client.doJSON(ctx, call{method: http.MethodDelete, path: path}, &struct{}{})
	return err
}

func (a *Admin) deleteDeadLetters(ctx context.Context, path string, query url.Values, group string) (int64, error) {
	set(query, "consumerGroup", group)
	var got struct {
		Deleted int64 `json:"deleted"`
	}
	k := call{method: http.MethodDelete, path: path + "?" + query.Encode(), key: query.Get("queue")}
	_, err := a.client.doJSON(ctx, k, &got)
	return got.Deleted, err
}

// Replay says where a dead letter goes; empty names mean its own queue and partition.
type Replay struct {
	ID        string
	Queue     string
	Partition string
	// Scope defaults to ScopeGroup, or to ScopeQueue if Queue names another queue. Another partition of the same queue
	// needs ScopeQueue. ScopeGroup cannot be combined with Queue or Partition.
	Scope ReplayScope
	// Restart forgets the stored steps and waits of a task's job, so that they run again. Its idempotency key stays.
	Restart bool
}

// Replayed is a dead letter that became a message again. Result is moved, or duplicate when an earlier replay had
// already written it.
type Replayed struct {
	Result     string `json:"result"`
	Queue      string `json:"queue"`
	Partition  string `json:"partition"`
	DeadLetter string `json:"dlqId"`
	ReplayedAs struct {
		MessageID     string `json:"message_id"`
		TransactionID string `json:"transaction_id"`
	} `json:"replayedAs"`
	// Group is the group that failed the message.
	Group string `json:"consumerGroup,omitempty"`
	// Scope is the one that was applied.
	Scope ReplayScope `json:"scope,omitempty"`
	// Restart confirms Replay.Restart.
	Restart bool `json:"restart,omitempty"`
}

// ReplayDeadLetter delivers a dead letter again, by default only to the group that failed it.
// Repeating it is safe.
//
// With ScopeGroup or Restart, the error matches ErrUnsupported if the broker is too old or the database upgrade is not
// finalized. With ScopeGroup, it matches ErrConflict if the group has been deleted, reads over Kafka or has too many
// pending replays, or if the message never entered the queue. The dead letter is then kept.
func (c *Client) ReplayDeadLetter(ctx context.Context, r Replay) (Replayed, error) {
	r, err := c.stateScope(ctx, r)
	if err != nil {
		return Replayed{}, err
	}
	path, err := replayPath(r)
	if err != nil {
		return Replayed{}, err
	}

	fields := map[string]any{}
	if r.Scope == ScopeQueue {
		fields["scope"] = r.Scope
	}
	if r.Queue != "" {
		fields["queue"] = r.Queue
	}
	if r.Partition != "" {
		fields["partition"] = r.Partition
	}
	if r.Restart {
		fields["restart"] = true
	}
	body, err := json.Marshal(fields)
	if err != nil {
		return Replayed{}, fmt.Errorf("encode replay: %w", err)
	}
	var got Replayed
	_, err = c.doJSON(ctx, call{method: http.MethodPost, path: path, body: body}, &got)
	var refused *Error
	if errors.As(err, &refused) && refused.Status == http.StatusNotFound && refused.Again {
		return got, &LostAnswerError{URL: refused.URL, Err: err} // it is gone, probably because that call has moved it
	}
	if r.Restart && err == nil && !got.Restart {
		return got, errRestartIgnored
	}
	if r.Restart {
		err = explainRestart(err)
	}
	if r.Scope == ScopeGroup {
		err = explainMissingRoute("replay for one group", err)
	}
	return got, err
}
