package pg_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIdlePartitionsOfATopicStay(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	b.exec("update waggle.partition set created_at = created_at - interval '3 days'")
	clean := func() int64 {
		rows, _, err := b.fenced.Partitions().Clean(b.ctx, longIdle)
		require.NoError(t, err)
		return rows
	}

	// The cleanup cannot see a marker that is not committed yet.
	marking, err := b.db.Pool().Begin(b.ctx)
	require.NoError(t, err)
	defer func() { _ = marking.Rollback(b.ctx) }()
	_, err = marking.Exec(b.ctx, `update waggle.queue set options = '{"kafka": true}'`)
	require.NoError(t, err)
	require.Zero(t, clean())

	require.NoError(t, marking.Commit(b.ctx))
	require.Zero(t, clean())

	b.exec("update waggle.queue set options = '{}'")
	require.EqualValues(t, 1, clean())
}
