package delivery

import (
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
)

func offsetsOf(messages []Delivered) []int64 {
	var offsets []int64
	for _, m := range messages {
		offsets = append(offsets, m.Offset)
	}
	return offsets
}

func TestBusyKeyIsReadAheadOnlyUpToTheLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.push(1, slices.Repeat([]string{"busy"}, 120_000)...)
	s.push(1, "behind")
	s.push(1, slices.Repeat([]string{"busy"}, MaxReadAhead-120_000+1)...)
	s.push(1, "beyond")

	busyLease, busy := s.claim(1)
	_, behind := s.claim(10)
	require.Equal(t, []int64{120_000}, offsetsOf(behind), "120,000 waiting messages must not delay another key")
	_, none := s.claim(10)
	require.Empty(t, none)
	require.Equal(t, MaxReadAhead, s.cursors[1].Open)

	s.push(2, "elsewhere")
	otherLease, other := s.claim(10)
	require.Len(t, other, 1, "other partitions go on")
	s.ack(otherLease, Completed, other...)

	s.ack(busyLease, Completed, busy...)
	busyLease, busy = s.claim(10)
	require.Equal(t, []int64{1}, offsetsOf(busy))
	s.ack(busyLease, Completed, busy...)
	busyLease, busy = s.claim(10)
	s.ack(busyLease, Completed, busy...)
	_, resumed := s.claim(10)
	require.Equal(t, []int64{3, MaxReadAhead + 2}, offsetsOf(resumed))
}

func TestOpenMessagesAreLimited(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, make([]string, MaxOpen+100)...)

	lease, leased := s.claim(MaxOpen + 100)
	require.Len(t, leased, MaxOpen)
	s.round(0, func(r *rules) bool {
		results, err := r.ack([]Ack{{Partition: 1, Offset: MaxOpen + 50}})
		require.NoError(t, err)
		require.Equal(t, TooFarAhead, results[0].Outcome)
		return true
	})

	s.ack(lease, Completed, leased[7])
	_, more := s.claim(10)
	require.Equal(t, []int64{MaxOpen}, offsetsOf(more))
}

func TestStuckMessageKeepsOneRow(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	const later = 5_000
	s.push(1, make([]string, 1+later)...)
	s.claim(1)

	for range later / 500 {
		lease, messages := s.claim(500)
		s.ack(lease, Completed, messages...)
		require.Len(t, s.rows, 1)
	}
	want := store.Cursor{Partition: 1, LastRead: int64(later), LowestOpen: 0, Open: 1, Leased: 1}
	require.Equal(t, want, s.cursors[1])
	require.Len(t, s.brokers[0].state.rows, 1)
}

func TestEndlessRetriesAndNewMessagesTakeTurns(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, make([]string, 100)...)

	retried := 0
	for range 40 {
		lease, messages := s.claim(1)
		verdict := Completed
		if messages[0].Offset == 0 {
			verdict = Retry
			retried++
		}
		s.ack(lease, verdict, messages...)
	}
	require.InDelta(t, 22, retried, 1)
}

func TestPartitionsTakeTurns(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, make([]string, 100)...)
	s.push(2, make([]string, 100)...)

	_, first := s.claim(10)
	_, second := s.claim(10)
	require.NotEqual(t, first[0].Partition, second[0].Partition)
}

func TestOnlyTheMessageThatKeepsExpiringIsDeadLettered(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.policy.DeliveryLimit = 1
	s.push(1, make([]string, 20)...)

	const poison = 7
	for range 30 {
		lease, messages := s.claim(100)
		if slices.Contains(offsetsOf(messages), poison) {
			s.now = s.now.Add(time.Hour)
			continue
		}
		s.ack(lease, Completed, messages...)
	}
	require.Len(t, s.letters, 1)
	require.EqualValues(t, poison, s.letters[0].Offset)
	require.Empty(t, s.rows)
}

func TestRetentionClosesWaitingMessagesAndFreesTheirKey(t *testing.T) {
	t.Parallel()
	s := newSim(t, true, 1)
	s.policy.Backoff = func(int) time.Duration { return time.Hour }
	s.push(1, "a", "a", "a")
	lease, first := s.claim(10)
	s.ack(lease, Failed, first...)

	s.start[1] = 2
	s.round(0, func(r *rules) bool {
		_, err := r.dropTruncated()
		return err == nil
	})
	_, rest := s.claim(10)
	require.Equal(t, []int64{2}, offsetsOf(rest))
}

func TestClaimsRespectTheirSizeLimit(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, make([]string, 10)...)

	for limit, want := range map[int]int{1: 1, 7: 3} {
		claim := s.newClaim(0, 10)
		claim.MaxBytes = limit
		s.round(0, func(r *rules) bool {
			result, err := r.claim(claim)
			require.NoError(t, err)
			require.Len(t, result.Messages, want)
			return true
		})
	}
}

func TestStoredErrorsAreShortAndValid(t *testing.T) {
	t.Parallel()
	text := shorten("x" + strings.Repeat("é", maxErrorBytes))
	require.Len(t, text, maxErrorBytes-1)
	require.True(t, utf8.ValidString(text))
}

func TestCorruptRowIsAnError(t *testing.T) {
	t.Parallel()
	err := newState(true).apply(nil, []store.Row{{ID: 1, Partition: 1, Members: 3, Hashes: make([]byte, hashBytes)}})
	require.ErrorIs(t, err, errCorruptRow)
}

func TestStoredHashesDoNotChange(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, uint64(0xd24ec4f1a98c6e5b), hashKey([]byte("a")))
	require.EqualValues(t, uint64(0xd24ec4f1a98c6e5b), hashID("a"))
}

func TestChangesMustContinueTheCachedHistory(t *testing.T) {
	t.Parallel()
	logged := func(version, token int64) store.Logged {
		return store.Logged{Head: store.Head{Version: version, Token: token}}
	}
	changes := []store.Logged{logged(5, 50), logged(6, 60)}

	later, continues := changesAfter(logged(5, 50).Head, changes)
	require.True(t, continues)
	require.Equal(t, changes[1:], later)

	for name, head := range map[string]store.Head{
		"lost in a failover": logged(5, 51).Head,
		"trimmed":            logged(3, 30).Head,
		"ahead":              logged(7, 70).Head,
		"empty":              {},
	} {
		_, continues := changesAfter(head, changes)
		require.False(t, continues, name)
	}
}

func TestKeyStaysBusyAfterAChangeFromMessageDelivery(t *testing.T) {
	t.Parallel()
	s := newSim(t, false, 1)
	s.push(1, "a", "a")
	firstLease, first := s.claim(1)
	secondLease, second := s.claim(1)
	s.ack(firstLease, Retry, first...)

	s.keyed = true
	s.brokers[0].state = nil
	_, none := s.claim(10)
	require.Empty(t, none)

	s.ack(secondLease, Completed, second...)
	_, retried := s.claim(10)
	require.Equal(t, []int64{0}, offsetsOf(retried))
}
