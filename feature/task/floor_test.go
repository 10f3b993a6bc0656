package task

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/feature/lockout"
	"waggle/pg/schema"
)

func TestTasksLockOutReleasesWithoutTasks(t *testing.T) {
	f := newFixture(t)
	f.LowerFloor(t)
	f.declared()
	require.ErrorContains(t, f.AdmitRelease(t, "0.5.0"), schema.CodeDatabaseNewer)

	f.LowerFloor(t)
	f.submit(unique("1"), false)
	require.ErrorContains(t, f.AdmitRelease(t, "0.5.0"), schema.CodeDatabaseNewer)
	require.NoError(t, f.AdmitRelease(t, "0.6.0"))
}

func TestTasksThatAnEarlierReleaseBeganAreProtected(t *testing.T) {
	t.Parallel()
	const flow = `insert into waggle.flow
		(ref, tenant, bytes, stage, running, continues, id, name, owner, queues, stage_sizes, singles)
		values (gen_random_uuid(), gen_random_uuid(), 0, 0, 1, false, 'album', '', '', '{q}', '{1}', '{f}')`

	for name, row := range map[string]struct {
		use func(*fixture)
		// besideOlder and alone say whether the floor is raised while an older broker is live, and once it has left.
		besideOlder, alone bool
	}{
		"nothing": {use: func(*fixture) {}},
		"app":     {use: func(f *fixture) { f.declared() }, alone: true},
		"unique job": {
			use: func(f *fixture) { f.declared().submit(debounced("1"), false) }, besideOlder: true, alone: true,
		},
		"flow":       {use: func(f *fixture) { f.exec(flow) }, besideOlder: true, alone: true},
		"ended flow": {use: func(f *fixture) { f.exec(flow + "; update waggle.flow set ended_at = now()") }},
		"other queue": {use: func(f *fixture) {
			f.declared().exec("update waggle.queue set name = name || '.retry'")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			row.use(f)
			f.LowerFloor(t)
			require.NoError(t, f.AdmitRelease(t, "0.5.0"))

			waits, err := lockout.Protect(t.Context(), f.Env)
			require.NoError(t, err)
			require.Equal(t, !row.besideOlder, waits)
			require.Equal(t, row.besideOlder, f.count("gate where system_floor = 27") == 1)

			f.exec("update waggle.broker set left_at = now()")
			f.must(lockout.Protect(t.Context(), f.Env))
			require.Equal(t, row.alone, f.count("gate where system_floor = 27") == 1)
		})
	}
}
