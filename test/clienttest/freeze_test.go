package clienttest_test

import (
	"encoding/json"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	. "waggle/test/clienttest"
)

const (
	// failoverLeaseMs leaves a busy machine time to notice a silent broker and to renew elsewhere.
	failoverLeaseMs = 8_000
	// beforeTimeouts is well below the clients' 30 s for an attempt, so nothing that waits for those meets it.
	beforeTimeouts = 15 * time.Second

	goneLine, returnedLine = "broker is unavailable", "broker is available again"
)

// freeze stops a broker's process until thaw is called or the test ends.
func freeze(t testing.TB, broker *testkit.Member) (thaw func()) {
	broker.Signal(syscall.SIGSTOP)
	thaw = func() { broker.Signal(syscall.SIGCONT) }
	t.Cleanup(thaw)
	return thaw
}

// logged counts the program's log lines with the text about the broker.
func (p *process) logged(text string, broker *testkit.Member) (count int) {
	for line := range strings.Lines(p.Log.String()) {
		if strings.Contains(line, text) && strings.Contains(line, broker.URL) {
			count++
		}
	}
	return count
}

// Each broker is frozen once, so those with the sends, the transactions and the polls are among them.
func TestAFrozenBrokerFailsNoCall(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := startBrokers(t, 3)
		q := newQueue(t, s, brokers)
		options := q.options(&Worker{LeaseMs: failoverLeaseMs})
		options.SendTimeoutMs = int(beforeTimeouts.Milliseconds())
		a := startApplication(q, options)

		for _, broker := range brokers {
			returns := a.logged(returnedLine, broker)
			thaw := freeze(t, broker)
			eventually(t, "the client has left "+broker.Name, func() bool {
				return a.logged(goneLine, broker) > returns
			})
			a.advance()
			watch(a.advance)
			require.Equal(t, a.logged(returnedLine, broker)+1, a.logged(goneLine, broker))

			thaw()
			eventually(t, "the client has returned to "+broker.Name, func() bool {
				return a.logged(returnedLine, broker) == a.logged(goneLine, broker)
			})
		}
		a.requireNoHarm()
	})
}

func TestCommandsGetPastAFrozenBroker(t *testing.T) {
	scenario(t)
	brokers := startBrokers(t, 3)
	shell := testkit.Shell{T: t, URL: strings.Join(brokers.URLs(), ","), Dir: t.TempDir(), Discovers: true}
	run := func(exit int, stdin, arguments string) string {
		began := time.Now()
		output := shell.Run(exit, stdin, arguments)
		t.Logf("%v for %s", time.Since(began).Round(10*time.Millisecond), arguments)
		require.Less(t, time.Since(began), beforeTimeouts, arguments)
		return output
	}

	for _, broker := range brokers {
		thaw := freeze(t, broker)
		run(0, "1\n", "push orders")
		require.Contains(t, run(0, "", "queue list"), "orders")
		run(0, "", "kv incr counters runs")
		run(0, "", "queue purge orders --yes")
		require.Contains(t, run(1, "", "health"), "not responding")
		thaw()
	}
	require.Equal(t, "3", strings.TrimSpace(shell.Stdout("kv get counters runs")))
}

func TestDelayedJobsOutliveAFrozenLeader(t *testing.T) {
	scenario(t)
	eachSubject(t, func(t *testing.T, s *subject) {
		brokers := startBrokers(t, 2)
		leader, _, _ := brokers.AwaitLeader(t, brokers[0], 0)
		q := newQueue(t, s, brokers)
		worker := q.startWorker(Worker{LeaseMs: failoverLeaseMs})
		worker.do(Command{Send: &Message{ID: "before", JSON: json.RawMessage(`{}`), DelayMs: 1}})
		worker.await(1, Ended, "before")

		thaw := freeze(t, leader)
		worker.do(Command{Send: &Message{ID: "during", JSON: json.RawMessage(`{}`), DelayMs: 1}})
		worker.await(1, Ended, "during")
		brokers.Others(leader)[0].Log.Await(t, "WG0208") // its peer has not waited for the lease

		thaw()
		q.awaitCompleted()
		worker.stop()
		require.Equal(t, []string{"before", "during"}, idsOf(worker.seen(Started)))
	})
}

// BenchmarkFreeze freezes each of three brokers for 12 s, under a load whose sends have 3 s. It reports the longest
// call, the longest time without a started job, and how many calls of a sender took over a second in one freeze.
func BenchmarkFreeze(b *testing.B) {
	requireClients(b)
	for _, s := range subjects {
		b.Run(s.name, func(b *testing.B) {
			brokers := startBrokers(b, 3)
			q := newQueue(b, s, brokers)
			options := q.options(&Worker{LeaseMs: failoverLeaseMs})
			options.SendTimeoutMs = 3_000
			a := startApplication(q, options)

			mostPauses := 0
			for _, broker := range brokers {
				before := len(a.seen(Sent))
				thaw := freeze(b, broker)
				testkit.Pace(12 * time.Second)
				thaw()
				mostPauses = max(mostPauses, pausesOfOneSender(a.seen(Sent)[before:]))
				testkit.Pace(6 * time.Second)
			}

			longest := slices.MaxFunc(a.seen(Sent), func(x, y Event) int { return int(x.TookMs - y.TookMs) })
			b.ReportMetric(longest.TookMs, "longest-call-ms")
			b.ReportMetric(longestGap(a.seen(Started)), "longest-stall-ms")
			b.ReportMetric(float64(mostPauses), "pauses")
			a.requireNoHarm()
		})
	}
}

func pausesOfOneSender(sent []Event) (most int) {
	type sender struct {
		key       string
		transacts bool
	}

	pauses := map[sender]int{}
	for _, event := range sent {
		if event.TookMs > 1000 {
			own := sender{event.Key, event.N >= firstTransaction}
			pauses[own]++
			most = max(most, pauses[own])
		}
	}
	return most
}

func longestGap(events []Event) (ms float64) {
	for i := 1; i < len(events); i++ {
		ms = max(ms, events[i].At-events[i-1].At)
	}
	return ms
}
