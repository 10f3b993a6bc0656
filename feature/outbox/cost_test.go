package outbox_test

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

// insertLarge adds rows to a topic. Copying one compressed value is much faster than compressing it for each row.
func (f *fixture) insertLarge(topic string, rows, bytes int) {
	f.exec(`create temporary table model as select payload from $table limit 0`)
	f.exec(`insert into model values (to_json(repeat('x', $1::int)))`, bytes)
	f.exec(
		`insert into $table (topic, payload) select $1, payload from model, generate_series(1, $2::int)`,
		topic,
		rows,
	)
	f.exec(`drop table model`)
}

// explainPoll returns the cost of a poll from the given sequence on.
func (f *fixture) explainPoll(from int64) testkit.PlanFacts {
	statement, err := f.relay.Table.PendingStatement(f.Context())
	require.NoError(f, err)
	return testkit.Explain(f, f.conn, statement, from, time.Now(), []string{}, []string{}, []int64{})
}

func TestAPollReadsOnlyThePayloadsThatItReturns(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) { pollLargeRows(t, f, 200, 1_000_000) })
}

func TestAPollOfALargeBacklogReadsOnlyWhatItReturns(t *testing.T) {
	longtest.Require(t)
	for _, bytes := range []int{1_000_000, 4_000_000} {
		t.Run(fmt.Sprint(bytes), func(t *testing.T) {
			forEachTable(t, func(t *testing.T, f *fixture) {
				pollLargeRows(t, f, 2000, bytes)
				f.insert("1", "2")
				require.Equal(t, []string{"1", "2"}, f.poll(), "other topics pass the backlog")
			})
		})
	}
}

func pollLargeRows(t *testing.T, f *fixture, rows, bytes int) {
	batch := 8<<20/bytes + 1
	f.insertLarge("scans", batch+1, bytes)
	few := f.explainPoll(math.MinInt64)

	f.insertLarge("scans", rows-batch-1, bytes)
	many := f.explainPoll(math.MinInt64)
	require.EqualValues(t, batch, many.Rows)
	require.Zero(t, many.Temporary)
	require.Less(t, many.Pages(), few.Pages()+rows/10, "only the entries of the other rows may be read")
}

func TestOnlyRowsOfOtherQueuesPassLargeRows(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.relay.Config.Routes = []connector.Route{
		{TopicPattern: "scans", Queues: []string{"archive"}},
		{TopicPattern: "notes", Queues: []string{"archive"}},
		{TopicPattern: "q", Queues: []string{"q"}},
	}
	f.newTerm()
	f.insertLarge("scans", 9, 1<<20)
	f.insert("1")
	f.exec(`insert into outbox (topic, payload) values ('notes', '2')`)

	require.Equal(t, []string{"1"}, f.poll())
	require.Regexp(t, `^(sent ){8}pending sent pending$`, f.states())
}

func TestPollsSkipRowsThatAreScheduledForLater(t *testing.T) {
	t.Parallel()
	forEachTable(t, func(t *testing.T, f *fixture) {
		f.exec(`insert into $table (topic, key, payload, scheduled_at)
			select 'q', 'k', to_json(n), now() + interval '1 day' from generate_series(1, 5000) n;
			analyze $table`)
		for range 2 {
			f.term.Elapse()
			require.Empty(t, f.poll())
		}
		require.Less(t, f.explainPoll(f.term.From()).Pages(), 20)

		f.exec(`update $table set scheduled_at = now() where sequence = 7`)
		require.Equal(t, []string{"7"}, f.poll())
	})
}
