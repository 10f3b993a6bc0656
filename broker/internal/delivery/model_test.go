package delivery

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/testkit/longtest"
)

// modelMessage is what the contract says about a message, without any of the implementation's indexes.
type modelMessage struct {
	partition, offset int64
	key               string

	settled, lettered, rejected  bool
	lease                        uuid.UUID
	leaseEnd, notBefore          time.Time
	attempts, failures, expiries int

	cancelled, completed bool
	// outcomes are those of the attempts that have ended, each followed by a space.
	outcomes string
	result   string
}

// giveBack undoes a delivery.
func (m *modelMessage) giveBack() {
	m.lease = uuid.Nil
	m.attempts--
	m.settled = m.cancelled
}

func (m *modelMessage) complete(result string) {
	m.settled, m.completed, m.result = true, true, result
	m.outcomes += "completed "
}

func (m *modelMessage) place() store.Place {
	return store.Place{Partition: m.partition, Offset: m.offset}
}

func (m *modelMessage) leased() bool { return m.lease != uuid.Nil && !m.settled }

// model checks every result of the rules against a plain list of messages.
type model struct {
	*sim
	random   *rand.Rand
	messages []modelMessage
	leases   []uuid.UUID
	// deliveries has the time of every committed delivery.
	deliveries []time.Time
}

func TestModel(t *testing.T) {
	t.Parallel()
	runModels(t, 0, 16)
}

func TestModelWithManySeeds(t *testing.T) {
	longtest.Require(t)
	runModels(t, 16, 300)
}

func FuzzModel(f *testing.F) {
	f.Add(uint64(1 << 40))
	f.Fuzz(runModel)
}

func runModels(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { runModel(t, seed) })
	}
}

func runModel(t *testing.T, seed uint64) {
	m := &model{sim: newSim(t, seed%4 != 0, 3), random: rand.New(rand.NewPCG(seed, 1))}
	m.maxInFlight = m.oneOf(0, 0, 7)
	m.rate.RatePerSecond = float64(m.oneOf(0, 0, 1, 9)) / 2
	m.policy.DeliveryLimit = m.oneOf(0, 1, 4)
	m.policy.KeepsLetters = m.random.IntN(4) > 0

	m.jobs = store.JobSettings{
		MaxOpen: m.oneOf(MaxOpen, MaxOpen, 2, 40), Fair: m.random.IntN(2) == 0,
		MaxInFlightPerPartition: m.oneOf(0, 0, 1, 4), History: seed%3 > 0, Cancels: seed%5 > 0,
	}

	for range 250 {
		m.step()
	}
	m.drain()
	m.checkRate()
	m.checkHistory()

	lettered := 0
	for i := range m.messages {
		if m.messages[i].lettered {
			lettered++
		}
	}
	require.Len(t, m.letters, lettered)
	require.Empty(t, m.rows)
}

func (m *model) oneOf(choices ...int) int { return choices[m.random.IntN(len(choices))] }

func (m *model) step() {
	broker := m.random.IntN(len(m.brokers))
	switch m.random.IntN(12) {
	case 0, 1:
		m.pushSome()
	case 2:
		m.now = m.now.Add(time.Duration(m.oneOf(100, 1000, 1000, 61_000)) * time.Millisecond)
	case 3:
		if m.random.IntN(4) == 0 {
			m.brokers[broker].state = nil
		}
	default:
		m.transact(broker, m.random.IntN(8) > 0, func(r *rules) {
			for range m.oneOf(1, 1, 3) {
				m.request(broker, r)
			}
		})
	}
}

func (m *model) pushSome() {
	partition := int64(1 + m.random.IntN(3))
	for range m.oneOf(1, 2, 5, 30) {
		key := []string{"", "a", "a", "b", "c", "d"}[m.random.IntN(6)]
		m.messages = append(
			m.messages,
			modelMessage{partition: partition, offset: int64(len(m.keys[partition])), key: key},
		)
		m.push(partition, key)
	}
}

func (m *model) transact(broker int, commit bool, work func(*rules)) {
	before := slices.Clone(m.messages)
	delivered := len(m.deliveries)
	m.round(broker, func(r *rules) bool {
		m.expire()
		work(r)
		return commit
	})

	if commit {
		m.checkCursors()
		m.checkMaxOpen()
		return
	}
	m.messages = before
	m.deliveries = m.deliveries[:delivered]
}

func (m *model) expire() {
	for i := range m.messages {
		x := &m.messages[i]
		if !x.leased() || x.leaseEnd.After(m.now) {
			continue
		}
		x.lease = uuid.Nil
		if x.cancelled {
			x.settled = true
			x.outcomes += "cancelled "
			continue
		}

		x.outcomes += "expired "
		if m.policy.DeliveryLimit > 0 {
			x.expiries++
			x.lettered = x.expiries >= max(m.policy.DeliveryLimit, 3)
			x.settled = x.lettered
		}
	}
}

func (m *model) request(broker int, r *rules) {
	if m.jobs.Cancels && m.random.IntN(3) == 0 {
		m.checkCancel(r)
		return
	}

	kind := m.random.IntN(10)
	if kind < 4 || len(m.leases) == 0 {
		claim := m.newClaim(broker, m.oneOf(1, 3, 10, 100))
		claim.PerKey = m.oneOf(1, 1, 3)
		claim.FillsKeys = m.keyed && m.random.IntN(3) == 0
		claim.Partition = int64(m.oneOf(0, 0, 0, 0, 2))
		claim.AutoAck = m.random.IntN(10) == 0
		m.checkClaim(r, claim)
		return
	}

	lease := m.leases[max(len(m.leases)-1-m.random.IntN(5), 0)]
	switch kind {
	case 4:
		held := m.where(func(x *modelMessage) bool { return x.leased() && x.lease == lease })
		extended := r.extend(lease, 90*time.Second)
		require.Len(m.t, held, extended.Messages)
		for _, x := range held {
			require.Equal(m.t, x.cancelled, slices.Contains(extended.Cancelled, x.place()))
			x.leaseEnd = m.now.Add(90 * time.Second)
		}
	case 5:
		_ = r.release(lease) // only a group with undos can fail
		for _, x := range m.where(func(x *modelMessage) bool { return x.leased() && x.lease == lease }) {
			x.giveBack()
		}
	default:
		m.checkAcks(r, lease)
	}
}

func (m *model) where(match func(*modelMessage) bool) []*modelMessage {
	var found []*modelMessage
	for i := range m.messages {
		if match(&m.messages[i]) {
			found = append(found, &m.messages[i])
		}
	}
	return found
}

// sameKey returns the unsettled messages that are ordered with x, including x.
func (m *model) sameKey(x *modelMessage) []*modelMessage {
	if !m.keyed || x.key == "" {
		return []*modelMessage{x}
	}
	return m.where(func(y *modelMessage) bool { return !y.settled && y.partition == x.partition && y.key == x.key })
}

func (m *model) isSuspect(x *modelMessage) bool { return x.expiries >= 2 }

func (m *model) checkClaim(r *rules, claim *Claim) {
	room := min(claim.Batch, r.rate.available())
	if m.maxInFlight > 0 {
		room = min(room, m.maxInFlight-len(m.where((*modelMessage).leased)))
	}
	suspectsLeased := len(m.where(func(x *modelMessage) bool { return x.leased() && m.isSuspect(x) }))

	result, err := r.claim(claim)
	require.NoError(m.t, err)
	require.LessOrEqual(m.t, len(result.Messages), room)
	m.leases = append(m.leases, claim.Lease)

	var taken []*modelMessage
	for _, d := range result.Messages {
		x := m.where(func(x *modelMessage) bool { return x.partition == d.Partition && x.offset == d.Offset })[0]
		m.checkDelivery(x, claim)
		x.attempts++
		x.lease = claim.Lease
		x.leaseEnd = m.now.Add(m.policy.LeaseTime)
		require.Equal(m.t, x.attempts, d.Attempt)

		taken = append(taken, x)
		m.deliveries = append(m.deliveries, m.now)
	}

	if slices.ContainsFunc(taken, m.isSuspect) {
		require.Len(m.t, taken, 1, "a suspect is leased alone")
		require.Zero(m.t, suspectsLeased, "one suspect at a time")
	} else if len(taken) < room {
		m.checkNothingLeft(r, claim, suspectsLeased > 0)
	}

	for _, x := range taken {
		if claim.AutoAck {
			x.complete("")
		}
	}
}

func (m *model) checkDelivery(x *modelMessage, claim *Claim) {
	require.False(m.t, x.settled, "delivered a settled message")
	require.False(m.t, x.cancelled, "delivered a cancelled message")
	require.False(m.t, m.isFull(x.partition), "exceeded maxInFlightPerPartition")
	require.False(m.t, x.leased(), "delivered a leased message")
	require.False(m.t, x.notBefore.After(m.now), "delivered before its retry delay")
	require.True(m.t, claim.Partition == 0 || claim.Partition == x.partition)

	for earlier, y := range m.sameKey(x) {
		require.False(m.t, y.leased() && y.lease != claim.Lease, "a key is in two leases")
		if y.offset < x.offset {
			require.True(m.t, y.leased(), "a key is out of order")
			require.False(m.t, y.rejected, "delivered with a failed message of its key")
			require.Less(m.t, earlier+1, claim.PerKey)
		}
	}
}

// checkNothingLeft requires that a claim with room has left no message that it could have taken.
func (m *model) checkNothingLeft(r *rules, claim *Claim, suspectLeased bool) {
	for _, x := range m.where(func(x *modelMessage) bool { return !x.settled && !x.leased() }) {
		if x.notBefore.After(m.now) || claim.Partition != 0 && claim.Partition != x.partition {
			continue
		}
		if m.isSuspect(x) && suspectLeased || m.isFull(x.partition) || m.waitsForRoom(r, x) {
			continue
		}

		chain := m.sameKey(x)
		if chain[0] == x && !slices.ContainsFunc(chain, (*modelMessage).leased) {
			require.FailNow(m.t, "a deliverable message was left", "%+v\n%+v\n%+v", *x, *claim, m.jobs)
		}
	}
}

var likelyVerdicts = []Verdict{
	Completed, Completed, Completed, Completed, Completed, Failed, Failed, Retry, DeadLetter, NotStarted,
}

// checkAcks acknowledges some messages of the lease in random order, and sometimes one that it does not hold.
func (m *model) checkAcks(r *rules, lease uuid.UUID) {
	holds := func(x *modelMessage) bool { return x.leased() && x.lease == lease }
	live := len(m.where(holds)) > 0
	targets := m.where(func(x *modelMessage) bool {
		return holds(x) && m.random.IntN(3) > 0 || m.random.IntN(len(m.messages)) == 0
	})
	m.random.Shuffle(len(targets), func(i, j int) { targets[i], targets[j] = targets[j], targets[i] })

	acks := make([]Ack, len(targets))
	for i, x := range targets {
		acks[i] = Ack{
			Partition: x.partition, Offset: int64(m.oneOf(-1, int(x.offset))), Lease: lease,
			TransactionID: strconv.FormatInt(x.offset, 10),
			Verdict:       likelyVerdicts[m.random.IntN(len(likelyVerdicts))],
			Result:        fmt.Sprint(m.random.IntN(1000)),
		}
		if m.random.IntN(5) == 0 {
			acks[i].Delay = new(3 * time.Second)
		}
	}

	results, err := r.ack(acks)
	require.NoError(m.t, err)
	verdicts := map[*modelMessage]*Ack{}
	for i, x := range targets {
		require.Equal(m.t, holds(x), results[i].Outcome == Applied)
		require.True(m.t, live || results[i].Outcome == StaleLease)
		require.True(m.t, x.settled || results[i].Outcome != Settled)
		if holds(x) {
			verdicts[x] = &acks[i]
		}
	}

	for x, ack := range verdicts {
		if ack.Verdict == Completed {
			x.complete(ack.Result)
		}
	}
	for _, x := range m.where(func(x *modelMessage) bool { return verdicts[x] != nil && !x.settled }) {
		m.reject(x, verdicts[x])
	}
	for i := range targets {
		released := results[i].Outcome == Applied && len(m.where(holds)) == 0
		require.Equal(m.t, released, results[i].LeaseReleased)
	}
}

func (m *model) reject(x *modelMessage, ack *Ack) {
	if x.settled || !x.leased() && ack.Verdict != DeadLetter {
		return // an earlier failure of its key has returned it
	}
	for _, y := range m.sameKey(x) {
		if y.offset > x.offset && y.leased() {
			y.giveBack()
		}
	}

	switch {
	case ack.Verdict == NotStarted:
		x.giveBack()
		x.notBefore = m.now.Add(ack.delayOr(0))
		return
	case x.cancelled:
		x.settled = true
		x.outcomes += "cancelled "
		return
	case x.leased():
		x.outcomes += map[Verdict]string{Failed: "failed ", Retry: "retry ", DeadLetter: "dlq "}[ack.Verdict]
	}

	if ack.Verdict == Retry {
		x.expiries = 0
	}
	x.lease = uuid.Nil
	x.rejected = true
	if ack.Verdict == DeadLetter || ack.Verdict == Failed && x.failures == m.policy.RetryLimit {
		x.settled, x.result = true, ack.Result
		x.lettered = ack.Verdict == DeadLetter || m.policy.KeepsLetters
		return
	}

	x.notBefore = m.now
	if ack.Verdict == Failed {
		x.failures++
		x.notBefore = m.now.Add(m.policy.Backoff(x.failures))
	}
	if ack.Delay != nil {
		x.notBefore = m.now.Add(*ack.Delay)
	}
}

// checkCursors compares the counts that retention and the administrative reads rely on.
func (m *model) checkCursors() {
	for id, cursor := range m.cursors {
		lowest, open, leased := int64(-1), 0, 0
		for _, x := range m.where(func(x *modelMessage) bool { return x.partition == id }) {
			if x.offset > cursor.LastRead && (x.settled && !x.cancelled || x.attempts > 0) {
				require.FailNow(m.t, "a delivered message counts as unread")
			}
			if x.settled || x.offset > cursor.LastRead {
				continue
			}

			if open == 0 {
				lowest = x.offset
			}
			open++
			if x.leased() {
				leased++
			}
		}
		require.Equal(m.t, [3]int64{lowest, int64(open), int64(leased)},
			[3]int64{cursor.LowestOpen, int64(cursor.Open), int64(cursor.Leased)})
	}
}

// drain requires that a well-behaved consumer finishes everything.
func (m *model) drain() {
	for rounds := 0; len(m.where(func(x *modelMessage) bool { return !x.settled })) > 0; rounds++ {
		require.Less(m.t, rounds, 2*len(m.messages)+10, "messages are stuck")
		m.now = m.now.Add(2 * time.Minute)

		broker := rounds % len(m.brokers)
		claim := m.newClaim(broker, 1000)
		claim.AutoAck = true
		claim.PerKey = 50
		m.transact(broker, true, func(r *rules) { m.checkClaim(r, claim) })
	}
}

// checkRate requires that no interval has more deliveries than the rate allows plus one burst.
func (m *model) checkRate() {
	rate := m.rate.RatePerSecond
	if rate == 0 {
		return
	}

	for i, from := range m.deliveries {
		for k, to := range m.deliveries[i:] {
			if float64(k+1) > max(rate, 1)+rate*to.Sub(from).Seconds()+1e-6 {
				require.FailNow(m.t, "the rate limit was exceeded")
			}
		}
	}
}
