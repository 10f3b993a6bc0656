package keyhash_test

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/domain/keyhash"
)

func TestPartitionsMatchFranzGo(t *testing.T) {
	t.Parallel()
	kafka := kgo.StickyKeyPartitioner(nil).ForTopic("topic")
	source := rand.NewChaCha8([32]byte{1})
	for i := range 10_000 {
		key, partitions := make([]byte, i%70), 1+i%4096
		_, _ = source.Read(key)
		require.Equal(t, kafka.Partition(&kgo.Record{Key: key}, partitions), keyhash.Partition(key, partitions), "key %x", key)
	}
}
