package clienttest_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	. "waggle/test/clienttest"
)

func (q *queue) keepHistory() {
	q.t.Helper()
	_, err := q.client.ConfigureGroup(q.t.Context(), client.ConfigureGroupRequest{
		Queue: q.name, Group: group, Mode: "all", Delivery: client.PerKey, HistorySeconds: new(3600),
	})
	require.NoError(q.t, err)
}

// inAnotherLanguage returns the same queue for the programs of a subject with another SDK.
func (q *queue) inAnotherLanguage() *queue {
	other := *q
	other.subject = subjects[(slices.Index(subjects, q.subject)+2)%len(subjects)]
	return &other
}

// ask runs a command, and returns the next event of the kind.
func (p *process) ask(command Command, kind Kind) Event {
	p.t.Helper()
	before := len(p.seen(kind))
	p.do(command)

	eventually(p.t, "the command has ended", func() bool {
		require.Empty(p.t, p.seen(Failed))
		return len(p.seen(kind)) > before || p.hasExited()
	})
	return p.await(before+1, kind)[before]
}

// submit returns the handle of a job with a plan, after checking that Go would write the same string.
func (q *queue) submit(p *process, m Message, runs ...Run) string {
	q.t.Helper()
	var err error
	m.JSON, err = json.Marshal(Plan{Runs: runs})
	require.NoError(q.t, err)

	text := p.ask(Command{Submit: &m}, Sent).Handle
	handle, err := q.client.Job(text)
	require.NoError(q.t, err)
	require.Equal(q.t, handle.String(), text)
	return text
}

func TestAHandleFromOneLanguageWorksInAnother(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.keepHistory()
		maker, user := q.startProducer(), q.inAnotherLanguage().startProducer()

		for _, m := range []Message{
			{},
			{ID: "repeated", Key: "k"},
			{DelayMs: longLeaseMs},
			{ID: "keyless", DelayMs: longLeaseMs},
			{ID: "<a&b=c+d> \"\\\u2028", Key: "ключ/🐝 %20", DelayMs: longLeaseMs},
		} {
			handle := q.submit(maker, m)
			if m.ID != "" {
				require.Equal(t, handle, q.submit(user, m), "a duplicate has the handle of its original")
			}

			state := "unread"
			if m.DelayMs > 0 {
				state = "delayed"
			}
			status := user.ask(Command{Status: handle}, Answered)
			require.Equal(t, state, status.State)
			require.Equal(t, handle, status.Handle)

			require.Equal(t, "cancelled", user.ask(Command{Cancel: handle}, Answered).State)
			require.Equal(t, "cancelled", maker.ask(Command{Wait: handle}, Answered).State)
		}
		maker.finish()
		user.finish()
	})
}

func TestAWaitShowsProgressAndEndsWithTheResult(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		const progress, result = `{"done":"½"}`, `{"file":"<a&b> 🐝"}`
		producer := q.startProducer()
		handle := q.submit(producer, Message{DelayMs: 1},
			Run{SetResult: []byte(`"stale"`), Result: "retryAfter"},
			Run{Progress: []byte(progress), SetResult: []byte(result), Block: true})
		producer.do(Command{Wait: handle})

		q.keepHistory()
		worker := q.startWorker(Worker{LeaseMs: longLeaseMs}) // only an early renewal can carry the progress
		require.JSONEq(t, progress, string(producer.await(1, Progressed)[0].Progress))
		worker.release()

		status := producer.await(1, Answered)[0]
		require.Equal(t, "completed", status.State)
		require.JSONEq(t, result, string(status.Result))
		require.Equal(t, []string{"failed", "completed"}, status.Outcomes)
		require.Len(t, producer.seen(Progressed), 1)

		handle = q.submit(producer, Message{}, Run{SetResult: []byte(result), TransactTo: q.sibling("next").name})
		require.JSONEq(t, result, string(producer.ask(Command{Wait: handle}, Answered).Result))
		producer.finish()
		worker.stop()
	})
}

func TestCancellingStopsOnlyThatHandler(t *testing.T) {
	scenario(t)
	eachQueue(t, startBrokers(t, 1), func(t *testing.T, q *queue) {
		q.keepHistory()
		producer := q.startProducer()
		running := q.submit(producer, Message{ID: "running", Key: "a"}, blocking)
		waiting := q.submit(producer, Message{ID: "waiting", Key: "a"})
		stubborn := q.submit(producer, Message{ID: "stubborn", Key: "b"}, Run{Block: true, IgnoreCancel: true})
		q.push(newJob("next", "a"), newJob("other", "c", blocking))

		worker := q.startWorker(Worker{LeaseMs: shortLeaseMs})
		worker.await(3, Started)
		producer.ask(Command{Cancel: waiting}, Answered)
		require.Equal(t, "cancelling", producer.ask(Command{Cancel: running}, Answered).State)
		require.Equal(t, "cancelling", producer.ask(Command{Cancel: stubborn}, Answered).State)
		for _, event := range worker.await(2, Cancelled) {
			require.Equal(t, "JobCancelledError", event.Error)
		}

		status := producer.ask(Command{Wait: running}, Answered)
		require.Equal(t, "cancelled", status.State)
		require.Equal(t, []string{"cancelled"}, status.Outcomes)
		require.Equal(t, "cancelled", producer.ask(Command{Wait: waiting}, Answered).State)
		require.Equal(t, "completed", producer.ask(Command{Wait: stubborn}, Answered).State)

		worker.release()
		q.awaitCompleted()
		worker.stop()
		require.ElementsMatch(t, []string{"running", "stubborn", "next", "other"}, idsOf(worker.seen(Started)))
		require.Empty(t, worker.seen(Cancelled, "other"))
		worker.requireOneAtATimePerKey()
	})
}
