package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// newUnmeshed returns two brokers without a mesh. They poll only when asked to, and read no unchanged queue. The
// statements of broker 1 are recorded.
func newUnmeshed(t *testing.T, mode Delivery) *tapped {
	t.Parallel()
	bundle := newBundleIn(t, pgtest.New(t, pgtest.Finalized()), 0)
	bundle.retime = func(timing timings) { timing.dispatch.PollSweep, timing.dispatch.LeaseRetry = 0, 0 }
	j := &tapped{jobs: &jobs{testBundle: bundle, mode: mode}, tap: wiretap.New(t, bundle.database.URL)}
	j.stopPeriodicPolls(j.add(quiet), j.addAt(j.tap.URL(), quiet))
	j.configure(ConfigureGroupRequest{Delivery: &mode})
	return j
}

// quieten moves all appends behind the safe point, so that they no longer make a poll read their queue.
func (j *tapped) quieten() {
	j.poll()
	j.run("update waggle.segment set created_at = created_at - interval '1 minute'")
	j.poll()
	j.poll()
}

func (j *tapped) run(sql string) {
	_, err := j.brokers[0].db.Pool().Exec(j.t.Context(), sql)
	require.NoError(j.t, err)
}

// repairs requires that one poll after the event gives the message to a pop that was waiting on broker 1.
func (j *tapped) repairs(name string, message int, event func()) {
	j.t.Log(name)
	j.take(1, 1)
	answer := j.wait(1)
	j.quieten()
	j.stillWaits(1)

	event()
	j.brokers[1].dispatcher.Poll()
	j.ack(1, answer(message), message, AckCompleted)
}

// next pushes a message, and returns its number.
func (j *tapped) next() int {
	j.send("a")
	return j.pushed - 1
}

func TestOnePollRepairsEachLostWake(t *testing.T) {
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey, PerMessage} {
		t.Run(string(mode), func(t *testing.T) {
			j := newUnmeshed(t, mode)
			peer := j.brokers[0]
			j.repairs("first append", 0, func() { j.next() })
			j.repairs("append", 1, func() { j.next() })

			n := j.next()
			held := j.take(0, 1, n)
			j.repairs("failure", n, func() { j.ack(0, held, n, AckFailed) })

			n = j.pushed
			j.repairs("failure of a lease that only a poll has seen", n, func() {
				held := j.take(0, 1, j.next())
				j.quieten()
				j.ack(0, held, n, AckFailed)
			})

			if mode != PerMessage {
				n = j.next()
				held = j.take(0, 1, n)
				j.repairs("ack", j.next(), func() { j.ack(0, held, n, AckCompleted) })
			}

			n = j.next()
			j.deadLetter(n)
			j.repairs("replay", n, func() { j.replay(1) })
			j.take(1, 1)

			j.repairs("seek", n, func() {
				j.seek(peer, SeekRequest{
					Tenant: DefaultTenant, Queue: "jobs", Group: "workers", Partition: new("p"), Offset: new(int64(n)),
				})
			})

			j.configure(ConfigureGroupRequest{Paused: new(true)})
			j.repairs("group settings", j.next(), func() { j.configure(ConfigureGroupRequest{Paused: new(false)}) })

			j.options(map[string]any{"paused": true})
			j.repairs("queue options", j.next(), func() { j.options(map[string]any{"paused": false}) })

			j.repairs("deleted queue", j.pushed, func() {
				_, err := peer.DeleteQueue(t.Context(), DefaultTenant, "jobs")
				require.NoError(t, err)
				j.next()
			})

			n = j.pushed - 1
			j.repairs("deleted group", n, func() {
				_, err := peer.DeleteGroup(t.Context(), DefaultTenant, "workers", new("jobs"), true)
				require.NoError(t, err)
				j.configure(ConfigureGroupRequest{Delivery: &mode, SubscriptionMode: "all"})
			})
		})
	}
}

func TestOnePollFindsAPeersDeadline(t *testing.T) {
	t.Parallel()
	for _, mode := range []Delivery{PerPartition, PerKey, PerMessage} {
		t.Run(string(mode), func(t *testing.T) {
			j := newUnmeshed(t, mode)
			j.options(map[string]any{"retryBackoffMs": 300_000})
			j.ack(0, j.take(0, 1, j.next()), 0, AckCompleted)
			expire := func() {
				if mode != PerPartition { // whose claim would set a timer for the original deadline
					j.quieten()
				}
				j.ageLeases(24 * time.Hour)
				j.run("update waggle.open_message set due_at = due_at - interval '1 day'")
			}

			j.repairs("retry", 1, func() {
				j.ack(0, j.take(0, 1, j.next()), 1, AckFailed)
				expire()
			})
			j.options(map[string]any{"retryBackoffMs": 0})
			j.repairs("expired lease", 2, func() {
				j.take(0, 1, j.next())
				expire()
			})
		})
	}
}

func TestAGroupIsNotPolledOnceItsJobsHaveEnded(t *testing.T) {
	j := newUnmeshed(t, PerKey)
	j.take(1, 1)
	answer := j.wait(1)
	j.ack(0, j.take(0, 1, j.next()), 0, AckCompleted)
	j.quieten()

	j.tap.Take()
	j.poll()
	trips := j.tap.Take()
	require.Len(t, trips.With("read_notices"), 1)
	require.Empty(t, trips.With("poll_groups", "lock_group"))

	j.next()
	j.poll()
	answer(1)
}

func TestThePollOfAnEmptyPopHidesNothingFromOtherQueues(t *testing.T) {
	j := newUnmeshed(t, PerPartition)
	j.take(1, 1)
	for n := range 3 {
		j.next()
		require.Nil(t, j.pop(j.brokers[1], request("other")))
		j.ack(1, j.take(1, 1, n), n, AckCompleted)
		for i := range 10 { // with more new segments than partitions, a poll reads the ends of the logs
			j.push(j.brokers[0], "busy", "p", 10*n+i, 10*n+i+1)
		}
	}
}

func TestOnePollShowsADiscoveryANewQueue(t *testing.T) {
	j := newUnmeshed(t, PerPartition)
	req := request("")
	req.Discovery, req.Wait, req.Namespace = true, true, new("shop")
	require.Nil(t, j.pop(j.brokers[1], request("shop.old")))
	answered := j.park(j.brokers[1], req)
	j.quieten()

	j.tap.Take()
	j.poll()
	require.Empty(t, j.tap.Take().With("discover_fingerprints"))

	j.push(j.brokers[0], "shop.new", "p", 0, 1)
	j.poll()
	require.Equal(t, numbered(0), payloads(<-answered))
}
