package upgradetest

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/feature/upgrade"
	"waggle/internal/storage/compat"
	"waggle/internal/testkit"
	"waggle/pg/schema"
)

const exitGate, exitRefused = 3, 4

// trial takes one feature from the release before it to this build, and back.
type trial struct {
	*site
	featureCase
	feature *compat.Feature
	before  schema.Release
	// old is the program of that release, and settings are those of this build.
	old      string
	settings []string
}

func TestTheReleaseBeforeEachFeatureDoesWhatTheTableSays(t *testing.T) {
	for _, f := range compat.Features {
		t.Run(f.Name, func(t *testing.T) {
			t.Parallel()
			before, _ := releasesAround(t, f)
			old := buildOf(t, before.Version)
			tr := &trial{site: newSite(t), featureCase: cases[f.Name], feature: f, before: before, old: old}

			tr.upgrade()
			tr.useFeature()
			if f.Effect == compat.LockedOut {
				tr.requireLockedOut()
			}
			if tr.finish != nil {
				tr.finish(tr.site)
			}
			tr.rollBack()
			tr.checkOlder()
		})
	}
}

// upgrade finalizes only as far as the feature needs.
func (tr *trial) upgrade() {
	tr.start(tr.old)
	require.Zero(tr, tr.try(tr.old, "migrate", "finalize").code)
	require.Empty(tr, tr.plan().Obstacles)

	tr.start("")
	if tr.feature.Step > 0 && !tr.feature.Early {
		tr.run("migrate", "finalize", "--target-version", strconv.Itoa(tr.feature.Step))
	}

	plan := tr.plan("--to", tr.before.Version)
	require.Empty(tr, plan.Obstacles)
	if !tr.feature.Always {
		require.NotContains(tr, names(plan.Warnings), tr.feature.Name, "it is not in use yet")
	}

	if tr.prepare != nil {
		tr.settings = tr.prepare(tr.site)
	}
	tr.start("", tr.settings...)
}

func (tr *trial) useFeature() {
	if tr.use != nil {
		tr.use(tr.site)
	}

	plan := tr.plan("--to", tr.before.Version)
	require.True(tr, plan.Rollback)
	switch {
	case !tr.feature.Traceable():
		require.Contains(tr, fmt.Sprint(find(plan.Warnings, "unchecked")), tr.feature.Title)
	case tr.feature.Effect == compat.LockedOut:
		require.Contains(tr, names(plan.Obstacles), tr.feature.Name)
	default:
		require.Contains(tr, names(plan.Warnings), tr.feature.Name)
	}
}

func (tr *trial) requireLockedOut() {
	late := tr.launch(tr.old)
	require.Equal(tr, exitGate, late.ExitCode(tr, testkit.Timeout), late.Log)
	require.Contains(tr, late.Log.Tail(1), schema.CodeDatabaseNewer)

	down := tr.try(testkit.Program(tr), "migrate", "down", "--target-version", strconv.Itoa(tr.before.Knows))
	require.Equal(tr, exitRefused, down.code, down.stderr)
	require.Contains(tr, down.stderr, "nothing was changed")
	require.True(tr, tr.holds(fmt.Sprintf("max(version) >= %d from waggle.schema_step", tr.feature.Step)))
}

// rollBack resolves the obstacles with their commands, and then takes the plan's steps.
func (tr *trial) rollBack() {
	var plan upgrade.Plan
	testkit.EventuallyEvery(tr, 200*time.Millisecond, "nothing is in the way", func() bool {
		plan = tr.plan("--to", tr.before.Version)
		for _, obstacle := range plan.Obstacles {
			tr.resolve(obstacle)
		}
		return len(plan.Obstacles) == 0
	})

	for _, step := range plan.Steps {
		switch step.Name {
		case "stop":
			tr.stop()
		case "down": // the brokers may have stored more data to lose before they stopped
			steps := tr.plan("--to", tr.before.Version).Steps
			down := slices.IndexFunc(steps, func(s upgrade.Step) bool { return s.Name == "down" })
			tr.run(steps[down].Command[1:]...)
		case "start", "replace":
			tr.start(tr.old)
		}
	}
	require.Equal(tr, tr.old, tr.broker.Build)
	require.Empty(tr, tr.plan("--to", tr.before.Version).Steps, "the cluster has arrived")
}

func (tr *trial) resolve(obstacle upgrade.Notice) {
	for _, item := range obstacle.Items {
		for _, command := range item.Commands {
			tr.run(command[1:]...)
		}
	}
}

func (tr *trial) checkOlder() {
	tr.call("POST", "push", `{"items":[{"queue":"other","payload":"served"}]}`)
	require.Contains(tr, tr.call("GET", "pop/queue/other?autoAck=true&wait=true", ""), "served")
	if tr.refused != "" {
		require.Equal(tr, http.StatusNotFound, tr.request("GET", tr.refused, "").Status)
	}
	if tr.older != nil {
		tr.older(tr.site)
	}

	if tr.again == nil {
		return
	}
	tr.run("migrate", "up")
	tr.start("", tr.settings...)
	tr.run("migrate", "finalize")
	tr.again(tr.site)
}
