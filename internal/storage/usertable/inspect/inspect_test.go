package inspect_test

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable/inspect"
	"waggle/pg/pgtest"
)

const table = `"My %s 'Events"`

// session is a superuser's connection. Each case runs in a transaction that is rolled back, roles included.
type session struct{ *pgx.Conn }

func newSession(t *testing.T) session {
	conn, err := pgx.Connect(t.Context(), pgtest.New(t, pgtest.Empty()).SuperURL)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return session{conn}
}

func (s session) exec(t *testing.T, script string) {
	t.Helper()
	script = strings.NewReplacer("$table", table, "$role", `"Relay `+s.Config().Database+`"`).Replace(script)
	_, err := s.Exec(t.Context(), script)
	require.NoError(t, err, script)
}

func (s session) query(ctx context.Context, statement string, args ...any) (string, error) {
	var text string
	err := s.QueryRow(ctx, statement, args...).Scan(&text)
	return text, err
}

// remedy returns the SQL in a problem's text, if there is any.
func remedy(problem error) string {
	_, script, _ := strings.Cut(problem.Error(), "run: ")
	return script
}

func TestAccessFindsWhatHidesRows(t *testing.T) {
	t.Parallel()
	s := newSession(t)
	s.exec(t, `create table $table (id uuid not null, tenant text, shard int, sent_at timestamptz, body jsonb)`)
	const (
		policy   = `create policy p on $table `
		tenant   = `tenant = current_setting('app.tenant', true)`
		hidesAll = "hides all rows"
		hides    = "hides rows"
	)

	for name, test := range map[string]struct{ setup, want string }{
		"row-level security is off": {`alter table $table disable row level security`, ""},
		"the role has BYPASSRLS":    {`alter role $role bypassrls`, ""},
		"the role owns the table":   {`alter table $table owner to $role`, ""},
		"a policy admits everything": {
			policy + `using (` + tenant + `); create policy q on $table to $role using (true)`, "",
		},
		"a policy names the role": {policy + `using (current_user like 'Relay %' or ` + tenant + `)`, ""},
		"a policy is always met":  {policy + `using ($table.id is not null)`, ""},
		"a policy applies only with a tenant": {
			policy + `using (current_setting('app.tenant', true) is null or ` + tenant + `)`, "",
		},
		"a policy is inherited": {`grant pg_monitor to $role;` + policy + `to pg_monitor using (true)`, ""},

		"there is no policy":           {``, hidesAll},
		"it is forced on the owner":    {`alter table $table owner to $role, force row level security`, hidesAll},
		"the policy is another role's": {policy + `to pg_monitor using (true)`, hidesAll},
		"only reading is allowed":      {policy + `for select using (true)`, "no policy allows it to update"},
		"deleting is not allowed": {
			policy + `for select using (true); create policy q on $table for update using (true)`, "to delete",
		},
		"a policy selects a tenant":    {policy + `using (` + tenant + `)`, hides},
		"a policy admits shared rows":  {policy + `using (tenant is null or ` + tenant + `)`, hides},
		"a policy rejects shared rows": {policy + `using (shard is not null)`, hides},
		"a restrictive policy applies": {
			policy + `using (true); create policy q on $table as restrictive using (shard = 1)`, "restrictive policy q",
		},
		"a privilege is missing": {
			`alter table $table disable row level security; revoke update, delete on $table from $role`,
			"grant update, delete on",
		},
		"the session is read-only": {`set transaction read only`, "is read-only"},
	} {
		t.Run(name, func(t *testing.T) {
			check := func() error {
				s.exec(t, `set local role $role`)
				defer s.exec(t, `reset role`)
				return inspect.Access(t.Context(), s.query, table, inspect.Select, inspect.Update, inspect.Delete)
			}
			defer s.exec(t, `rollback`)
			s.exec(t, `begin; create role $role; grant all on $table to $role;
				alter table $table enable row level security;`+test.setup)

			err := check()
			if test.want == "" {
				require.NoError(t, err)
				return
			}
			require.ErrorAs(t, err, new(*inspect.Problem))
			require.ErrorContains(t, err, test.want)

			if script := remedy(err); script != "" {
				s.exec(t, script)
				require.NoError(t, check())
			}
		})
	}
}

func TestSequenceFindsWhatReordersRows(t *testing.T) {
	t.Parallel()
	s := newSession(t)

	for name, test := range map[string]struct{ setup, want string }{
		"an identity":    {`create table $table ("N" bigint generated always as identity)`, ""},
		"another column": {`create table $table ("N" serial, m int generated always as identity (cache 20))`, ""},
		"a cached identity": {
			`create table $table ("N" bigint generated always as identity (cache 20))`, "CACHE 20",
		},
		"a descending one": {
			`create table $table ("N" int generated always as identity (increment -1))`, "counts down",
		},
		"a sequence by itself": {
			`create sequence "S" cache 5; create table $table ("N" int default nextval('"S"'))`, "CACHE 5",
		},
	} {
		t.Run(name, func(t *testing.T) {
			defer s.exec(t, `rollback`)
			s.exec(t, `begin;`+test.setup)

			err := inspect.Sequence(t.Context(), s.query, table, "N")
			if test.want != "" {
				require.ErrorContains(t, err, test.want)
				s.exec(t, remedy(err))
				err = inspect.Sequence(t.Context(), s.query, table, "N")
			}
			require.NoError(t, err)
		})
	}
}
