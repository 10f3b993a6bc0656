package featuretest

import (
	"context"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// PopTasks leases what the default tenant's queue has for the group tasks, and requires exactly these payloads. It
// returns the acks that complete them, in that order.
func (p *Plane) PopTasks(t testing.TB, queue string, payloads ...string) []broker.AckItem {
	t.Helper()
	answer, err := p.Env.Broker.Pop(t.Context(), broker.PopRequest{
		Tenant: broker.DefaultTenant, Queue: queue, Group: taskinfo.Group, Batch: 10_000, Delivery: broker.PerKey,
	})
	require.NoError(t, err)
	if answer == nil {
		require.Empty(t, payloads)
		return nil
	}
	defer answer.Release()

	var got []string
	var acks []broker.AckItem
	for _, part := range answer.Parts {
		for i := range part.Messages {
			got = append(got, string(part.Messages[i].Payload))
			acks = append(acks, broker.AckItem{
				TransactionID: part.Messages[i].TransactionID, PartitionID: part.PartitionID.String(),
				Offset: new(part.Offsets[i]), Lease: answer.Lease.String(),
			})
		}
	}
	require.Equal(t, payloads, got)
	return acks
}

// AckTasks gives acks from PopTasks a status, and a text as their result if they complete, or else as their error.
func (p *Plane) AckTasks(t testing.TB, status broker.AckStatus, text string, acks ...broker.AckItem) {
	t.Helper()
	for i := range acks {
		acks[i].Status = status
		if status == broker.AckCompleted {
			acks[i].Result = text
		} else {
			acks[i].Error = text
		}
	}
	for _, result := range p.Env.Broker.Ack(t.Context(), broker.DefaultTenant, taskinfo.Group, acks) {
		require.Empty(t, result.Error)
	}
}

// Configure sets options of the default tenant's queue.
func (p *Plane) Configure(t testing.TB, queue string, options map[string]any) {
	t.Helper()
	request := broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: queue, Options: options}
	_, err := p.Env.Broker.Configure(t.Context(), request)
	require.NoError(t, err)
}

// Keyring returns the same key every time.
func Keyring(t testing.TB) *seal.Keyring {
	keys, err := seal.ParseKeys(strings.Repeat("ab", seal.KeySize))
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	return ring
}

// Granted returns the context of a request that has only these grants.
func Granted(t testing.TB, grants ...string) context.Context {
	access, err := grant.Parse(grants)
	require.NoError(t, err)
	return grant.With(t.Context(), access)
}
