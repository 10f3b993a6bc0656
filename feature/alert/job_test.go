package alert

import (
	"testing"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/alert/store"
	"waggle/internal/domain/health"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

var ours = broker.DefaultTenant

func TestQueueAlertsCoverAllTenants(t *testing.T) {
	f := newFixture(t)
	other := uuid.New()
	for _, tenant := range []uuid.UUID{ours, other} {
		f.addDeadLetters(tenant, "a/b", "mailer", 2)
		f.addLag(tenant, "a/b", "billing")
		f.addDeadTimer(tenant, "a/b")
	}
	all := func(state, prefix string) []string {
		return []string{
			state + " dead-letters:" + prefix + "a%2Fb/mailer",
			state + " lag:" + prefix + "a%2Fb/billing",
			state + " dead-timers:" + prefix + "a%2Fb",
		}
	}

	require.ElementsMatch(t, append(all("firing", ""), all("firing", other.String()+"/")...), f.run())
	require.Empty(t, f.run())
	require.Equal(t, 2.0, testutil.ToFloat64(f.job.service.firing.WithLabelValues(kindLag)))

	_, err := f.plane.Env.Broker.DeleteQueue(t.Context(), other, "a/b")
	require.NoError(t, err)
	f.sql(`delete from waggle.timer where tenant = $1`, other)
	require.ElementsMatch(t, all("resolved", other.String()+"/"), f.run())
	require.Equal(t, 1.0, testutil.ToFloat64(f.job.service.messages.WithLabelValues(kindLag, stateResolved)))
}

func TestTheAlertQueueCausesNoAlerts(t *testing.T) {
	f := newFixture(t)
	other := uuid.New()
	f.addDeadLetters(ours, "alerts", "hook", 1)
	f.addLag(ours, "alerts", "hook")
	f.plane.Consume(t, ours, "alerts")
	f.addDeadLetters(ours, "alerts.retry.hook", "hook", 1)
	f.addDeadLetters(other, "alerts", "hook", 1)
	failing := health.Connector{Kind: "destination", Name: "hook", LastError: "status 500"}
	f.start("b", Settings{Queue: "alerts"}, &Local{Connectors: []Connector{{Connector: failing, Queue: "alerts"}}})

	require.Equal(t, []string{"firing dead-letters:" + other.String() + "/alerts/hook"}, f.run())
}

func TestAFailedCheckResolvesNothing(t *testing.T) {
	f := newFixture(t)
	f.addDeadLetters(ours, "q", "g", 1)
	require.Len(t, f.run(), 1)

	f.sql(`alter table waggle.dead_letter rename to hidden`)
	f.addDeadTimer(ours, "q")
	require.ErrorContains(t, f.try(), "check [dead-letters]")
	require.Equal(t, []string{"firing dead-timers:q"}, f.received(), "the other checks go on")
	require.Equal(t, 1.0, testutil.ToFloat64(f.job.service.failures.WithLabelValues(kindDeadLetters)))

	f.sql(`alter table waggle.hidden rename to dead_letter`)
	require.Empty(t, f.run())
}

func TestALongScanOfDeadLettersSpansRuns(t *testing.T) {
	f := newFixture(t)
	f.job.letterPage = 2
	f.addDeadLetters(ours, "q", "many", 2*letterPages)
	f.addDeadLetters(ours, "q", "last", 1)

	require.Empty(t, f.run(), "a run reads a bounded number of pages")
	require.Equal(t, []string{"firing dead-letters:q/last", "firing dead-letters:q/many"}, f.run())
	require.Empty(t, f.run(), "half a scan resolves nothing")
}

func TestASlowCheckRests(t *testing.T) {
	f := newFixture(t)
	f.job.restFactor = 1e8
	require.Empty(t, f.run())

	f.addDeadTimer(ours, "q")
	require.Empty(t, f.run())
}

func TestAFormerLeaderPushesNothing(t *testing.T) {
	f := newFixture(t)
	require.Empty(t, f.run())
	former := f.job
	f.lead(former.service)
	f.addDeadTimer(ours, "q")

	_, _, err := former.Run(t.Context())
	require.ErrorAs(t, err, new(*pg.FencedError))
	require.Empty(t, f.received())
	require.Equal(t, []string{"firing dead-timers:q"}, f.run())

	f.lead(former.service)
	require.Empty(t, f.run(), "the next leader continues from the stored state")
}

func TestAnOutdatedStateIsNotWritten(t *testing.T) {
	f := newFixture(t)
	f.addDeadTimer(ours, "q")
	outdated, now, err := f.job.read(t.Context())
	require.NoError(t, err)
	require.NoError(t, f.job.observe(t.Context(), outdated, Settings{Queue: "alerts"}, now))

	require.Len(t, f.run(), 1)
	require.ErrorIs(t, f.job.push(t.Context(), outdated, "alerts"), store.ErrStateChanged)
	require.Empty(t, f.received())
}

func TestABrokenCommitRepeatsAndLosesNothing(t *testing.T) {
	f := newFixture(t)
	direct, proxy := f.plane, pgtest.NewProxy(t, f.plane.URL)
	f.plane = featuretest.Open(t, proxy.URL(), nil)
	f.lead(f.service(Settings{Queue: "alerts"}, &Local{}))
	f.plane = direct
	f.addDeadTimer(ours, "first") // creates the alert queue, so that the next commit is a push
	require.Len(t, f.run(), 1)

	for queue, moment := range map[string]pgtest.Moment{"before": pgtest.BeforeServer, "after": pgtest.BeforeAnswer} {
		f.addDeadTimer(ours, queue)
		cut := proxy.CutOnCommit(moment)
		_ = f.try() // fails unless the broker finds out that the commit went through
		<-cut
		require.Equal(t, []string{"firing dead-timers:" + queue}, f.run())
	}
}

func TestRefusedMessagesAreKeptInOrder(t *testing.T) {
	f := newFixture(t)
	f.sql(`insert into waggle.queue (tenant, name, options) values ($1, 'alerts', '{"encryptionEnabled": true}')`, ours)
	f.addDeadTimer(ours, "q")
	require.ErrorContains(t, f.try(), `push 1 alerts to queue "alerts"`)
	f.sql(`delete from waggle.timer`)
	require.ErrorContains(t, f.try(), "push 2 alerts")
	require.Equal(t, 2.0, testutil.ToFloat64(f.job.service.unsent))

	// The next leader has the key.
	f.plane = featuretest.Open(t, f.plane.URL, newKeyring(t))
	f.lead(f.service(Settings{Queue: "alerts"}, &Local{}))
	require.Equal(t, []string{"firing dead-timers:q", "resolved dead-timers:q"}, f.run())
	require.Empty(t, f.run())
}

func TestChecksPauseWhileTooManyMessagesWait(t *testing.T) {
	f := newFixture(t)
	waiting := state{Alerts: map[string]map[string]*alert{}}
	for range maxUnsent {
		m := message{Alert: kindLag, State: stateFiring, Summary: "s", Remedy: "r"}
		waiting.Unsent = append(waiting.Unsent, m)
	}
	require.NoError(t, f.job.write(t.Context(), waiting, nil))
	f.addDeadTimer(ours, "q")

	require.Len(t, f.run(), maxUnsent)
	require.Equal(t, []string{"firing dead-timers:q"}, f.run())
}

func TestADeletedAlertQueueIsCreatedAgain(t *testing.T) {
	f := newFixture(t)
	f.addDeadTimer(ours, "q")
	require.Len(t, f.run(), 1)

	_, err := f.plane.Env.Broker.DeleteQueue(t.Context(), ours, "alerts")
	require.NoError(t, err)
	f.sql(`delete from waggle.timer`)
	require.Equal(t, []string{"resolved dead-timers:q"}, f.run())
}
