package handofftest_test

import (
	"fmt"
	"testing"
	"time"

	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const brokerCount = 3

func TestMain(m *testing.M) { testkit.Main(m) }

// site is a database and its brokers. Each broker has the tap and the relay with its index.
type site struct {
	// database bypasses the taps.
	database string
	brokers  testkit.Cluster
	taps     []*wiretap.Tap
	relays   []*relay
}

// newSite returns a site whose brokers have not started.
func newSite(t *testing.T, settings ...string) *site {
	return newSiteOn(t, pgtest.New(t, pgtest.Finalized()), settings...)
}

func newSiteOn(t *testing.T, database *pgtest.Database, settings ...string) *site {
	s := &site{database: database.URL}
	for i := range brokerCount {
		tap := wiretap.New(t, s.database)
		tap.Delay(time.Millisecond)
		r := newRelay(t)

		m := testkit.NewMember(t, fmt.Sprintf("broker-%d", i+1), tap.URL(), settings...)
		m.Environ = append(m.Environ, "WAGGLE_MESH_LISTEN="+r.target, "WAGGLE_MESH_ADVERTISE="+r.address)

		s.brokers = append(s.brokers, m)
		s.taps = append(s.taps, tap)
		s.relays = append(s.relays, r)
	}
	return s
}

// start starts the brokers, and waits for their mesh if they have one.
func (s *site) start(t *testing.T) {
	for _, m := range s.brokers {
		m.Restart(t)
	}
	if s.brokers[0].Mesh(t).Enabled {
		s.brokers.AwaitMesh(t)
	}
}

// dropDatagrams sets the packet loss between all brokers.
func (s *site) dropDatagrams(percent int32) {
	for _, r := range s.relays {
		r.lossPercent.Store(percent)
	}
}
