package giveback

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/fixture"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/process"
	"waggle/broker/wireid"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// A lease that has ended meanwhile cannot be released, but its partition may have messages all the same.
func TestAPartitionIsOfferedEvenIfItsLeaseHasEnded(t *testing.T) {
	t.Parallel()
	base := fixture.New(t, pgtest.New(t).URL)
	q, p := base.CreatePartition(t, catalog.QueueKey{Tenant: contract.DefaultTenant, Name: "q"}, "p")
	offered := make(chan leasecache.Part, 1)
	service := New(Config{
		DB: base.DB, Logger: zap.NewNop(), Hints: contract.NoHints{}, Tasks: base.Tasks, Slots: base.Slots,
		Activities: base.Activities, Leases: leasecache.New(1<<20, process.Metrics{}),
		Offer: func(part leasecache.Part) { offered <- part },
	})
	lease := wireid.GroupLease(-1)
	held := leasecache.Part{Queue: q, Partition: p, GroupName: "g", Cursor: 1}

	service.Parts(lease, []leasecache.Part{held})
	require.Equal(t, held, <-offered)
	service.Replay(lease, held)
	require.Equal(t, held, <-offered)

	done := make(chan struct{})
	service.Unconfirmed(q.ID, []pg.Claim{{Partition: p.ID, Lease: lease}}, func() { close(done) })
	<-done
	require.Empty(t, offered, "the caller offers those")
}
