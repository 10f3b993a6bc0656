package pgtest

import (
	"net/url"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

func TestQuickSecretsStillRefuseAWrongPassword(t *testing.T) {
	t.Parallel()
	// Another checkout may have made the roles of the shared server.
	database := New(t, On(NewServer(t, nil)), Empty())
	const quick = "select starts_with(rolpassword, 'SCRAM-SHA-256$1:') from pg_authid where rolname = $1"

	for _, address := range []string{database.URL, database.SuperURL} {
		role := one[string](t, open(t, address), "select current_user::text")
		require.True(t, one[bool](t, open(t, database.SuperURL), quick, role), role)

		wrong := edit(address, func(u *url.URL) { u.User = url.UserPassword(role, "wrong") })
		_, err := pgx.Connect(t.Context(), wrong)
		require.ErrorContains(t, err, "28P01")
	}
}
