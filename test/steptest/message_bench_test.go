package steptest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/testkit"
)

type conversation struct{ Messages int }

// listening is an app whose jobs receive a number of messages.
type listening struct {
	*task.App
	listen *task.Task[conversation, task.None]
	// heard gets the time at which a handler has got the last message that was sent.
	heard chan time.Time
	// seen has the messages that an earlier run has got.
	seen sync.Map
}

func newListening(c *client.Client) *listening {
	l := &listening{App: task.NewApp("listening", task.Config{Client: c}), heard: make(chan time.Time, 1)}
	l.listen = task.Define(l.App, "listen", func(ctx context.Context, args conversation) (task.None, error) {
		for i := range args.Messages {
			if _, err := task.Receive[int](ctx, fmt.Sprint(i), task.MaxWait, "t"); err != nil {
				return task.None{}, err
			}
			if _, isOld := l.seen.LoadOrStore(fmt.Sprint(task.Current(ctx).ID, i), true); !isOld {
				l.heard <- time.Now()
			}
		}
		return task.None{}, nil
	})
	return l
}

// tell returns the time from the start of a message's request until the handler has it.
func (l *listening) tell(t testing.TB, to *client.JobHandle) time.Duration {
	began := time.Now()
	_, err := to.Send(t.Context(), client.JobMessage{Topic: "t", Value: []byte("1")})
	require.NoError(t, err)

	select {
	case at := <-l.heard:
		return at.Sub(began)
	case <-time.After(testkit.Timeout):
		require.FailNow(t, "the job has not got its message")
		return 0
	}
}

// start returns once a new job is suspended, with its handle for the sender.
func (l *listening) start(t testing.TB, sender *client.Client, messages int) *client.JobHandle {
	handle, err := l.listen.Submit(t.Context(), conversation{messages})
	require.NoError(t, err)
	awaitSuspension(t, handle)

	restored, err := sender.Job(handle.String())
	require.NoError(t, err)
	return restored
}

// tellSuspended returns the medians for the first message to a job and for the last ones of many. The job is suspended
// and the broker is quiet before each, so a last one comes after a replay of all others.
func (l *listening) tellSuspended(t testing.TB, sender *client.Client, messages int) (first, last time.Duration) {
	const sample = 11
	long := l.start(t, sender, messages)
	for range messages - sample {
		l.tell(t, long)
	}

	isSuspended := func() bool {
		status, err := long.Status(t.Context())
		require.NoError(t, err)
		return status.State == client.JobSuspended
	}

	var firsts, lasts []time.Duration
	for range sample {
		testkit.Eventually(t, "the job is suspended", isSuspended)
		testkit.Pause(300*time.Millisecond, 310*time.Millisecond)
		lasts = append(lasts, l.tell(t, long))

		short := l.start(t, sender, 1)
		testkit.Pause(300*time.Millisecond, 310*time.Millisecond)
		firsts = append(firsts, l.tell(t, short))
	}
	return median(firsts), median(lasts)
}

// BenchmarkMessageToHandler sends to the worker's broker and to another one. It reports the median for a suspended job,
// and for the first and last 20 of 900 messages to one job, which follow each other after a short pause. The paused
// figures are those of tellSuspended.
func BenchmarkMessageToHandler(b *testing.B) {
	const messages, sample = 900, 20
	brokers := testkit.StartCluster(b, testkit.DurableDatabase(b).URL, 3)
	brokers.AwaitMesh(b)
	same, other := testkit.NewClient(b, brokers[1].URL), testkit.NewClient(b, brokers[2].URL)
	l := newListening(same)
	startWorker(b, l.App)

	for name, sender := range map[string]*client.Client{"same": same, "other": other} {
		var single, series []time.Duration
		for range 101 * b.N {
			to := l.start(b, sender, 1)
			testkit.Pause(5*time.Millisecond, 15*time.Millisecond) // for the worker's next pop
			single = append(single, l.tell(b, to))
		}

		to := l.start(b, sender, messages)
		for range messages {
			testkit.Pause(5*time.Millisecond, 15*time.Millisecond)
			series = append(series, l.tell(b, to))
		}

		first, last := l.tellSuspended(b, sender, messages)
		b.ReportMetric(first.Seconds()*1000, name+"-paused-first-ms")
		b.ReportMetric(last.Seconds()*1000, name+"-paused-last-ms")
		b.ReportMetric(median(single).Seconds()*1000, name+"-median-ms")
		b.ReportMetric(median(series[:sample]).Seconds()*1000, name+"-first-ms")
		b.ReportMetric(median(series[messages-sample:]).Seconds()*1000, name+"-last-ms")
	}
}
