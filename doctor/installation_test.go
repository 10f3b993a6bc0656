package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/node"
	"waggle/pg/pgtest"
)

func TestBrokerOfAnotherSchemaIsReported(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized(), pgtest.InSchema(""))
	urls := startBrokers(t, database.URL, func(c *node.Config) { c.Schema = "orders" })
	config := Config{URLs: urls, LookAtDatabase: true, DirectURL: database.URL}
	saying(t, config, "other-installation", "schema waggle")

	config.Schema = "orders"
	report, err := Examine(t.Context(), config)
	require.NoError(t, err)
	require.True(t, report.Database)
	require.False(t, report.Has("other-installation"))
}
