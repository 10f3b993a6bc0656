package upgrade

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestThePlanNamesWhatTheNewBrokersWouldRefuse(t *testing.T) {
	t.Parallel()
	const remote, local = "http://192.0.2.1:6632", "http://127.0.0.1:6632"
	open, closed := map[string]bool{"0.7.0": true}, map[string]bool{"0.7.0": false}
	some := []string{"x"}
	for name, row := range map[string]struct {
		url                 string
		access              Access
		obstacles, warnings string
	}{
		"open to other hosts": {remote, Access{Anonymous: open}, "[anonymous]", "[]"},
		"opted out":           {remote, Access{Anonymous: open, HasKeys: true, AllowAnonymous: true}, "[]", "[]"},
		"like Queen":          {remote, Access{Anonymous: open, StrictQueen: true}, "[]", "[anonymous]"},
		"on loopback":         {local, Access{Anonymous: open, OpenSources: some}, "[]", "[anonymous]"},
		"ignoring keys":       {local, Access{Anonymous: open, HasKeys: true}, "[anonymous]", "[]"},
		"unreachable":         {remote, Access{OpenSources: some}, "[]", "[anonymous credentials]"},
		"authenticated":       {remote, Access{Anonymous: closed, HasKeys: true}, "[]", "[credentials]"},
		"an open source":      {remote, Access{Anonymous: closed, OpenSources: some}, "[credentials]", "[credentials]"},
		"a refused connector": {
			remote, Access{Anonymous: open, AllowAnonymous: true, ConnectorErrors: some}, "[]", "[connectors]",
		},
		"an unchecked claim": {
			remote, Access{Anonymous: closed, UncheckedClaims: some}, "[credentials]", "[credentials]",
		},
	} {
		facts := cluster(t, 32, 32, "0.7.0")
		facts.Status.Brokers[0].HTTP = row.url
		facts.Access = row.access

		plan := Make(facts, ThisBuild("0.8.0"))
		require.Equal(t, row.obstacles, noticeNames(plan.Obstacles), name)
		access := slices.DeleteFunc(slices.Clone(plan.Warnings), func(n Notice) bool { return n.Name == "fields" })
		require.Equal(t, row.warnings, noticeNames(access), name)
		require.Equal(t, row.access.StrictQueen, len(access) == len(plan.Warnings), name)
	}

	stopped := Make(cluster(t, 32, 32), ThisBuild("0.8.0"))
	require.Equal(t, "[anonymous credentials fields]", noticeNames(stopped.Warnings))
	require.Empty(t, Make(cluster(t, 32, 32, "0.8.0"), ThisBuild("0.8.0")).Warnings)
}

func noticeNames(notices []Notice) string {
	var names []string
	for _, notice := range notices {
		names = append(names, notice.Name)
	}
	return fmt.Sprint(names)
}
