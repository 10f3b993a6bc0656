package schema_test

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/compat"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg/schema"
)

// addApp adds a queue with the ID 1, whose group has passed offset 4 of partition 1 and has read up to offset 9.
const addApp = `
	insert into waggle.queue (id, tenant, name) overriding system value values (1, gen_random_uuid(), 'shop.normal');
	insert into waggle.partition (id, queue_id, name) overriding system value values (1, 1, 'p');
	insert into waggle.consumer_group (id, queue_id, name) overriding system value values (9, 1, 'tasks');
	insert into waggle.cursor (partition_id, group_id, committed, attempt_offset) values (1, 9, 4, 9);`

const (
	addReplay = `insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
		transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, due_at)
		values (1, 1, 'tasks', 2, gen_random_uuid(), '', '', false, now(), '', 0, 0, now());`
	addSuspended  = addReplay + `update waggle.replay set due_at = 'infinity', job = gen_random_uuid();`
	addDeadLetter = `insert into waggle.dead_letter (queue_id, partition_id, group_name, record_offset, message_id,
		transaction_id, payload, sealed, pushed_at, error, retry_count)
		values (1, 1, 'tasks', 2, gen_random_uuid(), '', '', false, now(), '', 0);`
	addSteps       = `insert into waggle.stepped_job values (1, 1, 2, now(), gen_random_uuid(), 1, 0);`
	addReplayedJob = `insert into waggle.replayed_job
		values (1, 1, 2, 1, 10, 0, now(), gen_random_uuid(), 'tasks', 'p');`
	addSignal = `insert into waggle.signal
		values (gen_random_uuid(), now(), 0, false, false, 'shop', 'paid', '', '');`
)

// lossCases have data, the migration whose revert deletes it, and the names of the losses.
var lossCases = map[string]struct {
	data   string
	step   int
	losses string
}{
	"a suspended job":         {addSuspended + addSteps, migration.Steps, "suspended-jobs steps"},
	"steps of a woken job":    {addReplay + addSteps, migration.Steps, "steps"},
	"steps of a dead letter":  {addDeadLetter + addSteps, migration.Steps, "steps"},
	"steps of a replayed job": {addReplayedJob + addSteps, migration.Steps, "steps"},
	"steps of an unread job": {
		addSteps + "update waggle.stepped_job set record_offset = 10", migration.Steps, "steps",
	},
	"steps of a job that waits for a retry": {addSteps + `update waggle.stepped_job set record_offset = 6;
		insert into waggle.open_message (group_id, id, partition_id, first_offset, members, leased, rejected,
			attempts, failures, expiries, hashes, last_error)
		values (9, 1, 1, 0, 64, false, true, 1, 1, 0, '', '')`, migration.Steps, "steps"},
	"steps of an ended job": {
		addSteps + "update waggle.stepped_job set record_offset = 6", migration.Steps, "step-history",
	},
	"a signal":          {addSignal, migration.Steps, "signals"},
	"an expired signal": {addSignal + "update waggle.signal set stored_at = '2020-01-01'", migration.Steps, ""},
	"a replayed job":    {addReplayedJob, migration.ReplayedJobs, "replayed-jobs"},
	"a table that stays": {
		addReplayedJob + "grant select on waggle.replayed_job to public", migration.ReplayedJobs, "",
	},
	"figures": {
		"insert into waggle.task_metric values (1, now(), 1, 0, 0, 1, 't', '{}')", migration.TaskActivity, "",
	},
	"a child's cancellation": {
		"insert into waggle.child_cancellation values (gen_random_uuid(), now(), 'run:1')",
		migration.ChildCancellations, "child-cancellations",
	},
	"an undo": {
		`insert into waggle.job_step (queue_id, started_at, job, ordinal, sealed, name, kind, state, body)
		values (1, now(), gen_random_uuid(), 1, false, 'charge', 'undo', 'waiting', '')`,
		migration.Workflows, "undos",
	},
	"an unread message": {
		"insert into waggle.job_mailbox values (1, now(), gen_random_uuid(), 1, 1, 0)",
		migration.Workflows, "job-messages",
	},
	"a limit as in 0.7.0": {addLimited, migration.SharedLimits, ""},
	"a named limit":       {withLimits(`[{"name":"api","rate":1}]`), migration.SharedLimits, "shared-limits"},
	"two limits":          {withLimits(`[{"rate":1},{"concurrency":1}]`), migration.SharedLimits, "shared-limits"},
	"a rate per minute":   {withLimits(`[{"rate":60,"per":60}]`), migration.SharedLimits, "shared-limits"},
	"a burst":             {withLimits(`[{"rate":1,"burst":5}]`), migration.SharedLimits, "shared-limits"},
	"a default": {
		withLimits(`[{"rate":1,"by":"a","default":"7"}]`), migration.SharedLimits, "limit-defaults",
	},
	"an overridden rate": {withOverride("rate = 2"), migration.SharedLimits, "limit-overrides"},
	"an overridden concurrency": {
		withOverride("concurrency = 2"), migration.SharedLimits, "limit-overrides",
	},
	"a hold":        {withOverride("held_until = now() + interval '1 hour'"), migration.SharedLimits, "limit-holds"},
	"an ended hold": {withOverride("held_until = now()"), migration.SharedLimits, ""},
}

const addLimited = "insert into waggle.task (queue_id, name, rate_per_second) values (1, 'resize', 1);"

func withLimits(list string) string {
	return addLimited + "update waggle.task set limits = '" + list + "'"
}

func withOverride(assignment string) string {
	return `insert into waggle.limit_app values (1, 1, gen_random_uuid(), 1, false, 'shop', '', '');
		insert into waggle.limit_override values (1, 0, 1, 0, null, null, 0, 'api', '');
		update waggle.limit_override set ` + assignment
}

func lossNames(t *testing.T, err error) (names []string) {
	t.Helper()
	refusal, ok := errors.AsType[*schema.LossError](err)
	require.True(t, ok, "%v", err)
	for _, loss := range refusal.Losses {
		names = append(names, loss.Name)
	}
	return names
}

func TestDownRefusesEachLossUnlessItIsAccepted(t *testing.T) {
	t.Parallel()
	for name, c := range lossCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db, m := openFinalized(t)
			conn := open(t, db.URL)
			execute(t, conn, addApp+c.data)
			want := strings.Fields(c.losses)

			for _, missing := range want {
				others := slices.DeleteFunc(compat.LossNames(), func(name string) bool { return name == missing })
				_, err := m.Down(t.Context(), c.step-1, others...)
				require.Equal(t, []string{missing}, lossNames(t, err))
				require.ErrorAs(t, err, new(*schema.RefusedError))
				require.ErrorContains(t, err, "nothing was changed")
				require.Equal(t, schema.BuildKnows, one[int](t, conn, "select max(version) from waggle.schema_step"))
			}

			_, err := m.Down(t.Context(), c.step-1, want...)
			require.NoError(t, err)
		})
	}
}

func TestOnlyAConnectedWorkersSharedLimitIsAnObstacle(t *testing.T) {
	t.Parallel()
	db, _ := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, addApp+addLimited)
	const named, connected = `[{"name":"api","rate":1}]`, "now(), false, 'w', '', '', '{resize}'"

	for _, c := range []struct {
		limits, worker string
		obstacles      int
	}{
		{named, connected, 1},
		{`[{"rate":1,"by":"a","default":"7"}]`, connected, 0},
		{named, "now(), true, 'w', '', '', '{resize}'", 0},
		{named, "now(), false, 'w', '', '', '{other}'", 0},
		{named, "now() - interval '61 seconds', false, 'w', '', '', '{resize}'", 0},
	} {
		execute(t, conn, "update waggle.task set limits = '"+c.limits+"'")
		execute(t, conn, "delete from waggle.task_worker; insert into waggle.task_worker values (1, "+c.worker+")")

		found, err := compat.FindObstacles(t.Context(), conn, schema.BuildKnows, migration.SharedLimits-1)
		require.NoError(t, err)
		require.Len(t, found, c.obstacles, "%+v", c)
	}
}

func TestEveryLossUpToStepsHasACase(t *testing.T) {
	t.Parallel()
	var tested []string
	for c := range maps.Values(lossCases) {
		tested = append(tested, strings.Fields(c.losses)...)
	}
	for step := 1; step <= migration.Steps; step++ {
		for _, loss := range compat.LossesOf(step, nil) {
			require.Contains(t, tested, loss.Name)
		}
	}
}

func TestAnInterruptedDownStillRefusesALoss(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	execute(t, open(t, db.URL), addSignal+"delete from waggle.schema_step where version > 27")

	_, err := m.Down(t.Context(), 27)
	require.Equal(t, []string{"signals"}, lossNames(t, err))
}

func TestDownKeepsDataThatArrivesAfterItsCheck(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, addApp)

	// This lock lets the first check pass, and holds up the drops of a later migration.
	tx, err := open(t, db.URL).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "lock table waggle.signal in access share mode")
	require.NoError(t, err)

	done := make(chan error, 1)
	go func() {
		_, err := m.Down(t.Context(), migration.ReplayedJobs-1)
		done <- err
	}()
	testkit.Eventually(t, "the downgrade has begun", func() bool {
		return one[int](t, conn, "select max(version) from waggle.schema_step") < migration.ReplayedJobs
	})
	execute(t, conn, addReplayedJob)
	require.NoError(t, tx.Commit(t.Context()))

	err = <-done
	require.Equal(t, []string{"replayed-jobs"}, lossNames(t, err))
	require.ErrorContains(t, err, "stopped midway")

	_, err = m.Up(t.Context(), 0)
	require.NoError(t, err)
	require.Equal(t, 1, one[int](t, conn, "select count(*) from waggle.replayed_job"))
}
