package ephemeral

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature"
)

var testQueue = Name{Queue: "q"}

// tester has no database, so any statement would panic.
type tester struct {
	*testing.T
	*Service
}

func withQueue(t *testing.T, options string, test func(tester)) {
	synctest.Test(t, func(t *testing.T) {
		s := New(feature.Env{}, nil, 100_000)
		parsed, err := ParseOptions([]byte(options))
		require.NoError(t, err)
		s.declared = map[Name]Options{testQueue: parsed}
		test(tester{t, s})
		for name := range s.queues {
			s.Reset(name, true)
		}
		require.Zero(t, s.bytes, "all memory is accounted for")
	})
}

func (s tester) push(payloads string) error {
	return s.Push(testQueue, "p", bytes.Fields([]byte(payloads)))
}

// pop expects "payload/attempts" pairs.
func (s tester) pop(group, want string) (ids []ID) {
	s.Helper()
	messages, err := s.Pop(Pop{Name: testQueue, Group: group, Batch: 100})
	require.NoError(s, err)
	var got []string
	for _, m := range messages {
		id, _ := ParseID(m.ID)
		got, ids = append(got, fmt.Sprintf("%s/%d", m.Payload, m.Attempts)), append(ids, id)
	}
	require.Equal(s, want, strings.Join(got, " "))
	return ids
}

func TestLeasesAndRetries(t *testing.T) {
	withQueue(t, `{"retryLimit":2}`, func(s tester) {
		require.NoError(s, s.push("a b c"))
		ids := s.pop("g", "a/1 b/1 c/1")
		require.Equal(s, "acked", s.Ack(testQueue, "g", ids[1], true))
		require.Equal(s, "unknown", s.Ack(testQueue, "g", ids[1], true))
		require.Equal(s, "redelivered", s.Ack(testQueue, "g", ids[2], false))
		s.pop("g", "c/2")
		require.Equal(s, "acked", s.Ack(testQueue, "g", ids[2], false))
		s.Await(s.Context(), Pop{Name: testQueue, Group: "g", Batch: 1})
		s.pop("g", "a/2")
		time.Sleep(30 * time.Second)
		s.pop("g", "")
		require.Equal(s, Drops{Retry: 2}, s.queues[testQueue].drops)
		s.pop("other", "a/1 b/1 c/1")
		s.sweep(Members{{URL: "another owner"}})
		require.Equal(s, "stale", s.Ack(testQueue, "other", ids[0], true))
	})
}

func TestBounds(t *testing.T) {
	withQueue(t, `{"maxLength":2}`, func(s tester) {
		require.NoError(s, s.push("a"))
		require.Equal(s, errQueueFull, s.push("b c"))
		require.Equal(s, errBrokerFull, s.push(strings.Repeat("x", 100_000)))
		s.Ack(testQueue, "g", s.pop("g", "a/1")[0], true)
		require.NoError(s, s.push("b c"))
	})
	withQueue(t, `{"maxBytes":2,"policy":"dropOldest","ttlSeconds":5}`, func(s tester) {
		s.pop("g", "")
		require.NoError(s, errors.Join(s.push("a b"), s.push("c")))
		s.pop("g", "b/1 c/1")
		time.Sleep(5 * time.Second)
		require.Equal(s, []GroupDepth{{"g", 0, 3}}, s.Depth(testQueue, "").Groups)
		require.Equal(s, Drops{Bounds: 1, TTL: 2}, s.queues[testQueue].drops)
	})
}

func TestWindowBuffer(t *testing.T) {
	withQueue(t, `{"windowBuffer":{"ms":200,"count":2}}`, func(s tester) {
		for payloads, wait := range map[string]time.Duration{"a": 200 * time.Millisecond, "a b": 0} {
			s.Reset(testQueue, false)
			require.NoError(s, s.push(payloads))
			began := time.Now()
			s.Await(s.Context(), Pop{Name: testQueue, Batch: 10})
			require.Equal(s, wait, time.Since(began))
		}
	})
}

func TestEveryMessageIsFinishedSkippedOrPending(t *testing.T) {
	withQueue(t, `{"maxLength":20,"policy":"dropOldest","retryLimit":1000,"ttlSeconds":40}`, func(s tester) {
		random, done := rand.New(rand.NewPCG(1, 0)), map[string]int64{}
		s.pop("0", "")
		s.pop("1", "")
		for pushed := range int64(2000) {
			require.NoError(s, s.Push(testQueue, fmt.Sprint(random.IntN(3)), [][]byte{{'1'}}))
			group := fmt.Sprint(random.IntN(2))
			messages, _ := s.Pop(Pop{Name: testQueue, Group: group, Batch: random.IntN(6)})
			for _, m := range messages {
				if id, _ := ParseID(m.ID); random.IntN(4) > 0 && s.Ack(testQueue, group, id, random.IntN(4) > 0) == "acked" {
					done[group]++
				}
			}
			time.Sleep(time.Duration(random.IntN(5)) * time.Second)
			s.sweep(Members{{Self: true}})
			for _, g := range s.Depth(testQueue, "").Groups {
				require.Equal(s, pushed+1, done[g.Group]+g.Skipped+g.Pending)
			}
		}
	})
}

func TestOnlyALeavingBrokersPartitionsMove(t *testing.T) {
	members, moved := Members{{URL: "a"}, {URL: "b"}, {URL: "c"}}, 0
	for i := range 900 {
		if before := members.Owner(testQueue, fmt.Sprint(i)); before != members[:2].Owner(testQueue, fmt.Sprint(i)) {
			require.Equal(t, "c", before.URL)
			moved++
		}
	}
	require.InDelta(t, 300, moved, 50)
}

func FuzzID(f *testing.F) {
	f.Add("e:12:a:b")
	f.Fuzz(func(t *testing.T, text string) {
		if id, ok := ParseID(text); ok {
			again, _ := ParseID(id.String())
			require.Equal(t, id, again)
		}
	})
}

func TestAGroupHoldsOnlyThePartitionsItReads(t *testing.T) {
	withQueue(t, `{"maxLength":2}`, func(s tester) {
		s.Join(Pop{Name: testQueue, Partition: "other", Group: "other"}, false)
		require.NoError(s, s.push("a b"))
		require.Error(s, s.push("c"))
		s.Ack(testQueue, "g", s.pop("g", "a/1 b/1")[0], true)
		require.NoError(s, s.push("c"))
	})
}

func TestAbandonedQueuesMakeRoom(t *testing.T) {
	withQueue(t, `{}`, func(s tester) {
		s.maxBytes = 2 << 20
		require.NoError(s, s.push("a"))
		for i := range maxQueues + 10 {
			time.Sleep(10 * time.Millisecond)
			_, err := s.Pop(Pop{Name: Name{Queue: fmt.Sprint(i)}})
			require.NoError(s, err)
		}
		s.pop("g", "a/1")
	})
}
