package faketime_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/faketime"
)

func connect(t *testing.T, server *faketime.Server) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), server.SuperURL())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(t.Context()) })
	return conn
}

func TestOpenSessionsSeeEachStepAtOnce(t *testing.T) {
	server := faketime.NewServer(t)
	conn := connect(t, server)

	for _, offset := range []time.Duration{0, 8 * time.Hour, -400 * 24 * time.Hour, 4 * time.Second, 0} {
		server.SetClock(t, offset)

		before := time.Now().Truncate(time.Microsecond)
		var now time.Time
		require.NoError(t, conn.QueryRow(t.Context(), "select clock_timestamp()").Scan(&now))
		require.WithinRange(t, now.Add(-offset), before, time.Now())
	}
}

// PostgreSQL reads the clock in the signal handler of its timeouts, so reading it must not allocate memory.
// Compiling a regular expression keeps the session inside malloc when the signal arrives.
func TestTimeoutsDoNotCrashTheServer(t *testing.T) {
	server := faketime.NewServer(t)
	conn := connect(t, server)
	_, err := conn.Exec(t.Context(), "set statement_timeout = '1ms'")
	require.NoError(t, err)

	const queryCanceled = "57014"
	for i := range 1000 {
		query := fmt.Sprintf("select 1 from generate_series(1, 3000) g where 'a' ~ ('(a|%d)[0-9]{1,40}x' || g)", i)
		_, err := conn.Exec(t.Context(), query)

		var failure *pgconn.PgError
		require.ErrorAs(t, err, &failure, "statement %d", i)
		require.Equal(t, queryCanceled, failure.Code, "statement %d", i)
	}
}
