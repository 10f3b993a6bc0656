package clock

import (
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/clock/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// sleepers stores a suspended job in each of the queues 1 and 2, under the same key. The first sleeps for a minute,
// and the second for a day.
const sleepers = `with w (queue_id, job, deadline) as (
		select id, '00000000-0000-4000-8000-000000000001'::uuid, now() + duration
		from (values (1, interval '1 minute'), (2, interval '1 day')) v (id, duration)
	), g as (
		insert into waggle.consumer_group (id, queue_id, name) overriding system value
		select -queue_id, queue_id, 'tasks' from w
	), s as (
		insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, sealed, body, started_at, deadline)
		select queue_id, job, 'nap', 1, 'sleep', 'waiting', false, '', now(), deadline from w
	)
	insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id, transaction_id, payload,
		sealed, pushed_at, error, retry_count, key_hash, due_at, job, wakes_at)
	select queue_id, queue_id, 'tasks', 0, job, '', '', false, now(), '', 0, 0, 'infinity', job, deadline from w`

// sleeping is a database with the sleepers, after a step back by 8 hours.
type sleeping struct {
	t     *testing.T
	plane *featuretest.Plane
	conn  *pgx.Conn
}

func newSleeping(t *testing.T) sleeping {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, conn, sleepers)
	testkit.RunSQL(t, conn, stepBack)
	return sleeping{t: t, plane: plane, conn: conn}
}

// repair runs all repairs, and returns the names of those that have work left.
func (s sleeping) repair(sinceStep time.Duration) (unfinished []string) {
	for _, r := range store.Repairs {
		next, err := r.Run(s.t.Context(), s.plane.Env.DB, time.Now().Add(-sinceStep))
		require.NoError(s.t, err, r.Name)
		if next != nil {
			unfinished = append(unfinished, r.Name)
		}
	}
	return unfinished
}

// queuesWhere returns the queues of the jobs that meet a condition.
func (s sleeping) queuesWhere(condition string) (queues []int64) {
	query := `select array(select queue_id from waggle.replay join waggle.job_step using (queue_id, job)
		where ` + condition + " order by 1)"
	require.NoError(s.t, s.conn.QueryRow(s.t.Context(), query).Scan(&queues))
	return queues
}

func TestASleepEndsAfterItsDurationAndOnlyItsWakerMovesTheJob(t *testing.T) {
	s := newSleeping(t)
	s.repair(0)
	require.Empty(t, s.queuesWhere("least(wakes_at, deadline) <= now()"))

	s.repair(61 * time.Second)
	require.Equal(t, []int64{1}, s.queuesWhere("wakes_at <= now()"))
	require.Equal(t, []int64{1, 2}, s.queuesWhere("wakes_at >= deadline and due_at = 'infinity'"))
	require.Equal(t, []int64{1}, s.queuesWhere("wakes_at > deadline"), "the poll does not look back")
	require.Equal(t, []int64{1, 2}, s.queuesWhere("replayed_at > now()"), "the repair of lag rewrites no sleeper")

	unfinished := s.repair(61 * time.Second)
	require.Contains(t, unfinished, "waits")
	require.False(t, slices.Contains(unfinished, "replays") || slices.Contains(unfinished, "replay_lag"), unfinished)
}

func TestASleepIsRepairedIfItsJobWasSuspendedAfterTheStep(t *testing.T) {
	s := newSleeping(t)
	testkit.RunSQL(t, s.conn, "update waggle.replay set replayed_at = now()")

	s.repair(61 * time.Second)
	require.Equal(t, []int64{1}, s.queuesWhere("wakes_at <= now()"))
}

func TestTheRepairOfASleepSkipsAGroupThatIsInARound(t *testing.T) {
	s := newSleeping(t)
	round := testkit.ConnectTo(t, s.plane.URL)
	testkit.RunSQL(t, round, "begin; select from waggle.consumer_group for no key update")
	s.repair(61 * time.Second)
	require.Empty(t, s.queuesWhere("deadline <= now()"))

	testkit.RunSQL(t, round, "commit")
	s.repair(61 * time.Second)
	require.Equal(t, []int64{1}, s.queuesWhere("deadline <= now()"))
}
