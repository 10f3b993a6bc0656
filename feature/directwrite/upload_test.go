package directwrite

import (
	"errors"
	"slices"
	"strconv"
	"testing"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/tiering"
	"waggle/internal/testkit"
)

func TestUploadedAndInlineBatchesAlternate(t *testing.T) {
	f := newFixture(t)
	first, second, third := items(30), items(1), items(250)
	require.Equal(t, 30, push(f.plane, first))
	require.Equal(t, 1, push(f.plane, second))
	f.plane.Configure(t, "q", map[string]any{"encryptionEnabled": true})
	require.Equal(t, 250, push(f.plane, slices.Concat(first[:3], third, second, third[:1])))
	require.Zero(t, push(f.plane, third))

	require.Equal(t, 280, f.number(uploaded))
	require.Equal(t, 1, f.number(inline))
	require.Equal(t, f.number("select sum(size) from waggle.object"),
		f.number("select sum(stored_bytes) from waggle.segment"), "duplicates are not uploaded")
	f.requireLog(first, second, third)
}

func TestAnotherBrokerFetchesAnObjectOnce(t *testing.T) {
	f := newFixture(t)
	batch := items(320)
	for i := range batch {
		batch[i].Partition = strconv.Itoa(i % 16)
	}
	require.Equal(t, 320, push(f.plane, batch))

	peer := f.peer()
	before := f.store.Requests("get")
	for i := 15; i >= 0; i-- {
		entry := broker.FetchEntry{Queue: "q", Partition: strconv.Itoa(i), MaxBytes: 1 << 20}
		request := broker.FetchRequest{Tenant: broker.DefaultTenant, Entries: []broker.FetchEntry{entry}}
		testkit.Eventually(t, "the partition is read", func() bool {
			answers, release, err := peer.Env.Broker.Fetch(t.Context(), request)
			require.NoError(t, err)
			defer release()
			return len(answers[0].Records) == 20
		})
	}
	require.Equal(t, f.number("select count(*) from waggle.object"), f.store.Requests("get")-before)
}

func TestUploadsOverlapAndCommitInOrder(t *testing.T) {
	f := newFixture(t)
	first, second := items(30), items(30)
	finish := f.hold(first)
	later := f.start(second)
	testkit.Eventually(t, "the second is uploaded", func() bool { return testutil.ToFloat64(f.uploads) == 1 })
	require.Zero(t, f.number(uploaded))

	require.Equal(t, 30, finish())
	require.Equal(t, 30, <-later)
	require.Equal(t, 60, f.number(uploaded))
	f.requireLog(first, second)
}

func TestNothingElseWaitsForAnUpload(t *testing.T) {
	f := newFixture(t)
	batch, inTransaction, onPeer, elsewhere := items(30), items(1), items(1), items(30)
	for i := range elsewhere {
		elsewhere[i].Queue = "other"
	}
	finish := f.hold(batch)

	require.Equal(t, 30, push(f.plane, elsewhere))
	_, err := f.plane.Env.Broker.Transact(t.Context(), broker.Transaction{
		Tenant: broker.DefaultTenant, Operations: []broker.Operation{{Push: &inTransaction[0]}},
	})
	require.NoError(t, err)
	require.Equal(t, 1, push(f.peer(), onPeer))

	require.Equal(t, 30, finish())
	require.Equal(t, 30, f.number(uploaded))
	f.requireLog(inTransaction, onPeer, batch)
}

func TestADuplicateThatArrivesDuringTheUploadIsStoredOnce(t *testing.T) {
	f := newFixture(t)
	batch := items(30)
	finish := f.hold(batch)
	require.Equal(t, 1, push(f.peer(), batch[29:]))
	require.Equal(t, 29, finish())
	f.requireLog(batch[29:], batch[:29])
}

func TestAnOutdatedUploadIsWrittenInlineAndDeleted(t *testing.T) {
	statement := func(text string) func(*fixture) { return func(f *fixture) { f.exec(text) } }
	option := func(name string, value any) func(*fixture) {
		return func(f *fixture) { f.peer().Configure(f.t, "q", map[string]any{name: value}) }
	}
	for name, change := range map[string]func(*fixture){
		"marked":    statement("update waggle.object set marked_at = now(), delete_after = now() + '1 day'"),
		"row lost":  statement("delete from waggle.object"),
		"ID reused": statement("update waggle.object set name = 'another'"),
		"encrypted": option("encryptionEnabled", true),
		"database":  option("storage", "database"),
		"queue created again": func(f *fixture) {
			peer := f.peer()
			_, err := peer.Env.Broker.DeleteQueue(f.t.Context(), broker.DefaultTenant, "q")
			require.NoError(f.t, err)
			peer.Configure(f.t, "q", map[string]any{"storage": "direct"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			batch := items(30)
			finish := f.hold(batch)
			change(f)
			require.Equal(t, 30, finish())
			require.Equal(t, 30, f.number(inline))
			f.requireLog(batch)

			f.recordFinished(t.Context())
			require.Equal(t, 1, f.mark())
		})
	}
}

func TestAnObjectThatIsBeingMarkedGainsNoReference(t *testing.T) {
	f := newFixture(t)
	finish := f.hold(items(30))
	require.Zero(t, f.mark())
	f.exec("begin; select from waggle.object for update")
	require.Equal(t, 30, finish())
	require.Equal(t, 30, f.number(inline))
}

func TestAFailedStoreIsAvoidedUntilAProbeSucceeds(t *testing.T) {
	f := newFixture(t)
	outage := errors.New("the bucket is down")
	batches := [][]broker.PushItem{items(30), items(30), items(30), items(30)}
	f.hold(batches[0]) // only the failure of the next upload ends it
	f.store.Fail(outage)
	require.Equal(t, 30, push(f.plane, batches[1]))
	require.ErrorIs(t, f.Fallback(), outage)
	require.EqualValues(t, 1, testutil.ToFloat64(f.fallingBack))

	f.probe(t.Context())
	f.store.Fail(nil)
	require.Equal(t, 30, push(f.plane, batches[2]))
	require.Equal(t, 90, f.number(inline))

	f.probe(t.Context())
	require.NoError(t, f.Fallback())
	require.Zero(t, testutil.ToFloat64(f.fallingBack))
	require.Equal(t, 30, push(f.plane, batches[3]))
	require.Equal(t, 30, f.number(uploaded))
	f.requireLog(batches...)
}

func TestAnotherStoreKeepsNoUpload(t *testing.T) {
	for name, puts := range map[string]int{"before the upload": 0, "during the upload": 1} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			if puts == 0 {
				f.timing.confirm = 0
			}
			require.Equal(t, 30, push(f.plane, items(30)))
			for _, name := range f.store.Names() {
				require.NoError(t, f.store.Delete(t.Context(), name))
			}

			before := f.store.Requests("put")
			require.Equal(t, 30, push(f.plane, items(30)))
			f.probe(t.Context())
			require.ErrorIs(t, f.Fallback(), tiering.ErrWrongStore)
			require.Equal(t, 30, f.number(inline))
			require.Equal(t, puts, f.store.Requests("put")-before)
			require.Empty(t, f.store.Names())
		})
	}
}

func TestProducersWaitForUploadMemory(t *testing.T) {
	f := newFixture(t)
	finish := f.hold(items(300))
	later := f.start(items(300))
	testkit.Eventually(t, "the second upload waits", f.share.Waiting)
	require.LessOrEqual(t, f.transfers.Used(), int64(memory/8))

	require.Equal(t, 300, finish())
	require.Equal(t, 300, <-later)
	require.Equal(t, 600, f.number(uploaded))
	require.Zero(t, f.transfers.Used())

	require.Equal(t, 900, push(f.plane, items(900)))
	require.Equal(t, 900, f.number(inline), "it is larger than all memory for transfers")
}

func TestClosingTheBrokerCommitsWhatWaitsForTheStore(t *testing.T) {
	f := newFixture(t)
	batch := items(30)
	f.hold(batch)
	f.plane.Env.Broker.Close()
	f.requireLog(batch)
	require.NoError(t, f.Fallback())
}

func TestASlowUploadEndsWhenOtherRequestsNeedItsMemory(t *testing.T) {
	f := newFixture(t)
	f.hold(items(30))
	f.plane.Env.Broker.WatchMemory(func() bool { return true })
	testkit.Eventually(t, "the batch is written inline", func() bool { return f.number(inline) == 30 })
	require.NoError(t, f.Fallback())
}

func TestALastingFailureOfTheDatabaseIsReported(t *testing.T) {
	f := newFixture(t)
	f.exec("drop index waggle.segment_object")
	for range maxPauses + 1 {
		require.NoError(t, f.Fallback())
		require.Equal(t, 30, push(f.plane, items(30)))
	}
	require.ErrorIs(t, f.Fallback(), tiering.ErrNoIndex)
}
