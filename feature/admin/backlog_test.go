package admin

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
)

func (j jobs) requireBacklog(group string, want Backlog) {
	j.Helper()
	got, err := j.reader.Backlog(j.Context(), j.tenant, "q", group)
	require.NoError(j, err)
	require.Equal(j, want, got)
}

func (j jobs) setOptions(options string) {
	j.exec(`update waggle.queue set options = $1::jsonb, version = version + 1`, options)
}

func TestOnlyJobsThatAWorkerCanRunAreDue(t *testing.T) {
	j := setupJobs(t, nil)
	j.requireBacklog("g", Backlog{})

	j.seed()
	j.requireBacklog("g", Backlog{Due: 4, Running: 1, Held: 2})
	j.requireBacklog("never popped", Backlog{Due: 8})

	other, err := j.reader.Backlog(t.Context(), uuid.New(), "q", "g")
	require.NoError(t, err)
	require.Zero(t, other, "another tenant has no such queue")

	for _, options := range []string{`{"delayedProcessing": 3600}`, `{"windowBuffer": 3600}`} {
		j.setOptions(options)
		j.requireBacklog("g", Backlog{Due: 2, Running: 1, Held: 4})
	}
	j.setOptions(`{"paused": true}`)
	j.requireBacklog("g", Backlog{Due: 1, Running: 1, Held: 5})

	j.setOptions(`{}`)
	j.exec(`update waggle.consumer_group set paused = true`)
	j.requireBacklog("g", Backlog{Due: 1, Running: 1, Held: 5})

	// With no worker left, nothing but time ends a lease or a retry delay.
	j.exec(`update waggle.consumer_group set paused = false`)
	j.exec(`update waggle.open_message set due_at = now() - interval '1 second' where due_at is not null`)
	j.requireBacklog("g", Backlog{Due: 5, Held: 1})
}

func TestJobsBeyondTheOpenLimitAreNotDue(t *testing.T) {
	j := setupJobs(t, nil)
	j.push("p", "a0", "b1")
	for _, ack := range j.pop("g", broker.PerKey) {
		j.fail("g", ack, "later", time.Hour)
	}
	j.push("p", "c2")
	j.requireBacklog("g", Backlog{Due: 1, Held: 2})

	j.exec(`update waggle.consumer_group set max_open = 2`)
	j.requireBacklog("g", Backlog{Held: 3})
}

func TestAPartitionThatWaitsForARetryIsNotDue(t *testing.T) {
	j := setupJobs(t, nil)
	j.push("waits", "a0", "a1")
	acks := j.pop("whole", broker.PerPartition)
	j.requireBacklog("whole", Backlog{Due: 2, Running: 2})

	j.fail("whole", acks["a0"], "later", time.Hour)
	j.push("flows", "b0")
	j.requireBacklog("whole", Backlog{Due: 1, Held: 2})

	j.exec(`update waggle.cursor set lease_expires_at = now() - interval '1 second' where lease is not null`)
	j.requireBacklog("whole", Backlog{Due: 3})
}

func TestUnservedJobsThatAreHeldAlreadyHideNoOthers(t *testing.T) {
	t.Parallel()
	backlog := Backlog{Due: 4, Running: 1, Held: 9}
	require.Equal(t, backlog, backlog.Without(9))
	require.Equal(t, Backlog{Due: 3, Running: 1, Held: 10}, backlog.Without(10))
	require.Equal(t, Backlog{Due: 1, Running: 1, Held: 12}, backlog.Without(20))
}
