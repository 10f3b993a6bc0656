package spool

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	"waggle/internal/testkit"
)

// recorder is a sink that fails for the source "down" until it is repaired.
type recorder struct {
	mu       sync.Mutex // guards what follows
	payloads []string
	repaired bool
}

func (r *recorder) store(_ context.Context, messages []broker.Accepted) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, m := range messages {
		if m.Queue == "down" && !r.repaired {
			return fault.Cause{Reason: fault.DatabaseUnreachable}
		}
		r.payloads = append(r.payloads, string(m.Payload))
	}
	return nil
}

func (r *recorder) await(t *testing.T, want ...string) {
	testkit.Eventually(t, "the sink has stored "+strings.Join(want, ", "), func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return strings.Join(r.payloads, ",") == strings.Join(want, ",")
	})
}

// offer makes the attempt to store the message end with result.
func (f *fixture) offer(s *Spool, section, source, payload string, result error) (spooled bool, err error) {
	message := broker.Accepted{PushItem: item(source, payload), Tenant: broker.DefaultTenant}
	return s.Offer(f.Context(), section, "", []broker.Accepted{message}, func(context.Context) error { return result })
}

func (f *fixture) requireSpooled(s *Spool, section, source, payload string, result error) {
	f.Helper()
	spooled, err := f.offer(s, section, source, payload, result)
	require.NoError(f, err)
	require.True(f, spooled)
}

func TestAFailingSectionKeepsItsOrderAndHoldsUpNothingElse(t *testing.T) {
	f, sink := newFixture(t), &recorder{}
	f.config.Sections, f.sink = []string{"a", "b"}, sink.store
	s := f.open()
	s.SetMaintenance(false)

	f.requireSpooled(s, "a", "down", "a1", fault.Cause{Reason: fault.OutcomeUnknown})
	testkit.Eventually(t, "replay has failed", s.currentSections()["a"].sinkIsFailing)
	require.False(t, s.outage.Load(), "the broker's own database is available")
	f.requireSpooled(s, "a", "down", "a2", nil)
	f.requireSpooled(s, "b", "up", "b1", context.DeadlineExceeded)
	sink.await(t, "b1")
	require.Equal(t, broker.Queued, f.push(s, item("q", "1"))[0].Status)

	spooled, err := f.offer(s, "a", "other", "direct", nil)
	require.NoError(t, err)
	require.False(t, spooled, "only its own source's messages hold a message back")

	sink.mu.Lock()
	sink.repaired = true
	sink.mu.Unlock()
	sink.await(t, "b1", "a1", "a2")
	testkit.Eventually(t, "the files are deleted", func() bool { return s.Status().Bytes == 0 })
}

func TestAPermanentErrorIsNotSpooled(t *testing.T) {
	f := newFixture(t)
	f.config.Sections, f.sink = []string{"a"}, new(recorder).store
	s := f.open()
	s.SetMaintenance(false)

	for _, cause := range []error{fault.Cause{Reason: fault.Encryption}, errors.New("unexplained")} {
		spooled, err := f.offer(s, "a", "up", "1", cause)
		require.Equal(t, cause, err)
		require.False(t, spooled)
	}
}

func TestSectionsLeaveHalfOfTheSpoolToPushes(t *testing.T) {
	f := newFixture(t)
	f.config.Sections, f.config.MaxBytes, f.sink = []string{"a", "b"}, 10_000, new(recorder).store
	s := f.open()
	large := strings.Repeat("1", 3000)

	f.requireSpooled(s, "a", "up", large, nil)
	_, err := f.offer(s, "b", "up", large, nil)
	require.ErrorIs(t, err, errLimit)

	f.spool(s, large, large)
	require.Equal(t, fault.SpoolFull, f.push(s, item("q", large))[0].Cause.Reason, "sections count towards the limit")
}

func TestASectionThatIsNoLongerConfiguredIsReplayed(t *testing.T) {
	f, sink := newFixture(t), &recorder{}
	f.config.Sections, f.sink = []string{"old"}, sink.store
	first := f.open()
	f.requireSpooled(first, "old", "up", "1", nil)
	first.Close()

	f.config.Sections = nil
	s := f.open()
	require.EqualValues(t, 1, s.Status().PendingMessages)
	s.SetMaintenance(false)
	sink.await(t, "1")
}

func TestAnInstallationIsRecordedPerAddress(t *testing.T) {
	t.Parallel()
	dir, cluster := t.TempDir(), uuid.New()
	require.NoError(t, RecordInstallation(dir, "a:5432/db", uuid.New()))
	require.NoError(t, RecordInstallation(dir, "a:5432/db", cluster))

	recorded, known := Installation(dir, "a:5432/db")
	require.True(t, known)
	require.Equal(t, cluster, recorded)
	_, known = Installation(dir, "a:5432/other")
	require.False(t, known)

	require.NoError(t, os.WriteFile(installationPath(dir, "a:5432/db"), []byte("damaged"), 0o600))
	_, known = Installation(dir, "a:5432/db")
	require.False(t, known)
}
