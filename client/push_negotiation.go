package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// compactPushPause is how long a client sends JSON after a compact push was refused. Without it, a load balancer in
// front of mixed releases would make the client send many requests twice.
const compactPushPause = time.Minute

// pushNegotiation selects the encoding of push requests. The zero value selects JSON until a broker offers more.
type pushNegotiation struct {
	offered atomic.Bool
	// pausedUntil is in Unix nanoseconds.
	pausedUntil atomic.Int64
}

// prefersCompact does not wait for an offer if the items need the wire object. An older broker refuses the compact
// request, whereas JSON is safe only after a check that needs the database.
func (n *pushNegotiation) prefersCompact(items []Item) bool {
	if time.Now().UnixNano() < n.pausedUntil.Load() {
		return false
	}
	return n.offered.Load() || needsWire(items)
}

func (n *pushNegotiation) pause() {
	n.offered.Store(false)
	n.pausedUntil.Store(time.Now().Add(compactPushPause).UnixNano())
}

// sendPush completes the call with a body and makes it. If the compact encoding is refused, it sends the same
// transaction IDs again as JSON.
func (c *Client) sendPush(ctx context.Context, k call, items []Item) (*answer, error) {
	items, err := withTransactionIDs(items)
	if err != nil {
		return nil, err
	}

	k.method, k.path, k.messages = http.MethodPost, "/api/v1/push", true
	if !c.pushes.prefersCompact(items) {
		return c.sendJSONPush(ctx, k, items)
	}

	got, err := c.sendCompactPush(ctx, k, items)
	refused := refusalOfEncoding(err)
	if refused == nil {
		return got, err
	}

	c.pushes.pause()
	c.readsWire.Store(false) // the cluster may have been rolled back
	got, err = c.sendJSONPush(ctx, k, items)
	switch {
	case !refused.Again:
		return got, err
	case err != nil: // an attempt before the refused one may have stored the items
		return nil, fmt.Errorf("%w: %w", ErrOutcomeUnknown, err)
	}
	got.again = true
	return got, nil
}

func (c *Client) sendCompactPush(ctx context.Context, k call, items []Item) (got *answer, err error) {
	k.compactBody = true
	k.body, err = encodeCompactPush(items)
	if err != nil {
		return nil, err
	}

	retake := k.releaseItems()
	defer retake()
	return c.do(ctx, k)
}

func (c *Client) sendJSONPush(ctx context.Context, k call, items []Item) (got *answer, err error) {
	k.body, err = appendPush(nil, items)
	if err != nil {
		return nil, err
	}
	hasWire := needsWire(items)

	retake := k.releaseItems()
	defer retake()
	if hasWire {
		if err := c.requireWire(ctx); err != nil {
			return nil, err
		}
	}

	got, err = c.do(ctx, k)
	if err == nil && got.takesCompactPush {
		c.pushes.offered.Store(true)
	}
	return got, err
}

// refusalOfEncoding returns the refusal of an older broker, or of a proxy that allows only JSON, and otherwise nil.
func refusalOfEncoding(err error) *Error {
	refused, ok := err.(*Error) //nolint:errorlint // a wrapped one is a server failure, which do has retried
	if !ok || refused.takesCompactPush {
		return nil
	}

	switch refused.Status {
	case http.StatusBadRequest, http.StatusUnsupportedMediaType:
		return refused
	case http.StatusForbidden, http.StatusNotAcceptable:
		if refused.foreign {
			return refused
		}
	}
	return nil
}

// withTransactionIDs generates the missing IDs, and leaves the caller's slice unchanged.
func withTransactionIDs(items []Item) ([]Item, error) {
	copied := false
	for i := range items {
		if items[i].TransactionID != "" {
			continue
		}
		if !copied {
			items, copied = slices.Clone(items), true
		}

		id, err := uuid.NewV7()
		if err != nil {
			return nil, fmt.Errorf("generate transaction id: %w", err)
		}
		items[i].TransactionID = id.String()
	}
	return items, nil
}
