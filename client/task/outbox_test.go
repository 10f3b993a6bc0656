package task_test

import (
	"context"
	"database/sql"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/client/outbox"
	"waggle/client/task"
	"waggle/engine"
	"waggle/engine/enginetest"
	"waggle/feature/connector"
	"waggle/internal/storage/usertable"
	"waggle/internal/testkit"
	"waggle/node"
)

// checkDelayedOutboxJobs sends a job for now, one for soon and one for later through the app's table.
func checkDelayedOutboxJobs(t *testing.T, app *task.App, conn *pgx.Conn, table string) {
	ran := make(chan string, 3)
	sender := outbox.ForTask(task.Define(app, "note", func(ctx context.Context, _ number) (task.None, error) {
		ran <- task.Current(ctx).Tags["when"]
		return task.None{}, nil
	}))
	key := uuid.NewString()

	tx := must(conn.Begin(t.Context()))
	send := func(when string, delay time.Duration) {
		options := []task.SendOption{task.WithKey(key), task.WithTag("when", when), task.WithDelay(delay)}
		require.NoError(t, sender.Send(t.Context(), tx, number{}, options...))
	}
	send("later", 90*24*time.Hour)
	send("now", 0)
	send("soon", time.Millisecond)
	require.NoError(t, tx.Commit(t.Context()))
	work(t, app)

	testkit.Eventually(t, "two jobs run", func() bool { return len(ran) >= 2 })
	require.ElementsMatch(t, []string{"now", "soon"}, []string{<-ran, <-ran})
	var seconds float64
	delay := "select extract(epoch from max(scheduled_at - created_at))::float8 from " + table + " where key = $1"
	require.NoError(t, conn.QueryRow(t.Context(), delay, key).Scan(&seconds))
	require.InDelta(t, 90*24*3600, seconds, 60)
}

func TestADelayedJobWaitsInTheBuiltInOutbox(t *testing.T) {
	t.Parallel()
	app := newApp(uuid.NewString(), broker.Client())
	checkDelayedOutboxJobs(t, app, testkit.ConnectTo(t, broker.DatabaseURL), "waggle.outbox")
}

func TestAnAppSendsThroughItsOwnOutbox(t *testing.T) {
	t.Parallel()
	conn := testkit.ConnectTo(t, broker.DatabaseURL)
	must(conn.Exec(t.Context(), must(usertable.New(usertable.Outbox, "public.Own jobs", nil)).DDL()))
	const connectors = "outboxes:\n  own: {databaseUrl: %q, table: public.Own jobs}\n"
	setting := testkit.ConnectorsFile(t, connectors, broker.DatabaseURL)
	file, problems := connector.Load(strings.TrimPrefix(setting, "WAGGLE_CONNECTORS="), os.Getenv)
	require.Empty(t, problems)
	relaying := enginetest.New(t, func(config *engine.Config) {
		config.Configure = func(settings *node.Config) { settings.Connectors = file }
	})

	app := task.NewApp("shop", task.Config{Client: relaying.Client(), Logger: silent, Outbox: "public.Own jobs"})
	checkDelayedOutboxJobs(t, app, conn, `"Own jobs"`)
}

func TestAMissingOutboxNamesTheRemedy(t *testing.T) {
	t.Parallel()
	db := must(sql.Open("pgx", broker.DatabaseURL))
	defer func() { require.NoError(t, db.Close()) }()
	app := task.NewApp("shop", task.Config{Outbox: "a; drop table b"})
	own := outbox.ForTask(task.Remote[number, int](app, "double"))

	for remedy, send := range map[string]func(*sql.Tx) error{
		"database; create a table with `waggle outbox ddl`": func(tx *sql.Tx) error {
			return own.SendSQL(t.Context(), tx, number{})
		},
		"--schema; or create a table": func(tx *sql.Tx) error {
			return own.InSchema("other").SendSQL(t.Context(), tx, number{})
		},
		"use the brokers' database": func(tx *sql.Tx) error {
			return outbox.NewStream[int]("q").InSchema("other").SendSQL(t.Context(), tx, 1)
		},
	} {
		tx := must(db.BeginTx(t.Context(), nil))
		err := send(tx)
		require.NoError(t, tx.Rollback())
		require.ErrorContains(t, err, remedy)
		require.ErrorAs(t, err, new(*pgconn.PgError))
	}

	require.ErrorContains(t, own.SendSQL(t.Context(), nil, number{}, task.WithUnique("a")), "whose handler submits")
	for _, table := range []string{"a.b.c", "a.", `"a"`, "a\x00", strings.Repeat("a", 64)} {
		require.Panics(t, func() { task.NewApp("shop", task.Config{Outbox: table}) }, table)
	}
}
