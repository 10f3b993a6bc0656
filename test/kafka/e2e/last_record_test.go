package e2e_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
)

func TestACompactedPartitionEndsWithARecord(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	c := startCluster(t, 1)
	c.createTopic(t, "schemas", 1,
		"cleanup.policy", "compact", "delete.retention.ms", "0", "min.compaction.lag.ms", "0")

	producer := c.client(t, kgo.TransactionalID("writer"), kgo.DefaultProduceTopic("schemas"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, producer.BeginTransaction())
		records := []*kgo.Record{kgo.KeyStringRecord("a", "1"), {Key: []byte("a")}, {Key: []byte("b")}}
		require.NoError(t, producer.ProduceSync(bounded(t), records...).FirstErr())
		require.NoError(t, producer.EndTransaction(bounded(t), end))
	}

	conn := testkit.ConnectTo(t, c.database)
	testkit.AwaitSQL(t, conn, "count(*) = 1 from waggle.compaction_key where cleared_at > '8999-01-01'")
	eventually(t, "only the last tombstone is left", func() bool { return c.read(t, "schemas", 1)[0].Offset == 2 })

	next := &kgo.Record{Topic: "schemas", Key: []byte("c"), Value: []byte("1")}
	c.produce(t, next)
	require.EqualValues(t, 3, next.Offset, "neither a commit nor an abort takes an offset")
	eventually(t, "the tombstone goes", func() bool { return c.read(t, "schemas", 1)[0].Offset == 3 })
}
