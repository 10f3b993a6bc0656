package receipt_test

import (
	"context"
	"crypto/rand"
	"math/big"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/kv"
	"waggle/feature/receipt"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/wiretap"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// fixture is a broker's services for one tenant, which may have two keys.
type fixture struct {
	*testing.T
	plane    *featuretest.Plane
	conn     *pgx.Conn
	kv       *kv.Service
	receipts *receipt.Service
	tenant   uuid.UUID
}

func newFixture(t *testing.T) fixture {
	url := pgtest.New(t, pgtest.Finalized()).URL
	return fixtureThrough(t, url, url)
}

func fixtureThrough(t *testing.T, proxy, url string) fixture {
	plane := featuretest.Open(t, proxy, nil)
	return fixture{t, plane, testkit.ConnectTo(t, url), kv.New(plane.Env, 2), receipt.NewService(plane.Env), uuid.New()}
}

func (f fixture) newReceipt() *receipt.Receipt {
	r, err := receipt.New(f.tenant, "", rand.Text())
	require.NoError(f, err)
	return r
}

func sealValue(r *receipt.Receipt) kv.Seal {
	return func(results []kv.Result) receipt.Sealed { return r.Seal(results[0].Row.Value) }
}

// increment returns the new value of a counter.
func (f fixture) increment(key string, seal kv.Seal) (string, error) {
	operation := kv.Operation{Kind: kv.Incr, Namespace: "n", Keys: []string{key}, Delta: big.NewRat(1, 1)}
	results, err := f.kv.DoWithReceipt(f.Context(), f.tenant, []kv.Operation{operation}, seal)
	if err != nil {
		return "", err
	}
	return string(results[0].Row.Value), nil
}

func (f fixture) requireValue(want string, seal kv.Seal) {
	f.Helper()
	value, err := f.increment("k", seal)
	require.NoError(f, err)
	require.Equal(f, want, value)
}

func (f fixture) requireOutcome(r *receipt.Receipt, want receipt.Outcome, wantResponse string) {
	f.Helper()
	outcome, response, err := f.receipts.Resolve(f.Context(), f.tenant, r)
	require.NoError(f, err)
	require.Equal(f, want, outcome)
	require.Equal(f, wantResponse, string(response))
}

func TestAUsedIDHarmsNoOtherRequestOfItsTransaction(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	late := f.newReceipt()
	f.requireOutcome(late, receipt.NotApplied, "")

	const burst = 16
	var applied atomic.Int64
	testkit.Eventually(t, "a request has shared the transaction of the late one", func() bool {
		var attempts atomic.Int64
		var running sync.WaitGroup
		for i := range burst {
			if i == burst/2 {
				running.Go(func() {
					_, err := f.increment("k", sealValue(late))
					assert.ErrorIs(t, err, receipt.ErrUsed)
				})
			}

			seal := sealValue(f.newReceipt())
			running.Go(func() {
				_, err := f.increment("k", func(results []kv.Result) receipt.Sealed {
					attempts.Add(1)
					return seal(results)
				})
				assert.NoError(t, err)
				applied.Add(1)
			})
		}
		running.Wait()
		return attempts.Load() > burst
	})

	f.requireValue(big.NewInt(applied.Load()+1).String(), nil)
	require.EqualValues(t, applied.Load(), countRows(t, f.conn, "value <> ''"))
}

func TestConcurrentRequestsShareOneInsert(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const shared = `exists (select from waggle.kv other
		where other.key <> kv.key and other.xmin = kv.xmin and other.cmin = kv.cmin)`

	testkit.Eventually(t, "one statement has stored two receipts", func() bool {
		var running sync.WaitGroup
		for range 16 {
			r := f.newReceipt()
			running.Go(func() {
				value, err := f.increment("k", sealValue(r))
				assert.NoError(t, err)
				_, response, err := f.receipts.Resolve(t.Context(), f.tenant, r)
				assert.NoError(t, err)
				assert.Equal(t, value, string(response))
			})
			unasked := f.newReceipt()
			running.Go(func() {
				_, err := f.increment("k", sealValue(unasked))
				assert.NoError(t, err)
			})
		}
		running.Wait()
		return countRows(t, f.conn, shared) > 0
	})
}

func TestAnOutcomeThatIsAskedBeforeTheCommitHolds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.newReceipt()

	_, err := f.increment("k", func(results []kv.Result) receipt.Sealed {
		f.requireOutcome(r, receipt.NotApplied, "") // it waits for none of the request's locks
		return sealValue(r)(results)
	})
	require.ErrorIs(t, err, receipt.ErrUsed)
	f.requireValue("1", nil)
}

func TestAnOutcomeWaitsForACommitInProgress(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	r := f.newReceipt()

	const lock = 7
	testkit.RunSQL(t, f.conn, "select pg_advisory_lock($1)", lock)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		assert.NoError(t, f.plane.Env.Transact(t.Context(), func(_ context.Context, tx *pg.BundleTx) error {
			receipt.StoreAtCommit(tx, r.Seal([]byte("done")))
			tx.Queue("set local lock_timeout = 0")
			tx.Queue("select pg_advisory_xact_lock($1)", lock)
			return nil
		}))
	})

	const waits = "exists (select from pg_stat_activity where datname = current_database() and wait_event = "
	testkit.AwaitSQL(t, f.conn, waits+"'advisory')")
	running.Go(func() {
		outcome, response, err := f.receipts.Resolve(t.Context(), f.tenant, r)
		assert.NoError(t, err)
		assert.Equal(t, receipt.Applied, outcome)
		assert.Equal(t, "done", string(response))
	})
	testkit.AwaitSQL(t, f.conn, waits+"'transactionid')")
	testkit.RunSQL(t, f.conn, "select pg_advisory_unlock($1)", lock)
}

func TestACommitWhoseConnectionIsCutHasOneReceipt(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	proxy := pgtest.NewProxy(t, url)
	f := fixtureThrough(t, proxy.URL(), url)
	f.requireValue("1", sealValue(f.newReceipt()))

	for i, moment := range []pgtest.Moment{pgtest.BeforeServer, pgtest.BeforeAnswer} {
		r, want := f.newReceipt(), big.NewInt(int64(i+2)).String()
		cut := proxy.CutOnCommit(moment)
		f.requireValue(want, sealValue(r))
		<-cut
		f.requireOutcome(r, receipt.Applied, want)
	}
}

func TestRowsCountUntilTheLeaderDeletesThem(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	fenced, _ := f.plane.Lead(t)
	applied, late := f.newReceipt(), f.newReceipt()
	f.requireValue("1", sealValue(applied))
	f.requireOutcome(late, receipt.NotApplied, "")

	pass := func(interval string) {
		testkit.RunSQL(t, f.conn, "update waggle.kv set expires_at = expires_at - $1::text::interval", interval)
	}
	requireExpiry := func(want int64) {
		t.Helper()
		deleted, _, err := f.kv.Expire(t.Context(), fenced)
		require.NoError(t, err)
		require.Equal(t, want, deleted)
	}

	pass("6 minutes")
	requireExpiry(0)

	// Both have expired. Asking renews only the tombstone.
	pass("8 days")
	for _, r := range []*receipt.Receipt{applied, late} {
		_, err := f.increment("k", sealValue(r))
		require.ErrorIs(t, err, receipt.ErrUsed)
	}
	f.requireOutcome(applied, receipt.Applied, "1")
	f.requireOutcome(late, receipt.NotApplied, "")
	requireExpiry(1)

	pass("6 days 23 hours")
	requireExpiry(0)
	pass("1 hour")
	requireExpiry(1)
}

func TestReceiptsAreOutsideTheQuota(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, want := range []string{"1", "2", "3"} {
		f.requireValue(want, sealValue(f.newReceipt()))
		f.requireOutcome(f.newReceipt(), receipt.NotApplied, "")
	}

	for _, service := range []*kv.Service{f.kv, kv.New(featuretest.Open(t, f.plane.URL, nil).Env, 2)} {
		room, err := service.Gate.Room(t.Context(), f.tenant, 1)
		require.NoError(t, err)
		require.EqualValues(t, 1, room)
	}
}

func TestTombstonesHaveTheTenantsRateLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	env := f.plane.Env
	env.Rate = 0 // leaves only the burst
	limited := receipt.NewService(env)

	var err error
	for asked := 0; err == nil && asked < 1000; asked++ {
		_, _, err = limited.Resolve(t.Context(), f.tenant, f.newReceipt())
	}
	var refusal *feature.Error
	require.ErrorAs(t, err, &refusal)
	require.Equal(t, http.StatusTooManyRequests, refusal.Status)

	_, _, err = limited.Resolve(t.Context(), uuid.New(), f.newReceipt())
	require.NoError(t, err)
}

func TestAReceiptTakesNoRoundTrip(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	tap := wiretap.New(t, url)
	f := fixtureThrough(t, tap.URL(), url)

	write := func(r *receipt.Receipt) {
		var seal kv.Seal
		if r != nil {
			seal = sealValue(r)
		}
		_, err := f.increment("k", seal)
		require.NoError(t, err)
	}
	transact := func(r *receipt.Receipt) {
		push := broker.Operation{Push: &broker.PushItem{Queue: "q", Partition: "p", Payload: []byte("1")}}
		transaction := broker.Transaction{Tenant: f.tenant, Operations: []broker.Operation{push}}
		if r != nil {
			receipt.Attach(&transaction, func([]broker.OperationResult) receipt.Sealed { return r.Seal(nil) })
		}
		_, err := f.plane.Env.Broker.Transact(t.Context(), transaction)
		require.NoError(t, err)
	}

	for _, run := range []func(*receipt.Receipt){write, transact} {
		run(nil) // fills the caches
		tap.Take()
		run(nil)
		plain := tap.Take().With("flush_gate", "lock", "insert", "commit")
		run(f.newReceipt())
		named := tap.Take().With("flush_gate", "lock", "insert", "commit")

		require.Len(t, named, len(plain), named.Summary())
		require.Equal(t, plain.Statements()+1, named.Statements())
		require.Len(t, named.With("insert").With("commit"), 1)
	}
}
