package browsertest_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardPausesATaskAndFindsItsJob(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	check := func(pattern string) {
		b.Helper()
		b.shows(pattern)
		require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`))
		b.checkAccessibility()
	}

	name := strings.ReplaceAll(markup, " ", "/") // names have no spaces
	_, err := c.DeclareApp(ctx, name)
	require.NoError(t, err)
	limited := client.RegisteredTask{Name: strings.Repeat("long", 30), Limit: &client.TaskRule{Rate: 2, By: markup}}
	registration := client.TaskRegistration{App: name, Worker: "w", Tasks: []client.RegisteredTask{limited}}
	_, err = c.RegisterTasks(ctx, registration)
	require.NoError(t, err)

	payload, err := json.Marshal(markup)
	require.NoError(t, err)
	tags, err := taskinfo.EncodeTags(map[string]string{"order": "1234", "note": markup + strings.Repeat("x", 500)})
	require.NoError(t, err)
	_, err = c.Push(ctx, []client.Item{{
		Queue: taskinfo.Queue(name, "high"), Payload: payload,
		Headers: map[string]string{taskinfo.TaskHeader: name, taskinfo.TagsHeader: tags},
	}})
	require.NoError(t, err)

	b.open("")
	b.click("Tasks")
	check(`(?s)No worker.*2/s per .*<i class=injected>`)
	b.click(name)
	check(`(?s)no connected worker knows it.*Attempts per minute.*Duration in`)
	b.click("Pause")
	b.click("Pause")
	check(`(?s)The task was paused.*Resume.*Paused`)

	b.click("Jobs")
	b.click("order=1234")
	check(`(?s)Paused.*order=1234.*high priority`)
	b.fill("contains", "absent")
	b.click("Search")
	check("No job matches")

	page, err := c.ListJobs(ctx, client.JobQuery{App: name})
	require.NoError(t, err)
	b.open("job?job=" + url.QueryEscape(page.Rows[0].Job))
	check(`(?s)Job of .*Tags.*order=1234.*Arguments`)
}
