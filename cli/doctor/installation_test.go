package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/porttest"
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

func TestABrokerOnAPhysicalCopyWithTheOriginalsAddress(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary))
	original := startBrokers(t, database.URL, asIs)[0]
	standby := pgtest.NewStandby(t, primary)
	standby.Promote()

	listen := fmt.Sprint("127.0.0.1:", porttest.Port(t))
	startBrokers(t, database.On(standby.Server), func(c *node.Config) {
		c.Name, c.Listen, c.HTTPAdvertise = "staging", listen, strings.TrimPrefix(original, "http://")
	})
	config := Config{URLs: []string{"http://" + listen}, DirectURL: database.On(standby.Server)}
	saying(t, config, "unregistered-peer", "broker-1")
	saying(t, config, "wrong-address", "staging advertises "+original)
}
