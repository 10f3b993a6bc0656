package ephemeral

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature"
	"waggle/internal/testkit/longtest"
)

// fill pushes until the broker is full, and returns the number of messages.
func (s tester) fill() (pushed int) {
	for s.push("a") == nil {
		pushed++
	}
	require.Equal(s, errBrokerFull, s.push("a"))
	return pushed
}

func (s tester) ackAll(group string, messages []Message) {
	for _, m := range messages {
		id, _ := ParseID(m.ID)
		require.Equal(s, "acked", s.Ack(testQueue, group, id, true))
	}
}

func TestAFullBrokerLimitsLeasesAndCanBeEmptied(t *testing.T) {
	t.Parallel()
	withQueue(t, `{}`, func(s tester) {
		pushed := s.fill()
		greedy := Pop{Name: testQueue, Group: "never acks", Batch: pushed}
		messages, err := s.Pop(greedy)
		require.NoError(s, err)
		require.Less(s, len(messages), pushed/10)
		_, err = s.Pop(greedy)
		require.Equal(s, errBrokerFull, err)

		for consumed := 0; consumed < pushed; consumed += len(messages) {
			messages, err = s.Pop(Pop{Name: testQueue, Group: "g", Batch: pushed})
			require.NoError(s, err)
			require.NotEmpty(s, messages)
			require.LessOrEqual(s, s.bytes, s.maxBytes)
			s.ackAll("g", messages)
		}
	})
}

func TestQueuesGroupsAndCursorsAreLimitedInBytes(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]func(string) Pop{
		"queues":  func(name string) Pop { return Pop{Name: Name{Queue: name}} },
		"groups":  func(name string) Pop { return Pop{Name: testQueue, Group: name + strings.Repeat("x", 200)} },
		"cursors": func(name string) Pop { return Pop{Name: testQueue, Group: name, Batch: 1000} },
	} {
		withQueue(t, `{}`, func(s tester) {
			for i := range 50 {
				require.NoError(s, s.Push(testQueue, fmt.Sprint(i), onePayload))
			}

			var err error
			for i := 0; i < maxGroups && err == nil; i++ {
				_, err = s.Pop(request(fmt.Sprint(i)))
				require.LessOrEqual(s, s.bytes, s.maxBytes, name)
			}
			require.Equal(s, errBrokerFull, err, name)
		})
	}
}

func TestIdleGroupsReleaseTheirLeases(t *testing.T) {
	t.Parallel()
	withQueue(t, `{}`, func(s tester) {
		require.NoError(s, s.push("a b c"))
		before := s.bytes
		s.pop("g", "a/1 b/1 c/1")
		require.Greater(s, s.bytes, before)

		time.Sleep(idleTimeout + time.Second)
		s.sweep(Members{{Self: true}})
		require.Equal(s, before, s.bytes)
	})
}

func liveHeap() int64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// requireHeapIsCharged must not run in parallel with other tests.
func requireHeapIsCharged(t *testing.T, limit int64, use func(tester)) {
	const noise = 256 << 10
	s := New(feature.Env{}, nil, limit)
	options := defaultOptions
	options.MaxLength = 1 << 30
	s.declared = map[Name]Options{testQueue: options}

	before := liveHeap()
	use(tester{t, s})
	heap := liveHeap() - before

	t.Logf("heap %d, charged %d", heap, s.bytes)
	require.LessOrEqual(t, s.bytes, limit)
	require.LessOrEqual(t, heap, s.bytes+noise)
}

func leaseToEveryGroup(s tester) {
	pushed := s.fill()
	for group := range maxGroups {
		_, _ = s.Pop(Pop{Name: testQueue, Group: fmt.Sprint(group), Batch: pushed}) // refused once the broker is full
	}
}

func TestTheHeapStaysWithinWhatIsCharged(t *testing.T) {
	t.Run("leases", func(t *testing.T) { requireHeapIsCharged(t, 256<<10, leaseToEveryGroup) })

	t.Run("names that are slices of a request", func(t *testing.T) {
		requireHeapIsCharged(t, 1<<20, func(s tester) {
			for i := range 40 { // each name is used twice
				request := fmt.Sprintf("%02d%s", i/2, strings.Repeat("x", 100_000))
				name := request[:2]
				require.NoError(s, s.Push(Name{Queue: name}, name, [][]byte{[]byte(request)[:1]}))
				_, err := s.Pop(Pop{Name: Name{Queue: name}, Partition: name, Group: name, Batch: 1})
				require.NoError(s, err)
			}
		})
	})

	t.Run("arrays that were once long", func(t *testing.T) {
		requireHeapIsCharged(t, 8<<20, func(s tester) {
			const count = 10_000
			require.NoError(s, s.Push(testQueue, "p", slices.Repeat(onePayload, count)))
			messages, err := s.Pop(Pop{Name: testQueue, Batch: count})
			require.NoError(s, err)
			s.ackAll("", messages[:count-1])
			s.queues[testQueue].reclaim(0)
		})
	})
}

func TestEightMebibytesOfLeases(t *testing.T) {
	longtest.Require(t)
	requireHeapIsCharged(t, 8<<20, leaseToEveryGroup)
}
