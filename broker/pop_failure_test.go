package broker

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/fault"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// The broker knows of messages for each pop, so that each one tries a claim.
func TestAClaimWithoutAConnectionIsUnavailable(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	tb := newBundle(t, 0)
	tb.finalize()
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL(), quiet)

	var requests []PopRequest
	for name, change := range map[string]func(*PopRequest){
		"partition": func(*PopRequest) {},
		"pinned":    func(r *PopRequest) { r.Pinned, r.Partition = true, "p" },
		"auto-ack":  func(r *PopRequest) { r.AutoAck = true },
		"waiting":   func(r *PopRequest) { r.Wait, r.Timeout = true, time.Millisecond },
		"key":       func(r *PopRequest) { r.Delivery = PerKey },
		"message":   func(r *PopRequest) { r.Delivery = PerMessage },
	} {
		req := request(name)
		change(&req)
		_, err := b.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: name})
		require.NoError(t, err)

		first := req
		first.Wait = false
		tb.pop(b, first)
		tb.push(b, name, "p", 0, 1)
		requests = append(requests, req)
	}

	proxy.Close()
	for _, req := range requests {
		// The first attempts can fail in other ways, on connections that were open before the cut.
		var err error
		tb.await("a pop that cannot connect", func() bool {
			_, err = b.Pop(t.Context(), req)
			return pg.Unreachable(err)
		})
		assert.True(t, contract.IsUnavailable(err), "%s: %v", req.Queue, err)
	}
}

// Clients repeat a request that found the database unavailable, which would hide that messages were consumed.
func TestAFailedReadAfterAnAutoAckClaimIsAnUnknownOutcome(t *testing.T) {
	inEveryMode(t, func(t *testing.T, j *jobs) {
		b := j.brokers[0]
		j.take(0, 1)
		j.stopPeriodicPolls(b)
		j.send("a")
		req := j.request(1)
		req.AutoAck = true
		outcome := j.claim(b, req)

		// Neither the partition's name nor its segment is cached any longer.
		b.dispatcher.Poll()
		b.catalog.Reset()
		b.tail.Clear()
		for i := range outcome.Results {
			outcome.Results[i].Segments[0].Body = nil
		}

		expired, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		_, err := b.pops.Deliver(expired, outcome)
		assert.False(t, contract.IsUnavailable(err), err)
		assert.Equal(t, fault.OutcomeUnknown, CauseOf(err).Reason, err)
	})
}

func TestAWaitingAutoAckPopReportsALostClaim(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.push(b, "q", "p", 0, 3)
	req := request("q")
	req.AutoAck, req.Batch = true, 1
	require.Equal(t, numbers(0, 1), payloads(tb.pop(b, req)))

	fired := proxy.CutOnSync(pgtest.BeforeAnswer, claims)
	req.Wait, req.Timeout = true, hangLimit
	_, err := b.Pop(t.Context(), req)
	require.Error(t, err)
	<-fired
	require.Equal(t, fault.OutcomeUnknown, CauseOf(err).Reason)
	require.Equal(t, numbers(2, 3), payloads(tb.pop(b, req)))
}
