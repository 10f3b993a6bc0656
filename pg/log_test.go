package pg_test

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestReadsOfMessagesOutliveTheirConnections(t *testing.T) {
	t.Parallel()
	b := newLog(t, "{}")
	base := b.segment(0)
	admin, err := pgtest.Connect(b.ctx, b.url)
	require.NoError(t, err)
	defer admin.Close(context.Background())
	places := []pg.Place{{Partition: b.partition, Base: base}}
	for name, read := range map[string]func() error{
		"segments": func() error {
			found, err := b.db.ReadSegments(b.ctx, places)
			require.Len(t, found, len(places))
			return err
		},
		"transaction ids": func() error {
			_, err := b.db.FindIDs(b.ctx, []pg.IDQuery{{Partition: b.partition, High: 10, Hash: []byte{1}}}, time.Hour)
			return err
		},
	} {
		var open [3]*pgxpool.Conn // so that the next connection is no better
		for i := range open {
			var err error
			open[i], err = b.db.Pool().Acquire(b.ctx)
			require.NoError(t, err)
		}
		for _, conn := range open {
			conn.Release()
		}
		var ended int
		require.NoError(t, admin.QueryRow(b.ctx, "select count(pg_terminate_backend(pid)) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()").Scan(&ended))
		require.GreaterOrEqual(t, ended, 3)
		require.NoError(t, read(), name)
	}
}
