package pgtest

import (
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/retry"
)

// resetTimeout bounds the attempt to reuse a database.
const resetTimeout = 20 * time.Second

var (
	//go:embed sql/changed.sql
	changedSQL string
	//go:embed sql/plan_reset.sql
	planResetSQL string
)

var errChanged = errors.New("the test changed more than rows")

// checkout says which database a test got, and when.
type checkout struct {
	oid uint32
	at  time.Time
}

// storeResetPlan records how to reset the copies of a template, which must be complete and allow connections.
func storeResetPlan(ctx context.Context, adminURL, template string) error {
	conn, err := pgx.Connect(ctx, withDatabase(adminURL, template))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()

	_, err = conn.Exec(ctx, planResetSQL)
	return err
}

// sparePrefix begins the names of a template's copies that are ready for another test.
func sparePrefix(template string) string { return template + "_spare_" }

// takeSpare gives a spare copy of the template this name, and reports whether there was one.
func takeSpare(t testing.TB, admin *pgx.Conn, name, template string) bool {
	t.Helper()
	const list = "select array(select datname::text from pg_database where starts_with(datname, $1) order by random())"
	var spares []string
	require.NoError(t, admin.QueryRow(t.Context(), list, sparePrefix(template)).Scan(&spares), "list spare databases")

	for _, spare := range spares {
		// If several tests rename the same database, only one succeeds.
		if rename(t.Context(), admin, spare, name) == nil {
			return true
		}
	}
	return false
}

// makeSpare offers a finished test's database to later tests. After an error, the caller must drop the database, whose
// name is then name or resettingName(name).
func makeSpare(ctx context.Context, admin *pgx.Conn, adminURL, name, template string, taken checkout) error {
	const read = "select shobj_description(oid, 'pg_database') from pg_database where datname = $1"
	var plan string
	if err := admin.QueryRow(ctx, read, template).Scan(&plan); err != nil {
		return fmt.Errorf("read reset plan: %w", err)
	}

	// PostgreSQL renames only a database without sessions, and the test's clients cannot find it afterwards.
	resetting := resettingName(name)
	if err := rename(ctx, admin, name, resetting); err != nil {
		return err
	}
	if err := reset(ctx, withDatabase(adminURL, resetting), plan, taken); err != nil {
		return err
	}
	if err := endSessions(ctx, admin, resetting); err != nil {
		return err
	}
	return rename(ctx, admin, resetting, sparePrefix(template)+rand.Text()[:12])
}

func resettingName(name string) string { return name + "_reset" }

// reset runs the plan in a database that a test has used, or returns errChanged.
func reset(ctx context.Context, url, plan string, taken checkout) error {
	ctx, cancel := context.WithTimeout(ctx, resetTimeout)
	defer cancel()
	conn, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()

	var changed bool
	if err := conn.QueryRow(ctx, changedSQL, Role, taken.at, taken.oid).Scan(&changed); err != nil {
		return fmt.Errorf("check for changes: %w", err)
	}
	if changed {
		return errChanged
	}

	// This session must report its own activity before the counters are cleared.
	for _, statement := range []string{plan, "select pg_stat_force_next_flush()", "select pg_stat_reset()"} {
		if _, err := conn.Exec(ctx, statement); err != nil {
			return fmt.Errorf("reset: %w", err)
		}
	}
	return nil
}

func rename(ctx context.Context, admin *pgx.Conn, from, to string) error {
	_, err := admin.Exec(ctx, "alter database "+quote(from)+" rename to "+quote(to))
	return err
}

// endSessions terminates the current sessions of a database and waits for them. It polls, because each of PostgreSQL's
// own waits lasts at least 100 ms.
func endSessions(ctx context.Context, admin *pgx.Conn, name string) error {
	const terminate = `with sessions as materialized (
			select pid, pg_terminate_backend(pid) from pg_stat_activity
			where datname = $1 and ($2::int[] is null or pid = any ($2)))
		select array(select pid from sessions)`

	var remaining []int32
	delays := retry.Policy{Initial: 2 * time.Millisecond, Max: 50 * time.Millisecond}.Start()
	for {
		if err := admin.QueryRow(ctx, terminate, name, remaining).Scan(&remaining); err != nil {
			return err
		}
		if len(remaining) == 0 {
			return nil
		}
		if err := delays.Wait(ctx); err != nil {
			return err
		}
	}
}
