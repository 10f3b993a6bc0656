package broker

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/dispatch"
)

// stopPeriodicPolls makes brokers poll the database only when a pop or a hint asks for it, and waits for polls in
// progress. A test calls it when it needs a cache to stay outdated, or a hint to be the only source of news.
func (tb *testBundle) stopPeriodicPolls(brokers ...*Broker) {
	tb.t.Helper()
	for _, b := range brokers {
		b.dispatcher.StopPeriodicPolls()
	}
}

// counter returns the value of a waggle_broker_ counter. label is the value of its label, or empty if it has none.
func (tb *testBundle) counter(b *Broker, name, label string) float64 {
	tb.t.Helper()
	families, err := b.config.Registerer.(prometheus.Gatherer).Gather()
	require.NoError(tb.t, err)
	for _, family := range families {
		for _, metric := range family.Metric {
			if family.GetName() == "waggle_broker_"+name && (label == "" || metric.Label[0].GetValue() == label) {
				return metric.Counter.GetValue()
			}
		}
	}
	require.FailNow(tb.t, "no such counter", "%s %s", name, label)
	return 0
}

// holdSlot keeps the connection slot that acquire takes, until release is called or the test ends.
func (tb *testBundle) holdSlot(acquire func(context.Context, func() error) error) (release func()) {
	ctx, release := context.WithCancel(tb.t.Context())
	held := make(chan struct{})
	go func() {
		_ = acquire(ctx, func() error { // only the end of the test can fail it
			close(held)
			<-ctx.Done()
			return nil
		})
	}()
	<-held
	return release
}

// claim does the first half of a pop whose group has popped from this broker before: it reads no message.
func (tb *testBundle) claim(b *Broker, req PopRequest) dispatch.Outcome {
	tb.t.Helper()
	req.Group = cmp.Or(req.Group, QueueMode)
	q, err := b.catalog.Find(tb.t.Context(), catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue})
	require.NoError(tb.t, err)
	sets := []*dispatch.ReadySet{b.dispatcher.FindRegistered(q, req.Group)}

	call := dispatch.NewCall(dispatch.Request{PopRequest: req}, time.Now(), nil)
	outcome, err := b.dispatcher.Serve(tb.t.Context(), call, sets, time.Now())
	require.NoError(tb.t, err)
	require.NotNil(tb.t, outcome.Claim)
	return outcome
}

// requireUnanswered runs a poll, waits for the claims that follow from it, and requires the only pop to wait on.
func (tb *testBundle) requireUnanswered(b *Broker, answered <-chan *PopAnswer) {
	tb.t.Helper()
	isSettled := func() bool { return len(answered) > 0 || !isClaiming(b) && b.Parked() == 1 }
	tb.await("the pop to wait", isSettled)
	b.dispatcher.Poll()
	tb.await("its claims to end", isSettled)
	require.Empty(tb.t, answered, "the pop has been answered")
}
