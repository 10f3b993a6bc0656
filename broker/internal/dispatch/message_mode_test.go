package dispatch

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/pg"
)

// messageBench has sets with key delivery. The test holds the lock, so their claims are never submitted.
type messageBench struct {
	*Dispatcher
	contract.NoHints
	t     *testing.T
	woken []string
}

func newMessageBench(t *testing.T) *messageBench {
	t.Parallel()
	b := &messageBench{Dispatcher: idleDispatcher(t), t: t}
	b.delivery = delivery.New(delivery.Config{})
	b.hints = b
	b.mu.Lock()
	return b
}

func (b *messageBench) Wake(_ uuid.UUID, _, partition string) { b.woken = append(b.woken, partition) }

func (b *messageBench) open(id int64) *messageMode {
	group := pg.Group{ID: -id, Settings: pg.GroupSettings{Delivery: string(contract.PerKey)}}
	return b.addSet(&catalog.Queue{ID: id}, "g", group).mode.(*messageMode)
}

func (b *messageBench) pop(m *messageMode, req contract.PopRequest) *Call {
	c := callFor(req)
	require.NoError(b.t, b.admit(c, []*ReadySet{m.set}))
	return c
}

// takeClaims requires claims for exactly those calls.
func (b *messageBench) takeClaims(calls ...*Call) (claims []*messageClaim) {
	b.t.Helper()
	require.Len(b.t, b.unsent, len(calls))
	for i, c := range calls {
		claims = append(claims, b.unsent[i].(*messageClaim))
		require.Same(b.t, c, claims[i].Call)
	}
	b.unsent = nil
	return claims
}

var drained = delivery.Claimed{Drained: true}

func TestALongPollClaimsOnlyAfterNews(t *testing.T) {
	b := newMessageBench(t)
	m := b.open(1)
	first := b.pop(m, longPoll)
	b.takeClaims(first)[0].apply(drained, nil)

	second := b.pop(m, longPoll)
	b.takeClaims()
	hurried := b.pop(m, contract.PopRequest{})
	b.takeClaims(hurried)

	m.appended(&catalog.Partition{ID: 1}, oneMessage, true)
	m.dispatch()
	b.takeClaims()
	m.appended(&catalog.Partition{ID: 2}, oneMessage, false)
	m.dispatch()
	b.takeClaims(first, second)
}

func TestNewsDuringAClaimLeadsToAnother(t *testing.T) {
	b := newMessageBench(t)
	m := b.open(1)
	c := b.pop(m, longPoll)
	claim := b.takeClaims(c)[0]
	m.notice(groupChanged)
	m.dispatch()

	claim.apply(drained, nil)
	b.takeClaims(c)[0].apply(drained, nil)
	b.takeClaims()
}

func TestAnOverdueCallIgnoresNewsAfterItsPoll(t *testing.T) {
	b := newMessageBench(t)
	m := b.open(1)
	c := b.pop(m, longPoll)
	b.takeClaims(c)[0].apply(drained, nil)

	c.message.lastNews = b.sequence
	m.addForeignNews("p")
	require.False(t, m.owes(c))
	require.True(t, m.owes(callFor(longPoll)))
}

func TestIdleGroupsTakeTurnsForTheirFirstClaim(t *testing.T) {
	b := newMessageBench(t)
	var first *messageClaim
	for id := range int64(maxFirstClaims) {
		first = b.takeClaims(b.pop(b.open(id+1), longPoll))[0]
	}

	idle, busy := b.pop(b.open(100), longPoll), b.open(101)
	waiting := b.pop(busy, longPoll)
	b.takeClaims()
	busy.appended(&catalog.Partition{ID: 1}, oneMessage, false)
	busy.dispatch()
	second := b.takeClaims(waiting)[0]

	first.apply(drained, nil)
	b.takeClaims()
	second.apply(drained, nil)
	b.takeClaims(idle)
}

func TestPeersHearOfAReservedAppendOnlyIfItsClaimLeavesSomething(t *testing.T) {
	b := newMessageBench(t)
	b.messages.reserves = true
	m := b.open(1)
	require.False(t, m.appended(&catalog.Partition{ID: 1}, oneMessage, false), "no pop waits")
	c := b.pop(m, longPoll)
	b.takeClaims(c)[0].apply(drained, nil)

	for id, result := range []delivery.Claimed{drained, {}} {
		require.Empty(t, b.woken)
		require.True(t, m.appended(&catalog.Partition{ID: int64(id + 2), Name: "p"}, oneMessage, false))
		m.dispatch()
		b.takeClaims(c)[0].apply(result, nil)
	}
	require.Equal(t, []string{"p"}, b.woken)
}
