package joblist

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/internal/testkit"
	"waggle/internal/testkit/suspendtest"
	"waggle/pg"
	"waggle/pg/schema"
)

func TestAListOfOneTaskReadsAFlatNumberOfPages(t *testing.T) {
	f := newFixture(t)
	f.must(schema.BuildIndexes(t.Context(), f.plane.URL, zap.NewNop()))
	f.sleep(spec{name: "other"}, time.Hour)
	suspendtest.Multiply(t, f.plane, 199)
	f.sleep(spec{name: "own", task: "mail"}, 2*time.Hour)
	queue, err := pg.ReadValue[int64](t.Context(), f.plane.Env.DB, "select queue_id from waggle.replay limit 1")
	require.NoError(t, err)
	statement, err := os.ReadFile("store/list_suspended.sql")
	require.NoError(t, err)

	conn := testkit.Connections(t, f.plane.URL, 1)[0]
	pages := func(task string) int {
		arguments := []any{[]int64{queue}, time.Now(), 0, 10, 1 << 20, task}
		return int(testkit.Explain(t, conn, string(statement), arguments...).Pages())
	}
	few := pages("mail")

	f.exec("delete from waggle.replay where record_offset > 1")
	f.exec("update waggle.replay set due_at = now() where task = 'mail'")
	suspendtest.Multiply(t, f.plane, 19_999)
	f.exec("update waggle.replay set due_at = 'infinity' where task = 'mail'")
	many := pages("mail")

	t.Logf("%d pages beside 200 jobs, and %d beside 20,000", few, many)
	require.LessOrEqual(t, many, few+10)
	require.Less(t, pages("resize"), 100, "a page of the task with many jobs")
}

func TestAListOfOneTaskExaminesNoSuspendedJobOfAnother(t *testing.T) {
	f := newFixture(t)
	f.sleep(spec{name: "other"}, time.Hour)
	suspendtest.Multiply(t, f.plane, 2000)
	f.sleep(spec{name: "own", task: "mail"}, 2*time.Hour)
	f.limits.jobs = 10

	rows, requests := f.all(Query{Task: "mail"})
	require.Equal(t, "own", namesOf(rows))
	require.Equal(t, 1, requests)

	suspendtest.WakeAll(t, f.plane)
	rows, requests = f.all(Query{Task: "mail"})
	require.Equal(t, "own", namesOf(rows))
	require.Equal(t, 1, requests, "beside woken jobs")
}
