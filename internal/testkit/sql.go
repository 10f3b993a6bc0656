package testkit

import (
	"context"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// Connections opens n database connections, and closes them when the test ends.
func Connections(t testing.TB, url string, n int) []*pgx.Conn {
	conns := make([]*pgx.Conn, n)
	for i := range conns {
		var err error
		conns[i], err = pgtest.Connect(t.Context(), url)
		require.NoError(t, err)
		t.Cleanup(func() { _ = conns[i].Close(context.Background()) })
	}
	return conns
}

// ConnectTo opens one database connection, and closes it when the test ends.
func ConnectTo(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	conn, err := pgtest.Connect(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

// RunSQL runs a statement that must succeed.
func RunSQL(t testing.TB, conn *pgx.Conn, statement string, args ...any) {
	t.Helper()
	_, err := conn.Exec(t.Context(), statement, args...)
	require.NoError(t, err)
}

// AwaitSQL polls until a boolean SQL expression is true.
func AwaitSQL(t testing.TB, conn *pgx.Conn, condition string) {
	t.Helper()
	require.Eventually(t, func() (holds bool) {
		return conn.QueryRow(t.Context(), "select "+condition).Scan(&holds) == nil && holds
	}, 90*time.Second, 50*time.Millisecond, condition)
}
