package pgtest

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/namespace"
	"waggle/internal/storage/pgconnect"
)

// schemaVariable makes InSchema the default of every test database:
//
//	PGTEST_SCHEMA=other go test ./feature/kv
const schemaVariable = "PGTEST_SCHEMA"

// InSchema puts the installation into another schema. The database then has no schema waggle, so a statement that is
// not rewritten fails. The database's URLs carry the name to everything that is opened with them.
func InSchema(name string) Option { return func(o *options) { o.schema = name } }

// URLIn returns the URL of another installation in a database that was made for the default schema.
func (d *Database) URLIn(t testing.TB, schema string) string {
	t.Helper()
	name, err := namespace.Parse(schema)
	require.NoError(t, err, "schema name")
	return name.InURL(d.URL)
}

// Connect is pgx.Connect for a test's own SQL, which names the schema waggle and is rewritten like the broker's.
func Connect(ctx context.Context, url string) (*pgx.Conn, error) {
	settings, err := pgconnect.Parse(url)
	if err != nil {
		return nil, err
	}
	return pgconnect.Connect(ctx, settings)
}
