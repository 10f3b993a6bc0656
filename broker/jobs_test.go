package broker

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/segment"
	"waggle/pg/pgtest"
)

// jobs drives group "workers" of queue "jobs" in one delivery mode.
type jobs struct {
	*testBundle
	mode   Delivery
	pushed int
}

func newJobs(t *testing.T, mode Delivery, brokers int, change ...func(*Config)) *jobs {
	t.Helper()
	t.Parallel()
	j := &jobs{testBundle: newBundleIn(t, pgtest.New(t, pgtest.Finalized()), brokers, change...), mode: mode}
	j.readSchemaVersion()
	j.configure(ConfigureGroupRequest{Delivery: &mode})
	return j
}

// readSchemaVersion does for each broker what its node would do at startup.
func (j *jobs) readSchemaVersion() {
	for _, b := range j.brokers {
		_, err := b.db.SchemaVersion(j.t.Context())
		require.NoError(j.t, err)
	}
}

func (j *jobs) tryConfigure(req ConfigureGroupRequest) (GroupSettings, error) {
	req.Tenant, req.Queue, req.Group = DefaultTenant, "jobs", "workers"
	return j.brokers[0].ConfigureGroup(j.t.Context(), req)
}

func (j *jobs) configure(req ConfigureGroupRequest) GroupSettings {
	j.t.Helper()
	settings, err := j.tryConfigure(req)
	require.NoError(j.t, err)
	return settings
}

func (j *jobs) options(options map[string]any) {
	j.t.Helper()
	j.testBundle.configure(j.brokers[0], "jobs", options)
}

// send pushes one message for each character, which is its key, or no key for '-'. Payloads count from 0.
func (j *jobs) send(keys string) {
	j.t.Helper()
	j.sendTo("p", keys)
}

func (j *jobs) sendTo(partition, keys string) {
	j.t.Helper()
	var items []PushItem
	for _, key := range []byte(keys) {
		next := item("jobs", partition, j.pushed)
		if key != '-' {
			next.Metadata = segment.Metadata(nil).WithKey([]byte{key})
		}
		items = append(items, next)
		j.pushed++
	}
	for _, result := range j.brokers[0].Push(j.t.Context(), DefaultTenant, "", items) {
		require.Equal(j.t, Queued, result.Status)
	}
}

func (j *jobs) request(batch int) PopRequest {
	return PopRequest{
		Tenant: DefaultTenant, Queue: "jobs", Group: "workers", Batch: batch, Delivery: j.mode,
		Partitions: 1, PartitionsDefault: true, Timeout: longWait,
	}
}

// take pops on the broker with the index, and requires the messages with these numbers.
func (j *jobs) take(broker, batch int, want ...int) *PopAnswer {
	j.t.Helper()
	return j.takeWith(broker, j.request(batch), want...)
}

func (j *jobs) takeWith(broker int, req PopRequest, want ...int) *PopAnswer {
	j.t.Helper()
	answer := j.pop(j.brokers[broker], req)
	require.Equal(j.t, numbered(want...), payloads(answer))
	if answer != nil {
		answer.Release()
	}
	return answer
}

// await starts a long poll and returns once it is waiting.
func (j *jobs) await(broker int) func(want ...int) *PopAnswer {
	j.t.Helper()
	b := j.brokers[broker]
	req := j.request(10)
	req.Wait = true

	var answer *PopAnswer
	done := make(chan error, 1)
	ctx, cancel := context.WithTimeout(j.t.Context(), hangLimit)
	go func() {
		var err error
		answer, err = b.Pop(ctx, req)
		done <- err
	}()
	require.Eventually(j.t, func() bool { return b.Parked() > 0 || len(done) > 0 }, hangLimit, time.Millisecond)

	return func(want ...int) *PopAnswer {
		j.t.Helper()
		defer cancel()
		require.NoError(j.t, <-done)
		require.Equal(j.t, numbered(want...), payloads(answer))
		return answer
	}
}

func numbered(numbers ...int) []string {
	var out []string
	for _, n := range numbers {
		out = append(out, fmt.Sprintf(`{"n":%d}`, n))
	}
	return out
}

// ackOf returns the ack for the message with the number.
func (j *jobs) ackOf(answer *PopAnswer, n int, status AckStatus) AckItem {
	j.t.Helper()
	for _, ack := range acksOf(answer, status) {
		if ack.TransactionID == fmt.Sprintf("txn-%d", n) {
			return ack
		}
	}
	require.FailNow(j.t, "the response lacks the message", n)
	return AckItem{}
}

func (j *jobs) submit(broker int, acks ...AckItem) []AckResult {
	return j.brokers[broker].Ack(j.t.Context(), DefaultTenant, "workers", acks)
}

// ack requires the ack to be applied.
func (j *jobs) ack(broker int, answer *PopAnswer, n int, status AckStatus) AckResult {
	j.t.Helper()
	result := j.submit(broker, j.ackOf(answer, n, status))[0]
	require.Empty(j.t, result.Error)
	require.True(j.t, result.Success && !result.Noop)
	return result
}

// age moves all leases and retry delays back, and makes the brokers reload them.
func (j *jobs) age(by time.Duration) {
	j.t.Helper()
	const age = `
		with groups as (update waggle.consumer_group set generation = generation + 1, rate_at = rate_at - $1::interval),
		     cursors as (update waggle.cursor set lease_expires_at = lease_expires_at - $1::interval)
		update waggle.open_message set due_at = due_at - $1::interval`
	_, err := j.brokers[0].db.Pool().Exec(j.t.Context(), age, by)
	require.NoError(j.t, err)
}

func (j *jobs) committed() int { return j.number("select committed from waggle.cursor") }

func (j *jobs) rows() int { return j.number("select count(*) from waggle.open_message") }
