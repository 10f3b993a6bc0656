package jobtest

import (
	"context"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// scene is an encrypted queue without deduplication, and a connection to its database.
type scene struct {
	jobQueue
	conn *pgx.Conn
}

// runScenes runs each case on a queue of its own, on one broker.
func runScenes(t *testing.T, cases map[string]func(scene)) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	brokers := testkit.StartSQSCluster(t, database.URL, 1,
		"WAGGLE_SPOOL_DIR="+t.TempDir(), "WAGGLE_ENCRYPTION_KEY="+strings.Repeat("0123456789abcdef", 4))
	brokers.AwaitLeader(t, brokers[0], 0)
	conn := testkit.ConnectTo(t, database.URL)

	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			q := newJobQueue(t, brokers[0], strings.ReplaceAll(name, " ", "-"))
			q.configure(map[string]any{"dedupWindowSeconds": 0, "encryptionEnabled": true})
			run(scene{q, conn})
		})
	}
}

// submit always uses the transaction ID "r".
func (s scene) submit(delay time.Duration) *client.JobHandle {
	s.t.Helper()
	job, err := client.NewStream[int](s.client, s.name).Submit(s.t.Context(), s.group, 1,
		client.WithPartition("p"), client.WithTransactionID("r"), client.WithDelay(delay))
	require.NoError(s.t, err)
	return job
}

func (s scene) fired() *client.JobHandle {
	job := s.submit(time.Millisecond)
	s.awaitFiring()
	return job
}

func (s scene) awaitFiring() {
	testkit.AwaitSQL(s.t, s.conn, "not exists (select from waggle.timer where queue = '"+s.name+"')")
}

// change runs a statement on the queue's rows.
func (s scene) change(statement string) {
	testkit.RunSQL(s.t, s.conn, statement+" where queue = '"+s.name+"'")
}

func (s scene) timer() *client.Timer {
	listed, err := s.client.ListTimers(s.t.Context(), s.name, "", 1)
	require.NoError(s.t, err)
	timer, err := s.client.Timer(s.t.Context(), s.name, listed.Rows[0].TimerKey)
	require.NoError(s.t, err)
	return timer
}

func (s scene) must(_ any, err error) {
	s.t.Helper()
	require.NoError(s.t, err)
}

// handleOf050 is what release 0.5.0 returned for a delayed submit.
func (s scene) handleOf050() *client.JobHandle {
	name := fmt.Appendf(nil, `{"queue":%q,"group":"g","partition":"p","transactionId":"r"}`, s.name)
	job, err := s.client.Job("wj1." + base64.RawURLEncoding.EncodeToString(name))
	require.NoError(s.t, err)
	return job
}

func (s scene) wait(job *client.JobHandle) (*client.JobStatus, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 15*time.Second)
	defer cancel()
	return job.Wait(ctx)
}

// reuse submits the ID again, and checks that the old handle keeps its final state and spares the new job.
func (s scene) reuse(old *client.JobHandle, state, cancelled client.JobState) *client.JobStatus {
	s.t.Helper()
	next := s.submit(time.Hour)
	status := s.status(old.Ref(), state)
	s.cancel(old.Ref(), cancelled)
	s.status(next.Ref(), client.JobDelayed)
	return status
}

func TestAHandleNamesOneJob(t *testing.T) {
	runScenes(t, map[string]func(scene){
		"cancelled": func(s scene) {
			old := s.submit(time.Hour)
			s.cancel(old.Ref(), client.JobCancelled)
			s.reuse(old, client.JobCancelled, client.JobCancelled)
		},
		"cancelled as a timer": func(s scene) {
			old := s.submit(time.Hour)
			s.must(s.client.Timers(s.t.Context(), client.TimerCancel(s.name, s.timer().TimerKey)))
			s.status(s.handleOf050().Ref(), client.JobCancelled)
			s.reuse(old, client.JobCancelled, client.JobCancelled)
		},
		"replaced": func(s scene) {
			old := s.submit(time.Hour)
			timer := s.timer()
			timer.Payload = []byte("2")
			s.must(s.client.Timers(s.t.Context(), timer.Reschedule()))
			require.Equal(s.t, "replaced", s.reuse(old, client.JobDropped, client.JobSettled).Reason)
		},
		"retried": func(s scene) {
			job := s.submit(time.Hour)
			s.change("update waggle.timer set due_at = null, deliver_at = now()")
			s.must(s.client.Timers(s.t.Context(), s.timer().Reschedule()))
			s.awaitFiring()
			s.status(job.Ref(), client.JobUnread)
		},
		"completed and removed": func(s scene) {
			s.configureGroup(`{"historySeconds":3600}`)
			old := s.fired()
			s.complete("r", "1")
			s.fired()
			s.complete("r", "2")
			s.must(s.client.PurgeQueue(s.t.Context(), s.name))
			require.Equal(s.t, "1", string(s.reuse(old, client.JobCompleted, client.JobSettled).Result))
		},
		"duplicate of a fired job": func(s scene) {
			s.configure(map[string]any{"dedupWindowSeconds": 3600})
			original := s.fired()
			duplicate := s.submit(time.Hour)
			s.cancel(duplicate.Ref(), client.JobCancelled)
			s.status(original.Ref(), client.JobCancelled)
			s.configure(map[string]any{"dedupWindowSeconds": 0})
			s.reuse(duplicate, client.JobCancelled, client.JobCancelled)
		},
		"duplicate when it fires": func(s scene) {
			s.configure(map[string]any{"dedupWindowSeconds": 3600})
			delayed := s.submit(time.Hour)
			s.push("other", "r")
			s.change("update waggle.timer set due_at = now()")
			s.awaitFiring()
			require.EqualValues(s.t, 1, *s.status(delayed.Ref(), client.JobUnread).Offset)
		},
		"spooled": func(s scene) {
			s.configure(map[string]any{"dedupWindowSeconds": 3600})
			require.NoError(s.t, s.client.Admin().SetPushMaintenance(s.t.Context(), true))
			original, duplicate := s.submit(0), s.submit(0)
			require.NoError(s.t, s.client.Admin().SetPushMaintenance(s.t.Context(), false))
			s.must(duplicate.Cancel(s.t.Context()))
			s.configure(map[string]any{"dedupWindowSeconds": 0})
			s.reuse(original, client.JobCancelled, client.JobCancelled)
		},
		"deleted queue": func(s scene) {
			old := []*client.JobHandle{s.fired(), s.submit(0)}
			s.must(s.client.DeleteQueue(s.t.Context(), s.name))
			for _, job := range append(old, s.handleOf050()) {
				_, err := s.wait(job)
				require.ErrorIs(s.t, err, client.ErrNotFound)
				require.NotErrorIs(s.t, err, context.DeadlineExceeded)
			}

			s.configureGroup(`{"delivery":"key","subscriptionMode":"all"}`)
			next := s.fired()
			for _, job := range old {
				_, err := job.Cancel(s.t.Context())
				require.ErrorIs(s.t, err, client.ErrNotFound)
			}
			s.status(next.Ref(), client.JobUnread)
		},
		"handle of the last release": func(s scene) {
			job := s.submit(time.Hour)
			s.status(s.handleOf050().Ref(), client.JobDelayed)
			s.cancel(s.handleOf050().Ref(), client.JobCancelled)
			s.status(job.Ref(), client.JobCancelled)
		},
		"broker of the last release": func(s scene) {
			first, second, cancelled := s.fired(), s.fired(), s.submit(time.Hour)
			s.cancel(cancelled.Ref(), client.JobCancelled)
			s.change("delete from waggle.deferred_job") // that release writes none
			require.EqualValues(s.t, 0, *s.status(first.Ref(), client.JobUnread).Offset)
			require.EqualValues(s.t, 1, *s.status(second.Ref(), client.JobUnread).Offset)
			s.reuse(cancelled, client.JobCancelled, client.JobCancelled)
		},
		"dead timer": func(s scene) {
			job := s.submit(time.Hour)
			s.change("update waggle.timer set due_at = now(), attempts = 4, content = 'damaged', deliver_at = now()")
			for _, handle := range []*client.JobHandle{job, s.handleOf050()} {
				status, err := s.wait(handle)
				require.NoError(s.t, err)
				require.Equal(s.t, client.JobDropped, status.State)
				require.Equal(s.t, "timer_dead", status.Reason)
				require.NotEmpty(s.t, status.LastError)
			}
			s.cancel(job.Ref(), client.JobCancelled)
			s.reuse(job, client.JobCancelled, client.JobCancelled)
		},
	})
}
