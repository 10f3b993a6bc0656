package client

import (
	"context"
	"time"

	"waggle/client/internal/share"
)

// maxSharedAcks is the most acks of one worker that wait for others. More are worth a request of their own.
const maxSharedAcks = 8

// sharedAckTimeout bounds how long one queue can hold up the workers of others.
const sharedAckTimeout = time.Second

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
	send := func(all []Ack) ([]AckResult, error) {
		if len(all) == len(acks) {
			return c.ackAlone(ctx, group, all)
		}
		limited, cancel := context.WithTimeout(ctx, sharedAckTimeout)
		defer cancel()
		return c.ackAlone(limited, group, all)
	}
	results, shared, err := c.sharedAcks.Send(ackTarget{acks[0].base, group}, acks, send)
	if shared && err != nil {
		return c.ackAlone(ctx, group, acks) // another queue may be the cause, with a lock or a missing grant
	}

	for i := range results {
		results[i].Index = i
	}
	return results, err
}
