package broker

import (
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"
)

// recalls is how many partitions the pop would be given from memory.
func (w *watch) recalls(req PopRequest) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.sets {
		s.distrust = 0
		var entries []*readyEntry
		for el := s.ready.Front(); el != nil; el = el.Next() {
			entries = append(entries, el.Value.(*readyEntry))
		}
		if runs := w.recall(s, newPopCall(req, time.Now()), entries); len(runs) > 0 {
			return len(runs)
		}
	}
	return 0
}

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
	recalled := func() int { return here.watch.recalls(two) }
	next := func(b *Broker, from, last int) {
		answer := tb.pop(b, two)
		require.Equal(t, numbers(from, last+1), payloads(answer))
		tb.ackAll(b, "", answer)
	}
	next(here, 0, 1)
	require.Equal(t, 1, recalled(), "the next pop is served from memory")
	next(here, 2, 3)
	next(there, 4, 5)
	require.Equal(t, 1, recalled(), "this broker does not know of it")
	next(here, 6, 7)
	next(here, 8, 9)

	tb.push(here, "q", "p", 10, 11)
	tb.push(there, "q", "p", 11, 12)
	require.Zero(t, recalled(), "there may be more than this broker wrote")
	next(here, 10, 11)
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
	flushes := func() float64 { return testutil.ToFloat64(here.metrics.flushes["committed"]) }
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
	require.Equal(t, 3, b.watch.recalls(few))
	first := tb.pop(b, few)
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
	tb.warm(here, "q", manyRecalled)
	push := func(b *Broker, n int) {
		for p := range manyRecalled {
			tb.push(b, "q", strconv.Itoa(p), n, n+1)
		}
	}
	all := request("q")
	all.Batch, all.Partitions = 1000, 0
	for n := 1; n < 10; n += 3 {
		push(here, n)
		require.Equal(t, manyRecalled, here.watch.recalls(all))
		answer := tb.pop(here, all)
		require.Len(t, answer.Parts, manyRecalled)
		tb.ackAll(here, "", answer)

		push(here, n+1)
		require.Equal(t, manyRecalled, here.watch.recalls(all))
		push(there, n+2)
		answer = tb.pop(here, all)
		require.Len(t, answer.Parts, manyRecalled)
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
