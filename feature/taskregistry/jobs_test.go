package taskregistry

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// peer returns another broker on the same database.
func (f *fixture) peer(keys *seal.Keyring) *fixture {
	plane := featuretest.Open(f.t, f.URL, keys)
	return &fixture{Service: New(plane.Env), Plane: plane, t: f.t}
}

func (f *fixture) submit(priority, task string, payloads ...string) {
	f.t.Helper()
	f.submitAs(tenant, priority, task, payloads...)
}

func (f *fixture) submitAs(owner uuid.UUID, priority, task string, payloads ...string) {
	f.t.Helper()
	var items []broker.PushItem
	for _, payload := range payloads {
		items = append(items, broker.PushItem{
			Queue: taskinfo.Queue("shop", priority), Partition: taskinfo.Partition(task), Payload: []byte(payload),
			Metadata: segment.Metadata{}.WithHeader([]byte(taskinfo.TaskHeader), []byte(task)),
		})
	}
	for _, result := range f.env.Broker.Push(f.t.Context(), owner, "", items) {
		require.Empty(f.t, result.Cause.Reason)
	}
}

func (f *fixture) tryPop(owner uuid.UUID, priority string) (payloads []string, acks []broker.AckItem, _ error) {
	answer, err := f.env.Broker.Pop(f.t.Context(), broker.PopRequest{
		Tenant: owner, Queue: taskinfo.Queue("shop", priority), Group: taskinfo.Group, Batch: 100,
		Delivery: broker.PerKey,
	})
	if answer == nil {
		return nil, nil, err
	}
	defer answer.Release()

	for _, part := range answer.Parts {
		for i, m := range part.Messages {
			payloads = append(payloads, string(m.Payload))
			acks = append(acks, broker.AckItem{
				PartitionID: part.PartitionID.String(), Offset: new(part.Offsets[i]), Lease: answer.Lease.String(),
				Status: broker.AckCompleted,
			})
		}
	}
	return payloads, acks, nil
}

// pop requires that exactly these jobs are delivered, and returns their completions.
func (f *fixture) pop(priority string, want ...string) []broker.AckItem {
	f.t.Helper()
	payloads, acks, err := f.tryPop(tenant, priority)
	require.NoError(f.t, err)
	require.ElementsMatch(f.t, want, payloads)
	return acks
}

func (f *fixture) awaitJob(priority string) {
	f.t.Helper()
	testkit.Eventually(f.t, "a job", func() bool {
		payloads, _, _ := f.tryPop(tenant, priority)
		return len(payloads) == 1
	})
}

func (f *fixture) complete(acks []broker.AckItem) {
	f.t.Helper()
	for _, result := range f.env.Broker.Ack(f.t.Context(), tenant, taskinfo.Group, acks) {
		require.Empty(f.t, result.Error)
	}
}

func keyring(t *testing.T, lines string) *seal.Keyring {
	keys, err := seal.ParseKeys(lines)
	require.NoError(t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(t, err)
	return ring
}
