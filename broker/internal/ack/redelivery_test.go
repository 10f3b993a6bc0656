package ack

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestEarlierDeliveriesOfAPartitionDoNotCountAsPoison(t *testing.T) {
	t.Parallel()
	v, _, attempt := judgeRedelivery(pg.Isolation{To: -1, Offset: -1},
		&pg.Claiming{First: 6, Repeated: 9, Attempt: 9, AfterExpiry: true}, 5)
	require.Equal(t, DeliverAlone, v)
	require.Equal(t, 2, attempt)
}
