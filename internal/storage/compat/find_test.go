package compat_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/compat"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestAFindingListsSomeUsesAndCountsTheRest(t *testing.T) {
	t.Parallel()
	conn := testkit.ConnectTo(t, pgtest.New(t, pgtest.Finalized()).URL)
	testkit.RunSQL(t, conn, `insert into waggle.flow
		(ref, tenant, bytes, stage, running, continues, id, name, owner, queues, stage_sizes, singles)
		select gen_random_uuid(), gen_random_uuid(), 0, 0, 1, false, 'album', '', '', '{q}', '{1}', '{f}'
		from generate_series(1, 1200)`)

	findings, err := compat.Find(t.Context(), conn, migration.Ticks, []*compat.Feature{compat.Named("flows")})
	require.NoError(t, err)
	require.Len(t, findings, 1)
	require.Len(t, findings[0].Uses, 20)
	require.Equal(t, 980, findings[0].More, "the count stops at 1,000")
}
