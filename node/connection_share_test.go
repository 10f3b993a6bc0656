package node_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestBrokersDivideTheLimitOfTheirDatabase(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	database.Administer(t, fmt.Sprintf("alter database %q connection limit 40", database.Name))
	start := func(name string, settings ...string) *testkit.Member {
		m := testkit.NewMember(t, name, database.URL, settings...)
		m.Restart(t)
		return m
	}

	first := testkit.Cluster{start("first")}
	first.AwaitShares(t, 32)
	capped := start("capped", "WAGGLE_MAX_CONNECTIONS=5")
	first.AwaitShares(t, 27)
	large := start("large", "WAGGLE_POOL=30")
	require.Contains(t, first[0].Log.Await(t, "WG0120"), `"required":52`)
	first.AwaitShares(t, 5)
	testkit.Cluster{capped, large}.AwaitShares(t, 0)
	testkit.SendAndWork(t, testkit.NewClient(t, first[0].URL), testkit.NewClient(t, capped.URL), "q")
}
