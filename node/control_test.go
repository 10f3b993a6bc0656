package node_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Whichever broker is asked, the leader steps down, and its jobs run, stop and start again.
func TestLeaderIsSteeredThroughEveryBroker(t *testing.T) {
	t.Parallel()
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			t.Parallel()
			c := testkit.StartCluster(t, pgtest.New(t).URL, 2, "WAGGLE_MESH="+mesh, "WAGGLE_RETENTION_INTERVAL=1h")
			var resigned time.Time
			for _, m := range c {
				asked := testkit.NewClient(t, m.URL)
				var before client.LeaderStatus
				testkit.Eventually(t, "somebody leads and has run all jobs", func() bool {
					var err error
					before, err = asked.Admin().Leader(t.Context())
					return err == nil && before.Name != "" && len(before.Jobs) > 5 && jobOf(before, "retention").LastSuccess != nil
				})
				// A broker that has stepped down is no candidate for 5 s.
				testkit.AwaitTime(resigned.Add(6 * time.Second))
				began := time.Now()
				name, err := asked.Admin().StepDown(t.Context())
				require.NoError(t, err)
				resigned = time.Now()
				require.Equal(t, before.Name, name)
				var after client.LeaderStatus
				testkit.Eventually(t, "another broker leads", func() bool {
					after, err = asked.Admin().Leader(t.Context())
					return err == nil && after.Name != "" && after.Epoch > before.Epoch
				})
				require.NotEqual(t, before.Name, after.Name)
				t.Logf("asked %s, %s led: another leads after %v", m.Name, before.Name, time.Since(began))

				last := jobOf(after, "retention").LastSuccess
				require.NoError(t, asked.Admin().RunJob(t.Context(), "retention"))
				// Without a notification the leader would poll after a minute, which is longer than this waits.
				testkit.Eventually(t, "a job that is due in an hour runs at once", func() bool {
					status, err := asked.Admin().Leader(t.Context())
					return err == nil && jobOf(status, "retention").LastSuccess.After(*last)
				})

				require.NoError(t, asked.Admin().SwitchJob(t.Context(), "retention", false))
				err = asked.Admin().RunJob(t.Context(), "retention")
				require.ErrorContains(t, err, "disabled")
				require.NoError(t, asked.Admin().SwitchJob(t.Context(), "retention", true))
				require.ErrorContains(t, asked.Admin().RunJob(t.Context(), "nonsense"), "unknown job")
			}
		})
	}
}

func jobOf(status client.LeaderStatus, name string) client.Job {
	for _, job := range status.Jobs {
		if job.Name == name {
			return job
		}
	}
	return client.Job{}
}

// A job that is switched off does not run, whoever leads, and one that needs a newer build is left to that.
func TestJobsThatAreOffOrNeedANewerBuildRest(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	c := testkit.StartCluster(t, database.URL, 1, "WAGGLE_RETENTION_INTERVAL=200ms")
	asked := testkit.NewClient(t, c[0].URL)
	runs := func(job string) float64 {
		return c[0].Metric(t, fmt.Sprintf(`waggle_leader_job_runs_total{job=%q}`, job))
	}
	testkit.Eventually(t, "retention runs", func() bool { return runs("retention") > 1 })

	// A run that began earlier may still finish, so the start times are compared and not the run counts.
	conn := testkit.ConnectTo(t, database.URL)
	lastStart := func() (at time.Time) {
		row := conn.QueryRow(t.Context(), "select last_start from waggle.job where name = 'retention'")
		require.NoError(t, row.Scan(&at))
		return at
	}
	requireNoStart := func() time.Time {
		at := lastStart()
		for range testkit.Polls(600*time.Millisecond, 100*time.Millisecond) { // three retention intervals
			require.Equal(t, at, lastStart())
		}
		return at
	}

	require.NoError(t, asked.Admin().SwitchJob(t.Context(), "retention", false))
	stopped := requireNoStart()
	require.NoError(t, asked.Admin().SwitchJob(t.Context(), "retention", true))
	testkit.Eventually(t, "retention runs again", func() bool { return lastStart().After(stopped) })

	testkit.RunSQL(t, conn, "update waggle.job set min_build = 9999 where name = 'retention'")
	requireNoStart()
	status, err := asked.Admin().Leader(t.Context())
	require.NoError(t, err)
	require.Equal(t, 9999, jobOf(status, "retention").MinBuild)
}

// The command waits for the successor and says who it is.
func TestStepDownByCommand(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 2)
	testkit.Eventually(t, "somebody leads", func() bool {
		return strings.Contains(
			testkit.Call(t, http.MethodGet, c[0].URL+"/api/v1/cluster/leader", "").Body,
			`"name":"broker`,
		)
	})
	var out strings.Builder
	p := testkit.StartProcess(t, nil, &out, "leader", "step-down", "--url", c[0].URL, "--output", "json")
	require.Equal(t, 0, p.ExitCode(t, testkit.Timeout), p.Log)
	var answer struct {
		SteppedDown, Leads string
		Epoch              int
	}
	require.NoError(t, json.Unmarshal([]byte(out.String()), &answer))
	require.NotEqual(t, answer.SteppedDown, answer.Leads)
	require.NotEmpty(t, answer.Leads)
	out.Reset()
	p = testkit.StartProcess(t, nil, &out, "leader", "status", "--url", c[1].URL)
	require.Equal(t, 0, p.ExitCode(t, testkit.Timeout), p.Log)
	require.Contains(t, out.String(), answer.Leads+" has been the leader since")
	require.Contains(t, out.String(), "NEXT DUE", "its jobs, as far as they have run")
}
