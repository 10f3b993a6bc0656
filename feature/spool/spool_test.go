package spool

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/fault"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// fixture has a queue "q" without deduplication, so that a second replay would show.
type fixture struct {
	*testing.T
	config Config
	limits broker.Limits
	url    string
	sink   Sink
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{T: t, config: Config{Dir: t.TempDir(), MaxBytes: 1 << 30, Cluster: testHeader.cluster, Logger: zap.NewNop()}}
	f.url = pgtest.New(t, pgtest.Finalized()).URL
	return f
}

// open starts a broker in push maintenance.
func (f *fixture) open() *Spool {
	build, config := schema.ThisBuild("test"), f.config
	db, err := pg.Open(f.Context(), pg.Config{URL: f.url, MaxConns: 16, Knows: pg.Knows{System: build.Knows, Record: build.RecordKnows}})
	require.NoError(f, err)
	f.Cleanup(db.Close)
	ids, err := wireid.NewCodec([]byte("key"))
	require.NoError(f, err)
	config.DB, config.Broker = db, broker.New(broker.Config{DB: db, IDs: ids, Logger: zap.NewNop(), Registerer: prometheus.NewRegistry(), Limits: f.limits})
	f.Cleanup(config.Broker.Close)
	s, err := Open(f.Context(), config)
	require.NoError(f, err)
	f.Cleanup(s.Close)
	_, err = s.Configure(f.Context(), broker.ConfigureRequest{Tenant: broker.DefaultTenant, Queue: "q", Options: map[string]any{"dedupWindowSeconds": 0.0}})
	require.NoError(f, err)
	s.SetMaintenance(true)
	s.SetSink(f.sink)
	s.Start()
	return s
}

func item(queue, payload string) broker.PushItem {
	return broker.PushItem{Queue: queue, Partition: "p", Payload: []byte(payload)}
}

func (f *fixture) push(s *Spool, items ...broker.PushItem) []broker.PushResult {
	return s.Push(f.Context(), broker.DefaultTenant, "alice", items)
}

func (f *fixture) spool(s *Spool, payloads ...string) {
	for _, payload := range payloads {
		require.Equal(f, broker.Buffered, f.push(s, item("q", payload))[0].Status)
	}
}

func (f *fixture) replay(s *Spool) Status {
	s.SetMaintenance(false)
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	s.await(ctx, func() bool { return !s.backlog.Load() })
	require.NoError(f, ctx.Err())
	return s.Status()
}

func (f *fixture) drain(s *Spool, tenant uuid.UUID, queue string) (messages []broker.Message) {
	for {
		answer, err := s.Pop(f.Context(), broker.PopRequest{Tenant: tenant, Queue: queue, Batch: 10000, AutoAck: true})
		require.NoError(f, err)
		if answer == nil {
			return messages
		}
		for _, part := range answer.Parts {
			messages = append(messages, part.Messages...)
		}
		answer.Release()
	}
}

func (f *fixture) payloads(s *Spool, queue string) (payloads []string) {
	for _, m := range f.drain(s, broker.DefaultTenant, queue) {
		payloads = append(payloads, string(m.Payload))
	}
	return payloads
}

func (f *fixture) onlyFile() (path string, content []byte) {
	paths, _ := filepath.Glob(filepath.Join(f.config.Dir, "*", "*"+fileSuffix))
	require.Len(f, paths, 1)
	content, err := os.ReadFile(paths[0])
	require.NoError(f, err)
	return paths[0], content
}

func TestReplayKeepsIDsTenantsAndMetadata(t *testing.T) {
	f := newFixture(t)
	s, keyed := f.open(), item("q", "1")
	keyed.Metadata, keyed.ByKey = segment.Metadata(nil).WithKey([]byte("k")), true
	results := map[uuid.UUID]broker.PushResult{}
	for _, tenant := range []uuid.UUID{{1}, {2}} {
		results[tenant] = s.Push(t.Context(), tenant, tenant.String(), []broker.PushItem{keyed})[0]
	}
	require.EqualValues(t, 2, s.Status().PendingMessages)
	require.Zero(t, f.replay(s).Bytes)
	for tenant, r := range results {
		got := f.drain(s, tenant, "q")
		require.Equal(t, []broker.Message{{
			ID: r.MessageID, TransactionID: r.TransactionID, ProducerSub: tenant.String(), Payload: keyed.Payload, Metadata: keyed.Metadata, CreatedAt: got[0].CreatedAt,
		}}, got)
	}
}

func TestReplayDeduplicatesLikePush(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	for queue, want := range map[string][]string{"q": {"1", "2", "3", "5"}, "deduplicated": {"1", "3"}} {
		with := func(id, payload string) broker.PushItem {
			i := item(queue, payload)
			i.TransactionID, i.HasTransactionID = id, true
			return i
		}
		s.SetMaintenance(false)
		require.Equal(t, broker.Queued, f.push(s, with("a", "1"))[0].Status)
		s.SetMaintenance(true)
		results := f.push(s, with("a", "2"), with("b", "3"), with("b", "4"))
		require.Equal(t, results[1], results[2])
		f.push(s, with("b", "5"))
		f.replay(s)
		require.Equal(t, want, f.payloads(s, queue))
	}
}

func TestAFileIsStoredOnceHoweverOftenItIsReplayed(t *testing.T) {
	f := newFixture(t)
	writer := f.open()
	f.spool(writer, "1", "2")
	require.Zero(t, f.open().Status().Bytes, "a live broker's files are locked")
	path, content := f.onlyFile()
	writer.Close()

	a, b := f.open(), f.open()
	require.EqualValues(t, 2, b.Status().PendingMessages, "a starting broker waits for files that a peer has adopted")
	a.SetMaintenance(false)
	require.Zero(t, f.replay(b).KeptFiles+f.replay(a).KeptFiles)
	require.NoFileExists(t, path)

	restored := filepath.Join(f.config.Dir, uuid.NewString())
	require.NoError(t, os.Mkdir(restored+".tmp", 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(restored+".tmp", "copy.spool"), content, 0o600))
	require.NoError(t, os.Rename(restored+".tmp", restored))
	require.Zero(t, f.replay(f.open()).Bytes)
	require.Equal(t, []string{"1", "2"}, f.payloads(a, "q"))
}

func TestLaterPushesDoNotOvertake(t *testing.T) {
	f := newFixture(t)
	f.config.MaxBytes = 4 << 20 // several files
	s := f.open()
	var want []string
	push := func(requests int) {
		for range requests {
			items := make([]broker.PushItem, 500)
			for i := range items {
				want = append(want, fmt.Sprint(len(want)))
				items[i] = item("q", want[len(want)-1])
			}
			require.NotEqual(t, broker.Failed, f.push(s, items...)[0].Status)
		}
	}
	push(80)
	transaction := broker.Transaction{Tenant: broker.DefaultTenant, Operations: []broker.Operation{{Push: new(item("q", "0"))}}}
	_, err := s.Transact(t.Context(), transaction)
	require.ErrorContains(t, err, "spooled messages")
	transaction.Operations[0].Push.Queue = "other"
	_, err = s.Transact(t.Context(), transaction)
	require.NoError(t, err)

	s.SetMaintenance(false)
	push(40)
	f.replay(s)
	require.Equal(t, want, f.payloads(s, "q"))
}

func TestDamageIsKeptAndATornTailIsNot(t *testing.T) {
	for name, test := range map[string]struct {
		change func([]byte) []byte
		want   []string
		failed int64
	}{
		"torn":        {func(b []byte) []byte { copy(b[syncedOffset:], encodeSynced(2)); return b[:len(b)-1] }, []string{"1", "22222"}, 0},
		"truncated":   {func(b []byte) []byte { return b[:len(b)-1] }, []string{"1", "22222"}, 1},
		"header only": {func(b []byte) []byte { return b[:fileHeaderSize] }, nil, 3},
		"empty":       {func([]byte) []byte { return nil }, nil, 0},
		"zeroed":      {func(b []byte) []byte { clear(b[fileHeaderSize:]); return b }, nil, 3},
		"damaged":     {func(b []byte) []byte { return bytes.Replace(b, []byte("22222"), []byte("22322"), 1) }, []string{"1", "3"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			s := f.open()
			f.spool(s, "1", "22222", "3")
			s.Close()
			path, content := f.onlyFile()
			require.NoError(t, os.WriteFile(path, test.change(content), 0o600))
			s = f.open()
			require.Equal(t, test.failed, f.replay(s).FailedMessages)
			require.Equal(t, name == "torn", isGone(path))
			require.Equal(t, test.want, f.payloads(s, "q"))
		})
	}
}

func TestRefusedMessagesAreKeptAndBlockNothing(t *testing.T) {
	f := newFixture(t)
	f.limits.Queues = 1
	s := f.open()
	f.push(s, item("q", "1"), item("extra", "2"), item("q", "3"), item("extra", "4"))
	require.Equal(t, fault.InvalidName, f.push(s, item("\x00", "5"))[0].Cause.Reason, "known refusals are not acknowledged")
	status := f.replay(s)
	require.EqualValues(t, 2, status.FailedMessages)
	require.Contains(t, status.Kept[0].Reason, `queue "extra" refused messages: WG0404`)
	require.Equal(t, []string{"1", "3"}, f.payloads(s, "q"))
	s.Close()

	f.limits.Queues = 2
	s = f.open()
	require.Zero(t, f.replay(s).Bytes)
	require.Equal(t, []string{"2", "4"}, f.payloads(s, "extra"))
	require.Empty(t, f.payloads(s, "q"))
}

func TestEncryptedFilesNeedTheKeyAndForeignOnesConsent(t *testing.T) {
	f := newFixture(t)
	f.config.Keys = testKeys(t)
	s := f.open()
	f.spool(s, `"secret"`)
	s.Close()
	_, content := f.onlyFile()
	require.NotContains(t, string(content), "secret")

	f.config.Keys = nil
	require.Contains(t, f.replay(f.open()).Kept[0].Reason, "does not have the encryption key")

	f.config.Keys, f.config.Cluster = testKeys(t), uuid.New()
	s = f.open()
	require.Contains(t, f.replay(s).Kept[0].Reason, "--cluster-id "+testHeader.cluster.String())
	require.Empty(t, f.payloads(s, "q"))
	require.NoError(t, s.Retry(t.Context(), testHeader.cluster))
	require.Zero(t, f.replay(s).Bytes)
	require.Equal(t, []string{`"secret"`}, f.payloads(s, "q"))
}

// fullDisk fails its first sync.
type fullDisk struct {
	output
	once sync.Once
}

func (d *fullDisk) Sync() error {
	err := d.output.Sync()
	d.once.Do(func() { err = syscall.ENOSPC })
	return err
}

func TestFailedWritesAreNeverReplayed(t *testing.T) {
	f := newFixture(t)
	f.config.MaxBytes = 4096
	s := f.open()
	f.spool(s, "1")
	require.Equal(t, errLimit, f.push(s, item("q", strings.Repeat("2", 4096)))[0].Cause)
	s.writer.out = &fullDisk{output: s.writer.out}
	require.Equal(t, errDiskFull, f.push(s, item("q", strings.Repeat("3", 100)))[0].Cause)
	require.False(t, s.Status().Healthy)
	f.spool(s, "4")
	require.True(t, s.Status().Healthy)
	require.Zero(t, f.replay(s).Bytes)
	require.Equal(t, []string{"1", "4"}, f.payloads(s, "q"))
}

func TestADeletedDirectoryIsRecreated(t *testing.T) {
	f := newFixture(t)
	s := f.open()
	require.NoError(t, os.RemoveAll(f.config.Dir))
	f.spool(s, "1")
	require.Zero(t, f.open().Status().Bytes, "the new directory is locked")
	f.replay(s)
	require.Equal(t, []string{"1"}, f.payloads(s, "q"))
}

// awaitBlockedCommits returns once the server makes commits wait for a standby. It leaves no commit waiting.
func awaitBlockedCommits(t *testing.T, url string) {
	probe, observer := testkit.ConnectTo(t, url), testkit.ConnectTo(t, url)
	var probing sync.WaitGroup
	probing.Go(func() {
		for err := error(nil); err == nil; {
			_, err = probe.Exec(t.Context(), "select pg_logical_emit_message(true, 'probe', '')")
		}
	})

	const waiting = "exists (select from pg_stat_activity where wait_event = 'SyncRep')"
	testkit.AwaitSQL(t, observer, waiting)
	testkit.RunSQL(t, observer, "select pg_terminate_backend($1)", probe.PgConn().PID())
	probing.Wait()
	testkit.AwaitSQL(t, observer, "not "+waiting)
}

func TestAFileStaysUntilItsReplayIsReplicated(t *testing.T) {
	longtest.SkipIfShort(t)
	f := newFixture(t)
	database := pgtest.New(t, pgtest.On(pgtest.NewServer(t, nil)), pgtest.Finalized())
	f.url = database.URL
	s := f.open()
	f.spool(s, "1")
	path, _ := f.onlyFile()
	conn, err := pgtest.Connect(t.Context(), database.SuperURL)
	require.NoError(t, err)
	defer conn.Close(context.Background())
	setStandbys := func(names string) {
		database.Administer(t, "alter system set synchronous_standby_names = '"+names+"'")
		database.Administer(t, "select pg_reload_conf()")
	}
	// This is what a restart leaves of a replay that was waiting for a standby.
	database.Administer(t, fmt.Sprintf(`insert into waggle.setting (name, value) values ('spool:%s', '{"stored":"%s"}')`, s.writer.id, checkpoint{}.with([]int{0})))
	setStandbys("gone")
	awaitBlockedCommits(t, database.SuperURL)
	s.SetMaintenance(false)
	require.Eventually(t, func() (waiting bool) {
		return conn.QueryRow(t.Context(), "select exists (select from pg_stat_activity where wait_event = 'SyncRep')").Scan(&waiting) == nil && waiting
	}, time.Minute, 10*time.Millisecond)
	require.Never(t, func() bool { return isGone(path) }, dbTimeout+time.Second, 50*time.Millisecond)
	setStandbys("")
	require.Zero(t, f.replay(s).Bytes)
}
