package inbox_test

import (
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/stdlib"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client/inbox"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// With the default names, the worker runs the five published SQL files unchanged.
func TestInboxEffectsCommitOnceAndInOrder(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.Connections(t, database, 1)[0]
	testkit.RunSQL(t, conn, testkit.Shell{T: t}.Run(0, "", "inbox ddl")+`create table effect (n serial, value text)`)
	url := testkit.StartCluster(t, database, 1, testkit.ConnectorsFile(t, `
sources: {hook: {type: http, consumption: pull}}
destinations: {copy: {type: inbox, queue: q}}`))[0].URL
	for _, status := range []int{202, 200} {
		for _, value := range []string{"panic", "stolen", "dead", "plain"} {
			require.Equal(
				t,
				status,
				testkit.PostInbound(
					t,
					url+"/inbox/hook",
					strconv.Quote(value),
					"Idempotency-Key",
					value,
					"X-Message-Key",
					"k",
				),
			)
		}
	}
	testkit.Shell{T: t, URL: url}.Run(0, `"queued"`, "push q")
	db := stdlib.OpenDB(*conn.Config())
	defer db.Close()
	ctx, stop := context.WithCancel(t.Context())
	var running errgroup.Group
	defer func() { stop(); assert.NoError(t, running.Wait()) }()
	config := inbox.Config{
		Source:      "hook",
		Concurrency: 3,
		Lease:       time.Hour,
		RetryDelay:  time.Millisecond,
		Logger:      slog.New(slog.DiscardHandler),
	}
	running.Go(func() error {
		return inbox.Run(ctx, db, config, func(ctx context.Context, tx *sql.Tx, m inbox.Message[string]) error {
			_, err := tx.ExecContext(ctx, `insert into effect (value) values ($1)`, fmt.Sprint(m.Value, m.Attempt))
			switch fmt.Sprint(m.Value, m.Attempt) {
			case "panic0":
				panic("first attempt")
			case "stolen0":
				_, err = db.Exec(`update inbox set claim_token = gen_random_uuid(), lease_expires_at = now() where id = $1`, m.ID)
			case "dead0":
				return inbox.ErrPermanent
			}
			return err
		})
	})
	testkit.AwaitSQL(t, conn, `string_agg(value, ' ' order by n) = 'panic1 stolen1 plain0' from effect`)
	testkit.AwaitSQL(
		t,
		conn,
		`string_agg(state, ' ' order by created_at) = 'processed processed dead processed pending' from inbox`,
	)
}
