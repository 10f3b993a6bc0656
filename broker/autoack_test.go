package broker

import (
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/fault"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// committingStatements has the beginning of the last statement of a claim, in each delivery mode.
var committingStatements = map[Delivery]string{
	PerPartition: "-- Flush (c), second half",
	PerKey:       "commit",
	PerMessage:   "commit",
}

// autoAckFixture is a broker whose claims a test can hold up.
type autoAckFixture struct {
	*testBundle
	broker *Broker
	proxy  *pgtest.Proxy
	mode   Delivery
}

func newAutoAckFixture(t *testing.T, mode Delivery) *autoAckFixture {
	t.Parallel()
	tb := newBundle(t, 0)
	tb.finalize()
	proxy := pgtest.NewProxy(t, tb.database.URL)
	return &autoAckFixture{testBundle: tb, broker: tb.addAt(proxy.URL(), quiet), proxy: proxy, mode: mode}
}

// fill leaves the messages 1 and 2 in a queue, and returns a request for one message.
func (f *autoAckFixture) fill(queue string) PopRequest {
	req := request(queue)
	req.AutoAck, req.Batch, req.Delivery, req.Timeout = true, 1, f.mode, longWait
	f.push(f.broker, queue, "p", 0, 3)
	require.Equal(f.t, numbers(0, 1), payloads(f.pop(f.broker, req)))
	return req
}

// claiming returns the number of parked pops with a claim in flight.
func (f *autoAckFixture) claiming() int {
	inFlight, _ := f.broker.dispatcher.Claims()
	return inFlight
}

// expecting returns the number of calls that count as waiting for new queues.
func (f *autoAckFixture) expecting() int { return f.broker.dispatcher.Stats().Expecting }

// holdClaim parks a pop, and holds back the first statement with this prefix that is sent during its claim.
func (f *autoAckFixture) holdClaim(req PopRequest, prefix string) (got <-chan *PopAnswer, release func()) {
	held, release := f.hold(prefix)
	got = f.park(f.broker, req)
	f.await("the claim's statement", held.Load)
	return got, release
}

// hold keeps one statement from the server until release is called or the test ends.
func (f *autoAckFixture) hold(prefix string) (held *atomic.Bool, release func()) {
	held = new(atomic.Bool)
	released := make(chan struct{})
	f.proxy.Tap(func(sent pgtest.Sent) {
		if !strings.HasPrefix(sent.SQL, prefix) || f.claiming() == 0 || held.Swap(true) {
			return
		}
		select {
		case <-released:
		case <-f.t.Context().Done():
		}
	})
	return held, func() { close(released) }
}

// Ready sets are dropped after a failover, and one is when a queue that a discovery waits for is deleted.
func TestAnAutoAckClaimOutlivesItsReadySet(t *testing.T) {
	t.Parallel()
	for mode, statement := range committingStatements {
		t.Run(string(mode), func(t *testing.T) {
			f := newAutoAckFixture(t, mode)
			req := f.fill("q")

			got, release := f.holdClaim(req, statement)
			f.broker.dispatcher.Reset()
			release()

			require.Equal(t, numbers(1, 2), payloads(<-got))
			require.Zero(t, f.expecting())
			require.Equal(t, numbers(2, 3), payloads(f.pop(f.broker, req)))
		})
	}
}

func TestAnAutoAckPopWaitsOnIfItsSetIsDroppedDuringAnEmptyClaim(t *testing.T) {
	f := newAutoAckFixture(t, PerPartition)
	req := f.fill("q")

	// Another broker takes the messages that this one knows of.
	rest := req
	rest.Batch = 2
	require.Equal(t, numbers(1, 3), payloads(f.pop(f.addAt(f.database.URL, quiet), rest)))

	got, release := f.holdClaim(req, committingStatements[PerPartition])
	f.broker.dispatcher.Reset()
	release()

	f.await("the pop to wait again", func() bool { return f.broker.Parked() == 1 })
	f.push(f.broker, "q", "p", 3, 4)
	require.Equal(t, numbers(3, 4), payloads(<-got))
}

func TestAnAutoAckPopBeginsAgainIfItsSetIsDroppedBeforeItsClaimIsSent(t *testing.T) {
	f := newAutoAckFixture(t, PerPartition)
	first, second := f.fill("first"), f.fill("second")

	gotFirst, release := f.holdClaim(first, committingStatements[PerPartition])
	gotSecond := f.park(f.broker, second)
	f.await("the second claim to wait for the lane", func() bool { return f.claiming() == 2 })
	f.broker.dispatcher.Reset()
	release()

	require.Equal(t, numbers(1, 2), payloads(<-gotFirst))
	require.Equal(t, numbers(1, 2), payloads(<-gotSecond))
}

func TestALateAutoAckClaimIsAnUnknownOutcome(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	for mode, statement := range committingStatements {
		t.Run(string(mode), func(t *testing.T) {
			f := newAutoAckFixture(t, mode)
			req := f.fill("q")
			req.Wait, req.Timeout = true, time.Millisecond

			held, release := f.hold(statement)
			defer release()
			_, err := f.broker.Pop(t.Context(), req)

			require.Error(t, err)
			require.True(t, held.Load())
			require.False(t, contract.IsUnavailable(err))
			require.Equal(t, fault.OutcomeUnknown, CauseOf(err).Reason)
		})
	}
}

func TestALateAutoAckPopWithoutAClaimIsATimeout(t *testing.T) {
	longtest.SkipIfShort(t)
	f := newAutoAckFixture(t, PerPartition)
	req := f.fill("q")

	// No claim is made while unwritten responses fill their memory.
	limit := int64(f.broker.config.AnswerBytes)
	f.broker.dispatcher.ReserveResponse(limit)
	late := req
	late.Wait, late.Timeout = true, time.Millisecond
	_, err := f.broker.Pop(t.Context(), late)
	require.True(t, contract.IsUnavailable(err), "%v", err)
	require.Equal(t, fault.DatabaseTimeout, CauseOf(err).Reason)

	f.broker.dispatcher.ReleaseResponse(limit)
	require.Equal(t, numbers(1, 2), payloads(f.pop(f.broker, req)))
}

func TestAGroupWaitsForARecreatedQueueDuringAnAutoAckClaim(t *testing.T) {
	f := newAutoAckFixture(t, PerPartition)
	other := f.fill("other")
	req := other
	req.Queue, req.Group, req.SubscriptionMode = "q", "g", "new"
	require.Nil(t, f.pop(f.broker, req))
	f.push(f.broker, "q", "p", 0, 1)

	gotOther, release := f.holdClaim(other, committingStatements[PerPartition])
	gotEarly := f.park(f.broker, req)
	f.await("the second claim to wait for the lane", func() bool { return f.claiming() == 2 })

	_, err := f.broker.DeleteQueue(t.Context(), DefaultTenant, "q")
	require.NoError(t, err)
	f.await("the pop to leave the deleted queue", func() bool { return f.broker.Parked() == 1 })
	f.push(f.broker, "q", "p", 10, 11)
	gotLate := f.park(f.broker, req) // registers the group
	release()
	<-gotOther

	f.push(f.broker, "q", "p", 11, 13)
	require.ElementsMatch(t, numbers(10, 12), append(payloads(<-gotEarly), payloads(<-gotLate)...))
	require.Zero(t, f.expecting())
}

func TestAPopThatLosesItsSetTwiceLeavesNothingBehind(t *testing.T) {
	f := newAutoAckFixture(t, PerPartition)
	req := request("q")
	req.Timeout = longWait
	got := f.park(f.broker, req)

	for range 2 {
		f.broker.dispatcher.Reset()
		f.await("the pop to wait again", func() bool { return f.broker.Parked() == 1 })
	}

	f.push(f.broker, "q", "p", 0, 1)
	require.Equal(t, numbers(0, 1), payloads(<-got))
	require.Zero(t, f.expecting())
}
