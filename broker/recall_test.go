package broker

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/dispatch"
)

// A pop that could be served from memory is given what the log and the cursor say, not what this broker remembers of them.
func TestPopsFromMemoryFollowTheDatabase(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	here, there := tb.brokers[0], tb.brokers[1]
	tb.stopPeriodicPolls(here)
	for n := 0; n < 10; n += 2 {
		tb.push(here, "q", "p", n, n+2)
	}
	two := request("q")
	two.Batch = 2
	recalled := recallCounter(here)
	next := func(b *Broker, from, last int) {
		answer := tb.pop(b, two)
		require.Equal(t, numbers(from, last+1), payloads(answer))
		tb.ackAll(b, "", answer)
	}
	next(here, 0, 1)
	recalled()
	next(here, 2, 3)
	require.Equal(t, 1, recalled(), "the pop is served from memory")
	next(there, 4, 5)
	next(here, 6, 7)
	require.Equal(t, 1, recalled(), "this broker did not know of the other pop")
	next(here, 8, 9)

	two.Queue = "other" // the first queue's next claims do not use the cache
	tb.push(here, "other", "p", 8, 10)
	next(here, 8, 9)
	recalled()
	tb.push(here, "other", "p", 10, 11)
	tb.push(there, "other", "p", 11, 12)
	next(here, 10, 11)
	require.Zero(t, recalled(), "there may be more than this broker wrote")
}

// Partitions that seem to have something, but were consumed at another broker, cost a pop few claims however many they are.
func TestWhatOthersConsumedIsNotTriedOneByOne(t *testing.T) {
	t.Parallel()
	inTwoSizes(t, 100, 400, popAfterOthersConsumed)
}

func popAfterOthersConsumed(t *testing.T, partitions int) {
	tb := newBundle(t, 2)
	here, there := tb.brokers[0], tb.brokers[1]
	tb.warm(here, "q", partitions)
	tb.stopPeriodicPolls(here)
	var items []PushItem
	for p := range partitions {
		items = append(items, item("q", strconv.Itoa(p), 0), item("q", strconv.Itoa(p), 1))
	}
	here.Push(t.Context(), DefaultTenant, "", items)
	all := request("q")
	all.Batch, all.Partitions, all.AutoAck = 2*partitions, 0, true
	for got := 0; got < partitions; {
		got += len(tb.pop(there, all).Parts)
	}
	flushes := func() float64 { return tb.counter(here, "flushes_total", "committed") }
	before := flushes()
	few := request("q")
	few.Batch = 2
	require.Nil(t, tb.pop(here, few))
	require.Less(t, flushes()-before, 20.0)
}

func TestOnePopRecallsSeveralPartitions(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.warm(b, "q", 4)
	for p := range 4 {
		tb.push(b, "q", strconv.Itoa(p), 0, 3)
	}
	few := request("q")
	few.Batch, few.Partitions = 7, 0
	recalled := recallCounter(b)
	first := tb.pop(b, few)
	require.Equal(t, 3, recalled())
	require.Len(t, first.Parts, 3)
	require.Equal(t, []string{`{"n":0}`, `{"n":1}`, `{"n":2}`, `{"n":0}`, `{"n":1}`, `{"n":2}`, `{"n":0}`}, payloads(first))
	tb.ackAll(b, "", first)
	few.AutoAck, few.Batch = true, 5
	require.Equal(t, []string{`{"n":0}`, `{"n":1}`, `{"n":2}`, `{"n":1}`, `{"n":2}`}, payloads(tb.pop(b, few)))
	require.Nil(t, tb.pop(b, few))
}

// A pop that takes all there is from memory is given what other brokers have written after it, too.
func TestAPopOfAllThatIsInMemoryMissesNothing(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	here, there := tb.brokers[0], tb.brokers[1]
	tb.stopPeriodicPolls(here)
	tb.warm(here, "q", dispatch.MinPartialRecall)
	push := func(b *Broker, n int) {
		for p := range dispatch.MinPartialRecall {
			tb.push(b, "q", strconv.Itoa(p), n, n+1)
		}
	}
	all := request("q")
	all.Batch, all.Partitions = 1000, 0
	for n := 1; n < 10; n += 3 {
		push(here, n)
		recalled := recallCounter(here)
		answer := tb.pop(here, all)
		require.Equal(t, dispatch.MinPartialRecall, recalled())
		require.Len(t, answer.Parts, dispatch.MinPartialRecall)
		tb.ackAll(here, "", answer)

		push(here, n+1)
		push(there, n+2)
		answer = tb.pop(here, all)
		require.Equal(t, dispatch.MinPartialRecall, recalled())
		require.Len(t, answer.Parts, dispatch.MinPartialRecall)
		for _, part := range answer.Parts {
			require.Len(t, part.Messages, 2)
		}
		tb.ackAll(here, "", answer)
	}
}

// What a lease held is given again when it has expired, before what came after it.
func TestWhatExpiredIsGivenBeforeWhatIsRecalled(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 6)
	two := request("q")
	two.Batch, two.LeaseSeconds = 2, 1
	require.Equal(t, numbers(0, 2), payloads(tb.pop(b, two)))
	two.Wait = true
	again := tb.pop(b, two)
	require.Equal(t, numbers(0, 2), payloads(again))
	require.Equal(t, 2, again.Parts[0].Attempt)
}

// recallCounter returns a function that counts the partitions claimed from the cache since its last call.
func recallCounter(b *Broker) func() int {
	last := b.dispatcher.Stats().CachedClaims
	return func() int {
		before := last
		last = b.dispatcher.Stats().CachedClaims
		return last - before
	}
}
