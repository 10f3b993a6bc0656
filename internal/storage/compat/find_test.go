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
	testkit.RunSQL(t, conn, `insert into waggle.queue (tenant, name, options)
		select gen_random_uuid(), 'q', '{"everEncrypted": true}' from generate_series(1, 1000)`)

	features := []*compat.Feature{compat.Named("encrypted-errors")}
	findings, err := compat.Find(t.Context(), conn, migration.Ticks, features)
	require.NoError(t, err)
	require.Len(t, findings, 1)
	require.Len(t, findings[0].Uses, 20)
	require.Equal(t, 980, findings[0].More)
}
