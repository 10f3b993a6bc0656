package spool

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/fault"
	spoolstore "waggle/feature/spool/store"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

// encrypt changes the queue q as a peer would, without a word to this broker.
func (f *fixture) encrypt(on bool) {
	const change = `update waggle.queue
		set options = options || jsonb_build_object('encryptionEnabled', $1::boolean), version = version + 1
		where name = 'q'`
	_, err := testkit.ConnectTo(f, f.url).Exec(f.Context(), change, on)
	require.NoError(f, err)
}

// openOffline starts a spool as during an outage. Without Start, the outage never ends.
func (f *fixture) openOffline(db *pg.DB) *Spool {
	config := f.config
	config.DB = db
	s, err := Open(f.Context(), config)
	require.NoError(f, err)
	f.Cleanup(s.Close)
	return s
}

func (f *fixture) requireRefused(s *Spool, queue, reason string) {
	f.Helper()
	result := f.push(s, item(queue, `"a secret"`))[0]
	require.Equal(f, broker.Failed, result.Status)
	require.Equal(f, reason, result.Cause.Reason)
}

func TestABrokerWithoutAKeyReadsTheOptionsBeforeItSpools(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	f.spool(s, `"public"`)
	f.encrypt(true)

	results := f.push(s, item("q", `"a secret"`), item("other", "1"), item("bad\x00name", "2"))
	require.Equal(t, fault.Encryption, results[0].Cause.Reason)
	require.Equal(t, broker.Buffered, results[1].Status)
	require.Equal(t, fault.InvalidName, results[2].Cause.Reason)
	ofAnotherTenant := s.Push(t.Context(), uuid.New(), "", []broker.PushItem{item("q", "3")})
	require.Equal(t, broker.Buffered, ofAnotherTenant[0].Status)

	_, content := f.onlyFile()
	require.NotContains(t, string(content), "a secret")
}

func TestABrokerWithoutAKeySpoolsNothingInAnOutageIfAQueueIsEncrypted(t *testing.T) {
	f := newFixture(t)
	first := f.open()
	db := first.config.DB
	f.spool(f.openOffline(db), "1")

	f.encrypt(true)
	f.open()
	f.requireRefused(f.openOffline(db), "q", fault.DatabaseUnreachable)

	f.encrypt(false)
	f.open()
	f.spool(f.openOffline(db), "2")
}

func TestABrokerWithoutAKeySpoolsNothingInAnOutageWhileAPeerHasOne(t *testing.T) {
	f := newFixture(t)
	db := f.open().config.DB
	s := f.openOffline(db)
	s.clearText.check(t.Context())
	f.spool(s, "1")

	peer := cluster.Registration{StartID: uuid.New(), Name: "peer", Build: schema.ThisBuild("test")}
	require.NoError(t, cluster.Admit(t.Context(), db, peer))
	require.NoError(t, spoolstore.AnnounceKey(t.Context(), db, peer.StartID))
	s.clearText.check(t.Context())
	f.requireRefused(s, "q", fault.DatabaseUnreachable)

	require.NoError(t, cluster.Leave(t.Context(), db, peer.StartID))
	s.clearText.check(t.Context())
	f.spool(s, "2")
}

func TestABrokerThatHasLostItsKeySpoolsNothingWhenItStartsInAnOutage(t *testing.T) {
	f := newFixture(t)
	f.config.Keys = testKeys(t)
	db := f.open().config.DB
	f.spool(f.openOffline(db), "1")

	f.config.Keys = nil
	f.requireRefused(f.openOffline(db), "q", fault.DatabaseUnreachable)
}
