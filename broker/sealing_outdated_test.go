package broker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADeadLetterIsEncryptedByABrokerWithOutdatedOptions(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]Delivery{"partition": PerPartition, "key": PerKey, "message": PerMessage} {
		t.Run(name, func(t *testing.T) {
			j := newJobs(t, mode, 2, withKeys(t, firstKey))
			j.send("a")
			leased := j.take(1, 1, 0)

			j.options(map[string]any{"encryptionEnabled": true})
			require.True(t, j.ack(1, leased, 0, AckDLQ).DLQ)
			require.Equal(t, 1, j.number("select count(*) from waggle.dead_letter where sealed"))
		})
	}
}
