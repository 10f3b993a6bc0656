package pgsettings_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/pg/internal/pgsettings"
	"waggle/pg/pgtest"
)

func TestCheckAcceptsOnlyEncodingsThatStoreTextCorrectly(t *testing.T) {
	t.Parallel()
	var sample strings.Builder
	for r := rune(1); r <= 0x10ffff; r += 1 + r/256 {
		sample.WriteRune(r)
	}
	db := pgtest.New(t, pgtest.Empty())
	admin := connect(t, db.SuperURL)
	for server, clients := range map[string]string{
		"UTF8": "UTF8 SQL_ASCII LATIN1 LATIN2 LATIN3 LATIN4 LATIN5 LATIN6 LATIN7 LATIN8 LATIN9 LATIN10 " +
			"ISO_8859_5 ISO_8859_7 KOI8R KOI8U WIN866 WIN1250 WIN1251 WIN1252 WIN1256 SJIS GBK",
		"SQL_ASCII": "SQL_ASCII UTF8 WIN1252 SJIS",
		"WIN1252":   "WIN1252 UTF8 SQL_ASCII",
		"EUC_JP":    "EUC_JP UTF8 SQL_ASCII",
	} {
		name := strings.ToLower(fmt.Sprintf("encoding_%d_%s", admin.PgConn().PID(), server))
		_, err := admin.Exec(t.Context(), fmt.Sprintf("create database %s template template0 locale 'C' encoding '%s'", name, server))
		require.NoError(t, err)
		t.Cleanup(func() {
			_, err := admin.Exec(context.Background(), "drop database "+name+" with (force)")
			require.NoError(t, err)
		})
		conn := connect(t, db.SuperURL, pgsettings.Configure, func(c *pgx.ConnConfig) { c.Database = name })
		for client := range strings.FieldsSeq(clients) {
			text(t, conn, fmt.Sprintf("select set_config('client_encoding', '%s', false)", client))
			var echo string
			err := conn.QueryRow(t.Context(), "select $1::text", sample.String()).Scan(&echo)
			preserved := err == nil && echo == sample.String()
			problem, err := pgsettings.Check(t.Context(), conn)
			require.NoError(t, err)
			require.Equal(t, !preserved, strings.Contains(problem.Reason, "cannot store"), "%s on %s", client, server)

			correct := []string{"UTF8", "SQL_ASCII"}
			accepted := slices.Contains(correct, client) && slices.Contains(correct, server)
			require.Equal(t, !accepted, problem.Fatal, "%s on %s", client, server)
		}
	}
}

func TestNamesStoredUnderAnotherClientEncodingStayReachable(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	_, err := connect(t, db.SuperURL).Exec(t.Context(), "alter database "+pgx.Identifier{db.Name}.Sanitize()+" set client_encoding = WIN1252")
	require.NoError(t, err)
	// Release 0.2.0 connects without Configure.
	id := text(t, connect(t, db.URL), "insert into waggle.queue (tenant, name) values (gen_random_uuid(), 'café') returning id::text")

	conn := connect(t, db.URL, pgsettings.Configure)
	require.Equal(t, id, text(t, conn, "select id::text from waggle.queue where name = 'café'"))
	problem, err := pgsettings.Check(t.Context(), conn)
	require.NoError(t, err)
	require.False(t, problem.Fatal)
	require.Contains(t, problem.Reason, "client_encoding WIN1252")
	require.Contains(t, problem.Remedy, "client_encoding=UTF8")
}
