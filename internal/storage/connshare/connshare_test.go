package connshare_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/internal/storage/connshare"
)

func TestSharesOfAStockServer(t *testing.T) {
	for name, test := range map[string]struct {
		census          connshare.Census
		share, ofLeader int
		fits            bool
	}{
		"three":               {connshare.Census{Dividing: 3}, 25, 28, true},
		"twelve":              {connshare.Census{Dividing: 12}, 6, 9, true},
		"beside a large pool": {connshare.Census{Dividing: 3, Fixed: 45}, 10, 13, true},
		"exactly":             {connshare.Census{Dividing: 15, Fixed: 3}, 5, 5, true},
		"sixteen":             {connshare.Census{Dividing: 16}, 5, 5, false},
		"not registered":      {connshare.Census{}, 80, 83, true},
	} {
		test.census.Allowed = 97
		require.Equal(t, test.share, test.census.Share(false), name)
		require.Equal(t, test.ofLeader, test.census.Share(true), name)
		require.Equal(t, test.fits, test.census.Fits(), name)
	}
}

func TestSharesStayWithinTheBudget(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		c := connshare.Census{Dividing: 1 + random.IntN(40), Fixed: random.IntN(30)}
		c.Allowed = connshare.AllowedFor(c.Needed()) + random.IntN(50)

		used := c.Fixed + c.Share(true) + (c.Dividing-1)*c.Share(false)
		require.True(t, c.Fits(), c)
		require.GreaterOrEqual(t, c.Allowed-used, c.Allowed/5, c)
	}
}

func TestABrokerWaitsOnlyForOthersThatAreJoining(t *testing.T) {
	require.True(t, connshare.Census{Allowed: 97, Free: 0}.HasRoom())
	require.True(t, connshare.Census{Allowed: 97, Free: 24, Joining: 2}.HasRoom())
	require.False(t, connshare.Census{Allowed: 97, Free: 23, Joining: 2}.HasRoom())
}

type database struct {
	mu      sync.Mutex
	brokers int // zero while it is unavailable
	shares  chan int
}

func (d *database) ConnectionCensus(context.Context) (connshare.Census, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.brokers == 0 {
		return connshare.Census{}, errors.New("unavailable")
	}
	return connshare.Census{Allowed: 97, Dividing: d.brokers}, nil
}

func (d *database) SetConnectionShare(connections int) { d.shares <- connections }

func (d *database) set(brokers int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.brokers = brokers
}

func TestADividerFollowsTheCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		db := &database{brokers: 3, shares: make(chan int, 1)}
		divider := connshare.NewDivider(db, zap.New(core))
		divider.SetLeader(true)
		require.Empty(t, db.shares, "a broker that does not divide has no limit")
		divider.Refresh(t.Context())
		require.Equal(t, 27, <-db.shares)
		divider.SetLeader(false)
		require.Equal(t, 25, <-db.shares)
		go func() { _ = divider.Run(t.Context()) }()

		began := time.Now()
		db.set(0)
		divider.PeersChanged()
		synctest.Wait()
		require.Equal(t, 25, divider.Share())
		db.set(16)
		require.Equal(t, 5, <-db.shares)
		require.Equal(t, time.Second, time.Since(began))

		require.Equal(t, 5, <-db.shares)
		require.Equal(t, 1, logs.FilterField(zap.Int("required", 100)).Len())

		db.set(1) // as it seems right after an outage
		divider.PeersChanged()
		synctest.Wait()
		require.Empty(t, db.shares)
		db.set(12)
		require.Equal(t, 6, <-db.shares)
		require.Equal(t, 1, logs.FilterMessageSnippet("enough connections again").Len())
	})
}
