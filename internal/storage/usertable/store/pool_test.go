package store_test

import (
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/internal/storage/usertable/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func TestThePoolRecoversAfterTheDatabaseWasReadOnly(t *testing.T) {
	t.Parallel()
	table := newTable(t, usertable.Inbox)
	conn, err := table.Pool.Acquire(t.Context())
	require.NoError(t, err)
	admin := testkit.ConnectTo(t, conn.Conn().Config().ConnString())
	conn.Release()
	database := pgx.Identifier{admin.Config().Database}.Sanitize()

	testkit.RunSQL(t, admin, `alter database `+database+` set default_transaction_read_only = on`)
	table.Pool.Reset()
	_, err = table.Receive(t.Context(), received("k", ""))
	require.ErrorContains(t, err, "read-only")

	testkit.RunSQL(t, admin, `alter database `+database+` reset default_transaction_read_only`)
	testkit.Eventually(t, "the row is stored", func() bool {
		_, err := table.Receive(t.Context(), received("k", ""))
		return err == nil
	})
}

func TestThePoolDoesNotStayOnAStandby(t *testing.T) {
	longtest.Require(t)
	described, err := usertable.New(usertable.Inbox, "", nil)
	require.NoError(t, err)
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.Empty(), pgtest.On(primary))
	database.Administer(t, "set role "+pgtest.Role+";"+described.DDL())
	standby := pgtest.NewStandby(t, primary)

	var address atomic.Value
	address.Store(database.On(standby.Server))
	table, err := store.Open(described, func() string { return address.Load().(string) })
	require.NoError(t, err)
	defer table.Pool.Close()
	_, err = table.Receive(t.Context(), received("k", ""))
	require.ErrorContains(t, err, "standby")

	address.Store(database.URL)
	_, err = table.Receive(t.Context(), received("k", ""))
	require.NoError(t, err)
}
