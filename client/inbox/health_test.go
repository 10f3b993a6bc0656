package inbox_test

import (
	"context"
	"database/sql"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/require"

	"waggle/client/inbox"
	"waggle/internal/testkit"
)

const hideRows = `alter table inbox enable row level security, force row level security`

// logLines passes a logger's lines to a test, and drops those that it does not read in time.
type logLines chan string

func (l logLines) Write(line []byte) (int, error) {
	select {
	case l <- string(line):
	default:
	}
	return len(line), nil
}

func (l logLines) await(t *testing.T, text string) string {
	timeout := time.After(testkit.Timeout)
	for {
		select {
		case line := <-l:
			if strings.Contains(line, text) {
				return line
			}
		case <-timeout:
			require.FailNow(t, "nothing was logged", text)
		}
	}
}

// runLogged runs a worker that completes every row, until the test ends.
func runLogged(t *testing.T, conn *pgx.Conn) logLines {
	lines := make(logLines, 100)
	config := inbox.Config{
		Source:       "s",
		PollInterval: time.Millisecond,
		Logger:       slog.New(slog.NewTextHandler(lines, nil)),
	}
	db := stdlib.OpenDB(*conn.Config())

	done := make(chan error, 1)
	go func() { done <- inbox.Run(t.Context(), db, config, complete) }()
	t.Cleanup(func() {
		require.NoError(t, <-done)
		require.NoError(t, db.Close())
	})
	return lines
}

func complete(context.Context, *sql.Tx, inbox.Message[int]) error { return nil }

func TestAWorkerRefusesATableWhoseRowsAreAllHidden(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	testkit.RunSQL(t, conn, hideRows)
	db := stdlib.OpenDB(*conn.Config())
	defer func() { require.NoError(t, db.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	err := inbox.Run(ctx, db, inbox.Config{Source: "s"}, complete)
	require.ErrorContains(t, err, "row-level security on table inbox hides all rows")
	require.ErrorContains(t, err, "create policy")
}

func TestAWorkerRunsUnderAPolicyAndLogsWhenRowsBecomeHidden(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	fill(t, conn, "1")
	testkit.RunSQL(t, conn, hideRows+`; create policy everything on inbox using (true)`)
	lines := runLogged(t, conn)
	testkit.AwaitSQL(t, conn, `state = 'processed' from inbox`)

	testkit.RunSQL(t, conn, `alter policy everything on inbox using (source = current_setting('app.source', true))`)
	require.Contains(t, lines.await(t, "row-level security"), "create policy")
}

func TestAWorkerRecoversAfterTheDatabaseWasReadOnly(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	database := pgx.Identifier{conn.Config().Database}.Sanitize()
	fill(t, conn, "1")
	lines := runLogged(t, conn)
	testkit.AwaitSQL(t, conn, `state = 'processed' from inbox`)

	testkit.RunSQL(t, conn, `alter database `+database+` set default_transaction_read_only = on`)
	testkit.RunSQL(t, conn, `select pg_terminate_backend(pid) from pg_stat_activity
		where datname = current_database() and usename = current_user and pid <> pg_backend_pid()`)
	lines.await(t, "25006")

	testkit.RunSQL(t, conn, `alter database `+database+` reset default_transaction_read_only`)
	fill(t, conn, "2")
	testkit.AwaitSQL(t, conn, `state = 'processed' from inbox`)
}

func TestAWorkerProcessesOtherColumnTypes(t *testing.T) {
	t.Parallel()
	conn := newInbox(t)
	testkit.RunSQL(t, conn, `alter table inbox drop column id, add column id bigserial primary key,
			alter aggregate_id type uuid using null, alter idempotency_key type bigint using null,
			alter headers drop not null;
		insert into inbox (source, idempotency_key, aggregate_id, payload, headers)
		values ('s', 1, gen_random_uuid(), '0', null), ('s', 2, null, '0', '{}')`)

	runLogged(t, conn)
	testkit.AwaitSQL(t, conn, `bool_and(state = 'processed') from inbox`)
}
