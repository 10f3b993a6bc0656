package clienttest_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	. "waggle/test/clienttest"
)

// use returns a program that has taken the steps of a feature, and has exited.
func (q *queue) use(feature Feature, databaseURL string) *process {
	q.t.Helper()
	options := q.options(nil)
	options.DatabaseURL = databaseURL

	p := q.subject.start(q.t, options)
	p.do(Command{Use: feature})
	eventually(q.t, "the steps have ended", func() bool {
		return len(p.seen(Used))+len(p.seen(Failed)) > 0 || p.hasExited()
	})
	require.Len(q.t, p.seen(Used), 1)
	p.finish()
	return p
}

func TestKeyValueWritesAreConditional(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		require.Equal(t, 11, q.use(KV, "").seen(Received)[0].N)

		stored, err := q.client.KV(t.Context(), client.KVGet(q.name, "a"))
		require.NoError(t, err)
		require.JSONEq(t, "11", string(stored[0].Value))
	})
}

func TestTimersFireUnlessCancelled(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.use(Timers, "")
		eventually(t, "no timer is left", func() bool {
			count, err := q.client.ListTimers(t.Context(), q.name, "", 10)
			return err == nil && len(count.Rows) == 0
		})
		require.Contains(t, payloadsOf(q.stored()), `"fires"`)

		schedule, err := q.client.Schedule(t.Context(), q.name)
		require.NoError(t, err)
		require.Equal(t, "0 3 * * *", schedule.Cron)
		require.Equal(t, q.name, schedule.Queue)
		require.JSONEq(t, `"nightly"`, string(schedule.Payload))
	})
}

func TestTheOutboxSendsOnlyWhatIsCommitted(t *testing.T) {
	scenario(t)
	database := pgtest.New(t, pgtest.Finalized()).URL
	eachQueue(t, testkit.StartCluster(t, database, 1), func(t *testing.T, q *queue) {
		q.setRetryLimit(1) // creates the queue
		q.use(Outbox, database)

		eventually(t, "the row is relayed", func() bool { return len(q.stored()) > 0 })
		require.Equal(t, []string{`"committed"`}, payloadsOf(q.stored()))
		require.Equal(t, "k", q.stored()[0].Key)
	})
}

func TestTheInboxCompletesARow(t *testing.T) {
	scenario(t)
	database := pgtest.New(t, pgtest.Finalized()).URL
	testkit.RunSQL(t, testkit.Connections(t, database, 1)[0], testkit.Shell{T: t}.Run(0, "", "inbox ddl"))
	sources := "sources:\n"
	for _, s := range subjects {
		sources += fmt.Sprintf("  %s: {type: http, consumption: pull}\n", s.name)
	}

	brokers := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, "%s", sources))
	eachQueue(t, brokers, func(t *testing.T, q *queue) {
		status := testkit.PostInbound(t, q.urls[0]+"/inbox/"+q.name, "{}", "Idempotency-Key", "event")
		require.Equal(t, http.StatusAccepted, status)

		require.Equal(t, []string{"event"}, idsOf(q.use(Inbox, database).seen(Received)))
		processed := fmt.Sprintf("exists (select from inbox where source = '%s' and state = 'processed')", q.name)
		testkit.AwaitSQL(t, testkit.Connections(t, database, 1)[0], processed)
	})
}

func TestApplicationsAreTestedWithoutABroker(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		p := q.use(Testing, "")

		sent := p.seen(Sent)
		require.Equal(t, map[string][]string{"k": {"one"}}, idsByKey(sent))
		require.Equal(t, `"hello"`, string(sent[0].Bytes))
		_, err := q.client.Queue(t.Context(), q.name)
		require.ErrorIs(t, err, client.ErrNotFound, "the message reached a broker")

		var outcomes []string
		for _, event := range p.seen(Decided) {
			outcomes = append(outcomes, fmt.Sprint(event.ID, " ", event.N))
		}
		require.Equal(t, []string{"completed 0", "failed 0", "failed 700", "retry 700", "dlq 0"}, outcomes)
	})
}
