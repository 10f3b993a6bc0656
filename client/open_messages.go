package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// OpenState is what an open message is waiting for.
type OpenState string

// The states of an open message.
const (
	// OpenLeased is held by a consumer.
	OpenLeased OpenState = "leased"
	// OpenRetryWait waits for the end of a retry delay.
	OpenRetryWait OpenState = "retry_wait"
	// OpenBehindKey waits until the earlier messages of its key are settled.
	OpenBehindKey OpenState = "behind_key"
	// OpenReady waits for a pop.
	OpenReady OpenState = "ready"
	// OpenCancelled is cancelled, but its group has not passed it yet. As a filter, it also selects such messages that
	// are unread or still leased.
	OpenCancelled OpenState = "cancelled"
)

// OpenMessage is a message that a group with key or message delivery has read but not settled.
type OpenMessage struct {
	// Partition is the partition's name.
	Partition string `json:"partition"`
	// PartitionID is its ID in acks.
	PartitionID string `json:"partitionId"`
	// Offset is the position in the partition.
	Offset int64 `json:"offset"`
	// ID is the message ID. It is empty, like TransactionID and Key, if the broker cannot read the message.
	ID string `json:"id"`
	// TransactionID is the one that was pushed, or else the message ID.
	TransactionID string `json:"transactionId"`
	// Key is empty for a message without one.
	Key string `json:"key"`
	// KeyBase64 holds the first 1,024 bytes of a key that Key cannot show; see Wire.Key.
	KeyBase64 string `json:"keyBase64,omitempty"`
	// Encrypted says that the message is stored encrypted.
	Encrypted bool `json:"isEncrypted,omitempty"`
	// ReadError says why the message cannot be read from the object store, or is empty.
	ReadError string `json:"readError,omitempty"`
	// State is what the message is waiting for.
	State OpenState `json:"state"`
	// Attempt counts its deliveries so far.
	Attempt int `json:"attempt"`
	// Failures counts the failed acks, which retryLimit limits.
	Failures int `json:"failures"`
	// Expiries counts the leases that expired while the queue had a deliveryLimit.
	Expiries int `json:"expiries"`
	// LastError is the error of the last negative ack, cut after 1 KiB.
	LastError string `json:"lastError"`
	// RetryAt is set in the state OpenRetryWait.
	RetryAt *time.Time `json:"retryAt,omitempty"`
	// LeaseID is set in the state OpenLeased.
	LeaseID string `json:"leaseId,omitempty"`
	// LeaseExpiresAt is set in the state OpenLeased.
	LeaseExpiresAt *time.Time `json:"leaseExpiresAt,omitempty"`
	// BehindOffset is set in the state OpenBehindKey. It is the offset of the key's earliest open message.
	BehindOffset *int64 `json:"behindOffset,omitempty"`
	// Blocks counts the messages that wait behind this one.
	Blocks int64 `json:"blocks"`
	// Replayed marks a dead letter that was replayed for this group.
	Replayed bool `json:"replayed,omitempty"`
	// Cancelling says that it was cancelled during its lease.
	Cancelling bool `json:"cancelling,omitempty"`
	// Task is the value of the header waggle-task, or empty.
	Task string `json:"task,omitempty"`
}

// OpenCounts are numbers of open messages by state.
type OpenCounts struct {
	// Leased counts OpenLeased.
	Leased int64 `json:"leased"`
	// RetryWait counts OpenRetryWait.
	RetryWait int64 `json:"retryWait"`
	// BehindKey counts OpenBehindKey.
	BehindKey int64 `json:"behindKey"`
	// Ready counts OpenReady.
	Ready int64 `json:"ready"`
}

// OpenMessageQuery selects a page of open messages.
type OpenMessageQuery struct {
	// Queue is required.
	Queue string
	// Group is empty for queue mode.
	Group string
	// Partition is empty for all partitions.
	Partition string
	// State is empty for all states.
	State OpenState
	// After is the NextAfter of the previous page, or empty for the first.
	After string
	// Limit is the size of the page; default 100, at most 1,000.
	Limit int
}

// OpenMessagePage lists open messages by partition and offset.
type OpenMessagePage struct {
	// Delivery is the group's mode. With partition delivery, only pending replays are listed.
	Delivery DeliveryMode `json:"delivery"`
	// At is the database's time.
	At time.Time `json:"at"`
	// Counts cover all pages and states of the selected partitions.
	Counts OpenCounts `json:"counts"`
	// Messages can be fewer than the limit on any page.
	Messages []OpenMessage `json:"messages"`
	// NextAfter continues the list. It is empty on the last page.
	NextAfter string `json:"nextAfter,omitempty"`
}

// OpenMessages lists a group's open messages. An unknown queue, group or partition is ErrNotFound.
func (a *Admin) OpenMessages(ctx context.Context, q OpenMessageQuery) (*OpenMessagePage, error) {
	query := url.Values{}
	set(query, "partition", q.Partition)
	set(query, "state", string(q.State))
	set(query, "after", q.After)
	if q.Limit > 0 {
		query.Set("limit", strconv.Itoa(q.Limit))
	}

	page := new(OpenMessagePage)
	path := openMessagesPath(q.Queue, q.Group) + "?" + query.Encode()
	if _, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path, key: q.Queue}, page); err != nil {
		return nil, err
	}

	// An earlier broker takes the whole path for the name of a group, which it describes as empty.
	if page.Delivery == "" {
		return nil, fmt.Errorf("listing open messages is %w", errBrokerTooOld)
	}
	return page, nil
}

// OpenMessageRef names an open message.
type OpenMessageRef struct {
	// Queue is required.
	Queue string
	// Group is empty for queue mode.
	Group string
	// Partition is the partition's name.
	Partition string
	// Offset is the position in the partition.
	Offset int64
}

// RetryOpenMessage ends a message's retry delay. It returns ErrNotFound if the message is not open, and ErrConflict
// while it is leased.
func (a *Admin) RetryOpenMessage(ctx context.Context, message OpenMessageRef) error {
	return a.actOnOpenMessage(ctx, "retry", message)
}

// DeadLetterOpenMessage gives a message up for its group, which frees its key. It returns ErrNotFound if the message is
// not open.
func (a *Admin) DeadLetterOpenMessage(ctx context.Context, message OpenMessageRef) error {
	return a.actOnOpenMessage(ctx, "dead-letter", message)
}

func (a *Admin) actOnOpenMessage(ctx context.Context, action string, message OpenMessageRef) error {
	request := struct {
		Partition string `json:"partition"`
		Offset    int64  `json:"offset"`
	}{message.Partition, message.Offset}
	path := openMessagesPath(message.Queue, message.Group) + "/" + action

	err := a.client.sendJSON(ctx, call{method: http.MethodPost, path: path, key: message.Queue}, request, &struct{}{})
	refused, ok := errors.AsType[*Error](err)
	if ok && refused.Again && (refused.Status == http.StatusNotFound || refused.Status == http.StatusConflict) {
		return &LostAnswerError{URL: refused.URL, Err: err} // the first request may have caused this
	}
	return explainMissingRoute("changing an open message", err)
}

func openMessagesPath(queue, group string) string {
	return groupPath(cmp.Or(group, QueueModeGroup)) + "/queues/" + url.PathEscape(queue) + "/messages"
}
