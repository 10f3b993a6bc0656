package pgconnect_test

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
)

func TestAFailedLookupNamesNoPartOfAPassword(t *testing.T) {
	t.Parallel()
	settings, err := pgconnect.Parse("postgres://app:Toast@Marmalade/Quince@db.test")
	require.NoError(t, err, "this could be a database called Quince@db.test")
	settings.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return nil, &net.DNSError{Err: "no such host", Name: host}
	}

	_, err = pgconnect.Connect(t.Context(), settings)
	require.ErrorContains(t, err, "no such host")
	require.ErrorContains(t, err, "@ as %40")
	require.NotRegexp(t, "Toast|Marmalade|Quince", err.Error())
}

func TestAURLInALibpqVariableIsRefused(t *testing.T) {
	t.Setenv("PGDATABASE", "postgres://app:Toast@db.test/shop")
	_, err := pgconnect.Parse("")
	require.ErrorContains(t, err, "PGDATABASE")
	require.NotContains(t, err.Error(), "Toast")
}
