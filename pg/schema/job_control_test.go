package schema_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// addJobGroup adds a key group that has read its partition up to offset 4, and has passed a cancelled job there.
const addJobGroup = `
	insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'q');
	insert into waggle.partition (id, queue_id, name) overriding system value select 1, id, 'p' from waggle.queue;
	insert into waggle.consumer_group (id, queue_id, name, delivery, cancels)
	overriding system value select -9, id, 'mailer', 'key', true from waggle.queue;
	insert into waggle.cursor (partition_id, group_id, committed, attempt_offset) values (1, -9, -1, 4);
	insert into waggle.cancelled_message values (-9, 1, 4);
	insert into waggle.open_message (group_id, id, partition_id, first_offset, members, leased, rejected,
	                                 attempts, failures, expiries, hashes, last_error)
	values (-9, 1, 1, 0, 1, true, false, 1, 0, 0, '', '')`

// usesOfJobControl maps changes to that group to a part of the refusal that they cause.
var usesOfJobControl = map[string]string{
	"update waggle.consumer_group set max_open = 10":                   "maxOpen",
	"update waggle.consumer_group set fair = true":                     "fair",
	"update waggle.consumer_group set max_in_flight_per_partition = 1": "maxInFlightPerPartition",
	"update waggle.consumer_group set history_seconds = 60":            "historySeconds",
	"update waggle.open_message set cancelled = true":                  "cancelled jobs",
	"update waggle.cancelled_message set record_offset = 5":            "cancelled jobs",
	"update waggle.cursor set group_id = -8":                           "cancelled jobs",
}

const undoJobControl = `
	update waggle.consumer_group set max_open = 0, fair = false, max_in_flight_per_partition = 0, history_seconds = 0;
	update waggle.open_message set cancelled = false;
	update waggle.cancelled_message set record_offset = 4;
	update waggle.cursor set group_id = -9`

func TestJobControlWaitsForFinalize(t *testing.T) {
	t.Parallel()
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Empty()), options: schema.Options{Build: "test"}}
	m.m = m.open()
	m.up(lastStepOf040)
	m.register("old", 10, lastStepOf040, 0)

	_, err := schema.Apply(t.Context(), m.db.URL, m.options)
	require.NoError(t, err)
	_, err = m.m.Finalize(t.Context(), 0, false)
	require.ErrorContains(t, err, "blocked by live brokers: old (")
	m.requireVersion(migration.JobControl-1, migration.OpenMessages)

	execute(t, open(t, m.db.URL), "delete from waggle.broker")
	_, err = m.m.Finalize(t.Context(), 0, false)
	require.NoError(t, err)
	require.GreaterOrEqual(t, m.status().Database.Floor, migration.JobControl)
}

func TestDownRefusesJobControlBeforeItChangesAnything(t *testing.T) {
	t.Parallel()
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Finalized()), options: schema.Options{Build: "test"}}
	m.m = m.open()
	conn := open(t, m.db.URL)
	execute(t, conn, addJobGroup)
	before := m.status().Database

	for change, reason := range usesOfJobControl {
		execute(t, conn, change)
		_, err := m.m.Down(t.Context(), lastStepOf040)
		require.ErrorAs(t, err, new(*schema.RefusedError), change)
		require.ErrorContains(t, err, reason)
		require.ErrorContains(t, err, "mailer")
		require.Equal(t, before, m.status().Database, change)
		execute(t, conn, undoJobControl)
	}

	result, err := m.m.Down(t.Context(), lastStepOf040)
	require.NoError(t, err)
	require.Subset(t, result.Dropped, []string{
		"table waggle.cancelled_message", "table waggle.cancelled_timer", "table waggle.message_history",
	})
	require.Equal(t, migration.OpenMessages, m.status().Database.Floor)
	require.Equal(t, 1, one[int](t, conn, "select count(*) from waggle.open_message"))

	differences, err := m.m.Check(t.Context())
	require.NoError(t, err)
	require.Empty(t, differences)
}

func TestDownKeepsJobControlThatArrivesAfterItsCheck(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t, pgtest.Finalized())
	conn := open(t, db.URL)
	execute(t, conn, addJobGroup)

	steps := schema.Steps()
	step := steps[slices.IndexFunc(steps, func(s schema.Step) bool { return s.Version == migration.JobControl })]
	require.Len(t, step.Down, 1, "the checks and the drop must be atomic")
	for change, reason := range usesOfJobControl {
		execute(t, conn, change)
		_, err := conn.Exec(t.Context(), step.Down[0].Text)
		require.ErrorContains(t, err, reason, change)
		execute(t, conn, undoJobControl)
	}
}
