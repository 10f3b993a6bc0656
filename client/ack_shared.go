package client

import (
	"context"
	"errors"
	"net/http"

	"waggle/client/internal/share"
)

// maxSharedAcks is the most acks of one worker that wait for others. More are worth a request of their own.
const maxSharedAcks = 8

// ackTarget is what the acks of one request have in common.
type ackTarget struct{ base, group string }

type ackSender = share.Sender[ackTarget, Ack, AckResult]

// mayShare reports whether the acks are a few plain completions for which no job and no reader of a result waits.
func mayShare(acks []Ack) bool {
	for i := range acks {
		if !acks[i].nothingWaits || acks[i].Status != Completed || acks[i].Result != nil {
			return false
		}
	}
	return len(acks) <= maxSharedAcks
}

// ackShared sends a worker's acks together with those of the client's workers on other queues. Workers bound ctx, and
// never cancel it.
func (c *Client) ackShared(ctx context.Context, group string, acks []Ack) ([]AckResult, error) {
	send := func(acks []Ack) ([]AckResult, error) { return c.ackAlone(ctx, group, acks) }
	results, shared, err := c.sharedAcks.Send(ackTarget{acks[0].base, group}, acks, send)

	refused, ok := errors.AsType[*Error](err)
	if shared && ok && refused.Status < http.StatusInternalServerError {
		return send(acks) // another queue may be the cause, as after a change of grants
	}
	for i := range results {
		results[i].Index = i
	}
	return results, err
}
