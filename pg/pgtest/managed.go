package pgtest

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Administer runs SQL statements in the database as the superuser.
func (d *Database) Administer(t testing.TB, sql string) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // also runs in cleanups
	conn, err := Connect(ctx, d.SuperURL)
	require.NoError(t, err)
	defer conn.Close(ctx)
	_, err = conn.Exec(ctx, sql)
	require.NoError(t, err, sql)
}

// Revoke takes the privilege to execute every function of that name from ordinary roles, in this database.
func (d *Database) Revoke(t testing.TB, function string) {
	t.Helper()
	d.Administer(t, fmt.Sprintf(`do $$ declare f regprocedure; begin
		for f in select oid from pg_proc where proname = '%s' loop
			execute format('revoke execute on function %%s from public', f);
		end loop; end $$`, function))
}

// NewLogin creates a member of Role with the given settings, each "name = value", and returns its name and URL.
func (d *Database) NewLogin(t testing.TB, settings ...string) (name, address string) {
	t.Helper()
	name = "login_" + strings.ToLower(rand.Text())
	d.Administer(t, fmt.Sprintf("create role %s login password '%[1]s' in role %s", name, Role))
	t.Cleanup(func() { d.Administer(t, fmt.Sprintf("drop owned by %s; drop role %[1]s", name)) })
	for _, setting := range settings {
		d.Administer(t, fmt.Sprintf("alter role %s set %s", name, setting))
	}
	return name, edit(d.URL, func(u *url.URL) { u.User = url.UserPassword(name, name) })
}

// SimulateAurora makes the WAL functions fail in this database, as they are reported to on Amazon Aurora.
func (d *Database) SimulateAurora(t testing.TB) {
	t.Helper()
	for function, code := range map[string]string{"pg_current_wal_lsn": "55000", "pg_last_wal_replay_lsn": "0A000"} {
		// CREATE OR REPLACE would keep the OID, by which the server calls its built-in code.
		d.Administer(t, fmt.Sprintf(`alter function pg_catalog.%s() rename to original_%[1]s;
			create function pg_catalog.%[1]s() returns pg_lsn language plpgsql
			as $$ begin raise '%[1]s is unavailable' using errcode = '%s'; end $$`, function, code))
	}
}
