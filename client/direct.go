package client

import (
	"context"
	"time"
)

// Direct serves the message path without HTTP. Package engine implements it. If it also has the method
// Client.ExtendJobs, workers report progress and learn of cancellations through that.
type Direct interface {
	// Push needs to fill in only the status and cause of each result unless withIDs is set.
	Push(ctx context.Context, items []Item, withIDs bool) ([]PushResult, error)
	// Pop is used for requests that name a queue.
	Pop(ctx context.Context, r PopRequest) (*PopAnswer, error)
	Ack(ctx context.Context, group string, acks []Ack) ([]AckResult, error)
	Extend(ctx context.Context, lease string, d time.Duration) (Extension, error)
}
