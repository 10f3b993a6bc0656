package handofftest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/releasetest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const (
	manyKills = 6
	// Brokers of the old release claim after every wake.
	oldVersion = "0.6.0"
)

func TestTrickleSurvivesAKill(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.start(t)
	s.auditKills(t, 1)
}

func TestTrickleSurvivesManyKills(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	for _, c := range []struct {
		name, mesh  string
		lossPercent int32
	}{
		{"with the mesh", "on", 0},
		{"with half of the wakes dropped", "on", 50},
		{"with all wakes dropped", "on", 100},
		{"without the mesh", "off", 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "WAGGLE_MESH="+c.mesh)
			s.start(t)
			s.dropDatagrams(c.lossPercent)
			s.auditKills(t, manyKills)
		})
	}
}

func TestTrickleSurvivesKillsBesideAnOldRelease(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	build := releasetest.Named(t, oldVersion).Builder(t)
	old, err := build()
	require.NoError(t, err)

	// The old broker starts first and creates the schema, because one that this build has finalized locks it out.
	s := newSiteOn(t, pgtest.New(t, pgtest.Empty()))
	s.brokers[0].Build = old
	s.start(t)
	s.auditKills(t, manyKills)
}

// auditKills kills and restarts the brokers in turn under a light load, and audits what the clients saw.
func (s *site) auditKills(t *testing.T, kills int) {
	var loads []*ledger.Jobs
	for _, group := range []ledger.JobGroup{
		{Queue: "keys", Delivery: client.PerKey, Trickle: true},
		{Queue: "more-keys", Delivery: client.PerKey, Trickle: true},
		{Queue: "limited-keys", Delivery: client.PerKey, Trickle: true, MaxInFlight: 2},
	} {
		loads = append(loads, ledger.StartJobs(t, group, s.brokers.URLs()))
	}

	for kill := range kills {
		awaitProgress(t, loads, 15)
		testkit.Pause(0, 100*time.Millisecond)

		victim := s.brokers[kill%brokerCount]
		victim.Kill()
		awaitProgress(t, loads, 3)
		victim.Restart(t)
	}
	awaitProgress(t, loads, 15)
	s.awaitDirectTrips(t)

	for _, load := range loads {
		load.Drain(t)
	}
	testkit.AwaitSQL(t, testkit.ConnectTo(t, s.database), "not exists (select from waggle.open_message)")
	for _, load := range loads {
		load.Audit(t)
	}
}

func awaitProgress(t *testing.T, loads []*ledger.Jobs, messages int) {
	for _, load := range loads {
		load.AwaitProgress(t, messages)
	}
}

// awaitDirectTrips makes sure that the audit covers more than ordinary rounds.
func (s *site) awaitDirectTrips(t *testing.T) {
	var trips wiretap.Trips
	testkit.Eventually(t, "the brokers have sent direct claims and acks", func() bool {
		for _, tap := range s.taps {
			trips = append(trips, tap.Take().With("direct_claim", "direct_ack")...)
		}
		return len(trips.With("direct_claim")) > 0 && len(trips.With("direct_ack")) > 0
	})
	t.Logf("direct trips:\n%s", trips.Summary())
}
