// Package reigntest gives the tests of SQL packages a database in which they lead, without a broker or a session.
package reigntest

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// Reign is a database and the fence of its leader.
type Reign struct {
	*testing.T
	// DB is closed when the test ends.
	DB *pg.DB
	// Fenced belongs to the last leader of Enthrone.
	Fenced *pg.Fenced
}

// Open returns the pools of a database, which are closed when the test ends.
func Open(t *testing.T, url string) *pg.DB {
	t.Helper()
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(t.Context(), pg.Config{URL: url, MaxConns: 8, ApplicationName: "test", Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)
	return db
}

// New creates a database that has a leader.
func New(t *testing.T) *Reign {
	t.Helper()
	r := &Reign{T: t, DB: Open(t, pgtest.New(t).URL)}
	r.Enthrone(uuid.New())
	return r
}

// Enthrone begins the term of another leader.
func (r *Reign) Enthrone(startID uuid.UUID) {
	r.Helper()
	const bump = `update waggle.leader set epoch = epoch + 1, start_id = $1, name = 'test', since = clock_timestamp()
		returning epoch, left(pg_walfile_name(pg_current_wal_lsn()), 8)`
	reign := pg.Reign{StartID: startID}
	r.QueryRow(bump, []any{&reign.Epoch, &reign.Timeline}, startID)
	r.Fenced = r.DB.Fenced(reign)
}

// Exec runs a statement that must succeed.
func (r *Reign) Exec(sql string, args ...any) {
	r.Helper()
	_, err := r.DB.Pool().Exec(r.Context(), sql, args...)
	require.NoError(r, err)
}

// QueryRow scans the first row of a query.
func (r *Reign) QueryRow(sql string, into []any, args ...any) {
	r.Helper()
	require.NoError(r, r.DB.Pool().QueryRow(r.Context(), sql, args...).Scan(into...))
}

// Count counts rows. The text begins with "from".
func (r *Reign) Count(sql string, args ...any) (n int) {
	r.Helper()
	r.QueryRow("select count(*) "+sql, []any{&n}, args...)
	return n
}
