package schema_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/schema"
)

func TestDownRefusesACompactedQueueBeforeItChangesAnything(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, `insert into waggle.queue (tenant, name, options)
		values (gen_random_uuid(), 'prices', '{"everCompacted": true}')`)

	_, err := m.Down(t.Context(), lastStepOf030)
	require.ErrorAs(t, err, new(*schema.RefusedError))
	require.ErrorContains(t, err, `nothing was changed, because this is in use: compaction (queue "prices"`)

	execute(t, conn, "delete from waggle.queue")
	_, err = m.Down(t.Context(), lastStepOf030)
	require.NoError(t, err)
	require.True(t, one[bool](t, conn, "select to_regclass('waggle.compaction_key') is null"))
}
