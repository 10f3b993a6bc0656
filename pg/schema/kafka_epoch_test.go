package schema_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const lastStepOf040 = 20

func TestDownDropsTheEpochsOfKafka(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, "insert into waggle.kafka_epoch (epoch, started_at, server) values (1, now(), '{}')")

	result, err := m.Down(t.Context(), lastStepOf040)
	require.NoError(t, err)
	require.Contains(t, result.Dropped, "table waggle.kafka_epoch")
}
