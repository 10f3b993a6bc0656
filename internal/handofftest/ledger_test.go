package handofftest_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/wiretap"
)

const (
	manyKills = 6
	// Brokers of the old release claim after every wake.
	oldVersion, oldCommit = "0.4.0", "fa0587b9fda4b724c28d67f92c83844eaab95adf"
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
	old := buildOldRelease(t)

	s := newSite(t)
	s.brokers[1].Build = old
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

// buildOldRelease builds the program from this repository's history, without optimization to save time.
func buildOldRelease(t *testing.T) string {
	find := exec.CommandContext(t.Context(), testkit.Path(t, "deploy/test/find-release.sh"), oldVersion, oldCommit)
	found, err := find.CombinedOutput()
	require.NoError(t, err, "%s", found)
	commit := strings.TrimSpace(string(found))

	source := t.TempDir()
	archive := filepath.Join(source, "source.tar")
	program := filepath.Join(source, "waggle-release")
	for _, arguments := range [][]string{
		{"git", "-C", testkit.Path(t, "."), "archive", "--output", archive, commit},
		{"tar", "-xf", archive},
		{"go", "build", "-buildvcs=false", "-gcflags=waggle/...=-N -l -dwarf=false", "-ldflags=-s -w", "-o", program},
	} {
		command := exec.CommandContext(t.Context(), arguments[0], arguments[1:]...)
		command.Dir = source
		output, err := command.CombinedOutput()
		require.NoError(t, err, "%s: %s", command, output)
	}
	return program
}
