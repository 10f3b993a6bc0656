package peer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	pgcluster "waggle/pg/cluster"
)

// registry is a table in memory. Its tests run under synctest, so their sleeps are virtual.
type registry struct {
	cluster uuid.UUID

	mu           sync.Mutex // guards what follows
	rows         []*pgcluster.ListedBroker
	primarySince time.Time
	err          error
	statements   int
}

func newRegistry() *registry {
	return &registry{cluster: uuid.New(), primarySince: time.Now().Add(-time.Hour)}
}

func (r *registry) ListedBrokers(context.Context) (rows []pgcluster.ListedBroker, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.statements++
	for _, row := range r.rows {
		row.SeenAgo = time.Since(row.SeenAt)
		rows = append(rows, *row)
	}
	return slices.DeleteFunc(rows, func(row pgcluster.ListedBroker) bool { return row.SeenAgo > pg.LiveWithin }), r.err
}

func (r *registry) PrimarySince(context.Context, uuid.UUID) (time.Time, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.statements++
	return r.primarySince, nil
}

type member struct {
	*Directory
	*pgcluster.ListedBroker
}

func (r *registry) add(name string) member {
	row := &pgcluster.ListedBroker{SeenAt: time.Now()}
	row.StartID, row.HTTP = uuid.New(), "http://"+name
	r.rows = append(r.rows, row)
	return member{NewDirectory(r, r.cluster, row.StartID), row}
}

// promote makes all rows inherited ones.
func (r *registry) promote() {
	r.primarySince = time.Now()
	time.Sleep(time.Second)
}

// run lets the members send heartbeats and read the registry.
func (r *registry) run(duration time.Duration, members ...member) {
	for range duration / time.Second {
		time.Sleep(time.Second)
		for _, m := range members {
			r.mu.Lock()
			m.SeenAt = time.Now()
			r.mu.Unlock()
			_, _ = m.Read(context.Background())
		}
	}
}

func TestPeersAreTrustedAtOnceAndThenCostOneStatement(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, b := r.add("a"), r.add("b")
		r.run(time.Second, a)
		require.True(t, a.Trusts(b.StartID))
		require.Equal(t, 2, r.statements)

		r.run(time.Second, a)
		require.Equal(t, 3, r.statements)
	})
}

func TestAnInheritedRowIsTrustedOnceItAdvancesOnThisServer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		original := r.add("original")
		r.promote()
		a := r.add("a")
		r.run(3*time.Second, a)
		require.False(t, a.Trusts(original.StartID))

		r.run(time.Second, original)
		r.promote()
		r.run(time.Second, a)
		require.False(t, a.Trusts(original.StartID), "a newer copy has a newer heartbeat")

		r.run(time.Second, original, a)
		require.True(t, a.Trusts(original.StartID))
	})
}

func TestACopyWithASlowClockDoesNotTrustTheOriginal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, original := r.add("a"), r.add("original")
		original.SeenAt = time.Now().Add(time.Hour)
		r.run(time.Second, a)

		original.SeenAt = time.Now() // the leader's repair
		r.run(3*time.Second, a)
		require.False(t, a.Trusts(original.StartID))
	})
}

func TestTrustOutlastsAnOutageButNotSilence(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, b := r.add("a"), r.add("b")
		r.run(time.Second, a)

		r.err = errors.New("unreachable")
		r.run(10*time.Minute, a)
		r.err = nil
		r.promote()
		r.run(forgetAfter, a)
		require.True(t, a.Trusts(b.StartID))

		r.run(time.Second, a)
		require.False(t, a.Trusts(b.StartID))
	})
}

func TestTrustOutlastsAReadOnlyDatabase(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, b := r.add("a"), r.add("b")
		for range 100 {
			a.Refresh(t.Context())
			require.True(t, a.Trusts(b.StartID))
			time.Sleep(5 * time.Second)
		}
	})
}

func TestRefreshesAreSharedAndLimited(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry()
		a, began := r.add("a"), time.Now()
		var callers sync.WaitGroup
		for range 1000 {
			callers.Go(func() { a.Refresh(t.Context()) })
			time.Sleep(time.Millisecond)
		}
		callers.Wait()
		require.LessOrEqual(t, r.statements, 12)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}
