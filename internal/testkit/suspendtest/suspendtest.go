// Package suspendtest suspends and wakes the jobs of a featuretest.Plane, for the features that report on them.
package suspendtest

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/flow"
	"waggle/feature/job"
	"waggle/feature/step"
	"waggle/feature/timer"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit/featuretest"
)

// Sleep suspends leased jobs of the default tenant. Their acks are from PopTasks.
func Sleep(t testing.TB, plane *featuretest.Plane, duration time.Duration, jobs ...broker.AckItem) {
	t.Helper()
	steps := newSteps(plane.Env)
	for _, ack := range jobs {
		holder := step.Holder{
			Tenant: broker.DefaultTenant, Lease: uuid.MustParse(ack.Lease), Key: uuid.New(),
			Job: jobinfo.Ref{PartitionID: ack.PartitionID, Offset: *ack.Offset},
		}
		_, err := steps.Store(t.Context(), holder, step.Request{Name: "z", Kind: stepinfo.KindSleep, Timeout: duration})
		require.NoError(t, err)

		suspended, err := steps.Suspend(t.Context(), holder, "z")
		require.NoError(t, err)
		require.True(t, suspended)
	}
}

// WakeAll makes every suspended job due. No round has opened them afterwards.
func WakeAll(t testing.TB, plane *featuretest.Plane) {
	t.Helper()
	const wake = "update waggle.replay set due_at = now(), replayed_at = now() where due_at = 'infinity'"
	_, err := plane.Env.DB.Pool().Exec(t.Context(), wake)
	require.NoError(t, err)
}

// Multiply adds so many copies of each suspended job, with earlier deadlines and at offsets that the log does not have.
func Multiply(t testing.TB, plane *featuretest.Plane, copies int) {
	t.Helper()
	const insert = `insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, due_at, job, task, wakes_at)
		select queue_id, partition_id, group_name, (record_offset + 1) * 10000000 + n, gen_random_uuid(), n, payload,
			sealed, pushed_at, error, 0, 0, due_at, gen_random_uuid(), task, wakes_at - n * interval '1 microsecond'
		from waggle.replay, generate_series(1, $1::int) n where due_at = 'infinity'`
	_, err := plane.Env.DB.Pool().Exec(t.Context(), insert, copies)
	require.NoError(t, err)
}

// newSteps can be called often, because each service has its own metrics.
func newSteps(env feature.Env) *step.Service {
	const quota = 1_000_000
	env.Registerer = prometheus.NewRegistry()
	timers := timer.New(env, quota)
	jobs := job.New(env, timers)
	return step.New(env, jobs, flow.New(env, jobs, timers), step.Quotas{SuspendedJobs: quota, Signals: quota})
}
