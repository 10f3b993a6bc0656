package broker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// clusterModel follows the messages of a group whose brokers each have a long poll, and lose most of their wakes.
type clusterModel struct {
	*tapped
	random *rand.Rand
	limit  int
	polls  []<-chan *PopAnswer
	// unfinished lists the transaction IDs of each partition and key, and keyOf reverses it.
	unfinished map[string][]string
	keyOf      map[string]string
	leased     []AckItem
}

// Direct and ordinary rounds alternate here, on caches that are often out of date.
func TestKeyDeliveryMatchesAModelOnThreeBrokers(t *testing.T) {
	t.Parallel()
	inTwoSizes(t, 200, 3000, func(t *testing.T, steps int) {
		for _, limit := range []int{4, 1000} {
			t.Run(fmt.Sprint("limit ", limit), func(t *testing.T) {
				m := &clusterModel{
					tapped: newTapped(t, PerKey, 3), random: rand.New(rand.NewPCG(1, uint64(limit))), limit: limit,
					unfinished: map[string][]string{}, keyOf: map[string]string{},
				}
				m.run(steps)
			})
		}
	})
}

func (m *clusterModel) run(steps int) {
	m.configure(ConfigureGroupRequest{MaxInFlight: &m.limit})
	for _, b := range m.brokers {
		m.polls = append(m.polls, m.park(b, m.request(3)))
	}

	conn := m.connect()
	for step := range steps {
		if len(m.leased) == 0 || m.random.IntN(len(m.leased)+2) < 2 {
			m.push()
		} else {
			m.finish()
		}
		for _, wake := range m.wakes.take() {
			m.brokers[m.random.IntN(3)].HandlePushWake(wake)
		}
		m.collect()

		if step%5 == 0 {
			m.poll()
			m.testBundle.await("one poll to deliver everything", func() bool {
				m.collect()
				return len(m.leased) == min(len(m.unfinished), m.limit)
			})
		}
		require.Zero(m.t, m.count(conn, wrongCursors), "step %d", step)
	}

	for i, b := range m.brokers {
		b.Drain(0)
		<-m.polls[i]
	}

	trips := m.trips()
	for _, name := range []string{"direct_claim", "direct_ack", "write_change"} {
		require.NotEmpty(m.t, trips.With(name), name)
	}
}

// wrongCursors counts the cursors that do not summarize their open messages.
const wrongCursors = `
	select count(*) from waggle.cursor c, lateral (
		select count(*) as open, count(*) filter (where m.leased) as leased, min(m.first_offset + n) as lowest
		from waggle.open_message m, generate_series(0, 63) n
		where m.partition_id = c.partition_id and (m.members >> n) & 1 = 1) m
	where (c.attempt, c.retry, c.committed, c.lease_expires_at is null)
		<> (m.open, m.leased, coalesce(m.lowest - 1, c.attempt_offset), m.leased = 0)`

func (m *clusterModel) push() {
	partition := []string{"p", "q"}[m.random.IntN(2)]
	var keys []byte
	for i := range 1 + m.random.IntN(2) {
		keys = append(keys, byte('a'+m.random.IntN(6)))
		id, key := fmt.Sprint("txn-", m.pushed+i), partition+string(keys[i])
		m.unfinished[key] = append(m.unfinished[key], id)
		m.keyOf[id] = key
	}
	m.sendVia(m.random.IntN(3), partition, string(keys))
}

func (m *clusterModel) finish() {
	m.random.Shuffle(len(m.leased), func(i, j int) { m.leased[i], m.leased[j] = m.leased[j], m.leased[i] })
	acks := m.leased[:min(len(m.leased), 1+m.random.IntN(2))]
	m.leased = m.leased[len(acks):]
	for i := range acks {
		key := m.keyOf[acks[i].TransactionID]
		switch {
		case m.random.IntN(8) == 0:
			acks[i].Status = AckRetry
		case len(m.unfinished[key]) == 1:
			delete(m.unfinished, key)
		default:
			m.unfinished[key] = m.unfinished[key][1:]
		}
	}

	for i, result := range m.submit(m.random.IntN(3), acks...) {
		holdsMore := slices.ContainsFunc(m.leased, func(other AckItem) bool { return other.Lease == acks[i].Lease })
		require.Equal(m.t, AckResult{Success: true, LeaseReleased: !holdsMore}, result)
	}
}

// collect checks what the long polls have received, and repeats them.
func (m *clusterModel) collect() {
	m.rest()
	for i, b := range m.brokers {
		for b.Parked() == 0 {
			for _, ack := range acksOf(<-m.polls[i], AckCompleted) {
				id := ack.TransactionID
				require.Zero(m.t, slices.Index(m.unfinished[m.keyOf[id]], id), "%s is the first of its key", id)
				require.False(m.t, slices.ContainsFunc(m.leased, func(a AckItem) bool { return a.TransactionID == id }))
				m.leased = append(m.leased, ack)
			}
			require.LessOrEqual(m.t, len(m.leased), m.limit)

			m.polls[i] = m.park(b, m.request(3))
			m.rest()
		}
	}
}
