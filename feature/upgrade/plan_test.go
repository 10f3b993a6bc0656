package upgrade

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/compat"
	"waggle/pg/schema"
)

// cluster returns the facts of a database at a schema version and a floor, with a broker of each release.
func cluster(t *testing.T, current, floor int, releases ...string) *Facts {
	status := &schema.Status{
		Database: schema.DatabaseStatus{Current: current, Floor: floor, RecordFloor: 1},
		Build:    schema.BuildStatus{Version: "0.7.0", Knows: schema.BuildKnows},
	}
	for _, step := range schema.Steps() {
		switch build := &status.Build; {
		case step.Scope != schema.System || step.Version <= current:
		case step.RaisesFloor && !step.Required || len(build.PendingFinalize) > 0:
			build.PendingFinalize = append(build.PendingFinalize, step.Version)
		default:
			build.Pending = append(build.Pending, step.Version)
		}
	}

	for _, release := range releases {
		isRelease := func(r schema.Release) bool { return compat.Compare(r.Version, release) == 0 }
		build := schema.Releases[slices.IndexFunc(schema.Releases, isRelease)]
		status.Brokers = append(status.Brokers, schema.Member{Name: release, Version: release, Knows: build.Knows})
	}
	return &Facts{Status: status}
}

func TestTheStepsDependOnWhereTheClusterStands(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		facts     *Facts
		to, steps string
		rollback  bool
	}{
		"an additive release":    {cluster(t, 26, 26, "0.5.0"), "0.6.0", "backup replace", false},
		"the previous release":   {cluster(t, 27, 26, "0.6.0"), "0.7.0", "backup replace finalize", false},
		"a skipped release":      {cluster(t, 20, 16, "0.4.0"), "0.6.0", "backup replace finalize", false},
		"half way":               {cluster(t, 22, 16, "0.4.0", "0.7.0"), "0.7.0", "replace finalize", false},
		"stopped brokers":        {cluster(t, 26, 26), "0.7.0", "backup start finalize", false},
		"no migration at start":  {cluster(t, 26, 26, "0.6.0"), "0.6.0", "up", false},
		"a patch release":        {cluster(t, 27, 26, "0.6.0"), "0.6.1", "backup replace", false},
		"a series":               {cluster(t, 27, 26, "0.6.1"), "0.6", "", false},
		"a rolling rollback":     {cluster(t, 28, 26, "0.7.0"), "0.6.0", "backup replace", true},
		"a locked-out release":   {cluster(t, 32, 32, "0.7.0"), "0.6.0", "backup stop down start", true},
		"brokers on either side": {cluster(t, 28, 26, "0.5.0", "0.7.0"), "0.6.0", "backup replace", true},
		"after a rollback":       {cluster(t, 28, 26, "0.6.0"), "0.6.0", "", false},
	} {
		target, err := ParseTarget(row.to)
		require.NoError(t, err)
		plan := Make(row.facts, target)

		var steps []string
		for _, step := range plan.Steps {
			steps = append(steps, step.Name)
		}
		require.Equal(t, row.steps, strings.Join(steps, " "), name)
		require.Equal(t, row.rollback, plan.Rollback, name)
		require.Equal(t, strings.Contains(row.steps, "down"), plan.Downtime, name)
		require.Equal(t, plan.Downtime, len(plan.Loses) > 0, name)
		require.Empty(t, plan.Obstacles, name)
	}
}

func TestTheFirstBrokerEndsRollbacksToEarlierReleases(t *testing.T) {
	t.Parallel()
	target := ThisBuild("0.8.0")
	plan := Make(cluster(t, 10, 1, "0.7.0"), target)
	require.Empty(t, plan.Obstacles)
	require.Contains(t, plan.Warnings[0].Text, "locks out releases before 0.6.0")
	require.Contains(t, plan.Steps[1].Text, "applies migrations 11 to 28")

	plan = Make(cluster(t, 26, 26, "0.5.0", "0.6.0"), target)
	require.Equal(t, []Item{{Text: `broker "0.5.0" runs 0.5.0`}}, plan.Obstacles[0].Items)
	require.Equal(t, "Upgrade them to 0.7.0 first, or stop them", plan.Obstacles[0].Remedy)

	require.NotContains(t, noticeNames(Make(cluster(t, 27, 27, "0.6.0"), target).Warnings), "lock-out")
}

func TestADevelopmentBuildHasAllFeatures(t *testing.T) {
	t.Parallel()
	plan := Make(cluster(t, 27, 26, "0.6.0"), ThisBuild("dev"))
	require.False(t, plan.Rollback)
	require.Equal(t, "[lock-out anonymous credentials fields]", noticeNames(plan.Warnings),
		"it warns of no missing feature")
}

func FuzzParseTarget(f *testing.F) {
	for _, seed := range []string{"0.5.0", "v0.6", "0.7.0-rc.1", "0.10.0", "5", "", "-0.5", "0.5\x00"} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		target, err := ParseTarget(text)
		if err != nil {
			require.ErrorContains(t, err, "choose one of")
			return
		}
		require.GreaterOrEqual(t, target.Knows, schema.BuildNeeds)
		require.Equal(t, target.Version, Make(cluster(t, 28, 26, "0.7.0"), target).To)
	})
}
