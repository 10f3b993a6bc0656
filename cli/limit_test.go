package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// newLimitedApp has the tasks page and table, which share the limit ocr.api.
func newLimitedApp(t *testing.T) taskApp {
	t.Parallel()
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	a := taskApp{Shell: testkit.Shell{T: t, URL: url}, client: testkit.NewClient(t, url), queue: "shop.normal"}
	_, err := a.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	require.Contains(t, a.run(0, "limit list shop"), "app shop has no limits")

	ocr := client.TaskLimit{Name: "ocr.api", Concurrency: 1, Rate: 600, Per: 60, By: "customer"}
	ocr.Default = json.RawMessage(`"acme"`)
	tasks := []client.RegisteredTask{
		{Name: "page", Limits: []client.TaskLimit{ocr}},
		{Name: "table", Limits: []client.TaskLimit{ocr, {Concurrency: 20}}},
	}
	_, err = a.client.RegisterTasks(t.Context(), client.TaskRegistration{App: "shop", Worker: "w", Tasks: tasks})
	require.NoError(t, err)
	return a
}

func TestOperatorsOverrideLimits(t *testing.T) {
	a := newLimitedApp(t)
	require.Regexp(t, `^LIMIT +VALUE +RATE +CONCURRENCY +RUNNING +HELD\n`+
		`ocr.api +\(each customer\) +600/min +1 +0 +0\ntable +- +- +20 +0 +0\n$`, a.run(0, "limit list shop"))

	for _, wrong := range []string{
		"set shop.table", "set shop --rate 1", "set shop.table --rate 0", "set shop.table --rate NaN",
		"set shop.table --concurrency 0", "list shop --limit 1001",
		"reset shop.table --for " + strings.Repeat("x", 1025),
	} {
		a.run(2, "limit "+wrong)
	}
	for wrong, says := range map[string]string{
		"set shop.tabel --rate 1": "did you mean table", "set shop.table --for a --rate 1": "not by an argument",
		"list mall": "app mall does not exist", "list shop --after x": "nextAfter",
	} {
		require.Contains(t, a.run(1, "limit "+wrong), says)
	}

	require.Contains(t, a.run(0, "limit set shop.ocr.api --for 7 --rate 8"),
		`set the rate of limit ocr.api of app shop for "7" to 8`)
	require.NotContains(t, a.run(0, "limit set shop.ocr.api --for \x1b[2J --concurrency 3"), "\x1b")
	a.run(0, "limit set shop.ocr.api --for= --concurrency 4")
	a.run(0, "limit set shop.table --concurrency 5")
	seven := client.LimitRef{App: "shop", Name: "ocr.api", Value: json.RawMessage("7")}
	until, err := a.client.HoldLimit(t.Context(), seven, time.Hour)
	require.NoError(t, err)

	require.Regexp(t, `HELD +NOTES\nocr.api +\(each customer\) +600/min +1 .* -\n`+
		`(?s:.*)ocr.api +7 +8/min +1 +0 +0 +on hold until `+until.UTC().Format(time.RFC3339)+
		`; overrides 1 at a time and 600/min\n(?s:.*)table +- +- +5 +0 +0 +overrides 20 at a time\n$`,
		a.run(0, "limit list shop"))
	require.Regexp(t, `\$'\\033\[2J' +600/min +3 (?s:.*) '' +600/min +4 `, a.run(0, "limit list shop"))
	require.Contains(t, a.run(0, "limit list shop --limit 1"), "continue with --after ")
	require.Regexp(t, `"value": ?"7"`, a.Stdout("limit list shop --for 7 --json"))
	require.Contains(t, a.run(0, "limit list shop --name x"), "has no limit x")

	require.Contains(t, a.run(0, "limit reset shop.ocr.api"), "add --for")
	require.Regexp(t, `"removed": ?true`, a.Stdout("limit reset shop.ocr.api --for 7 --json"))
	require.Contains(t, a.run(0, "limit reset shop.ocr.api --for 7"), "has no override or hold")

	require.Regexp(t, `shop.table .* limit ocr.api \(1 at a time and 600/min per customer\); limit 20 at a time\n`,
		a.run(0, "task list"))
	require.Regexp(t, `^removed the limit ocr.api .*\nremoved the limit 20 at a time from task table`,
		a.run(0, "task unlimit shop.table"))
	require.Regexp(t, `ocr.api +\(each(?s:.*)table .* no task has this limit`, a.run(0, "limit list shop"))
	require.Contains(t, a.run(0, "limit reset shop.table"), "reset limit table of app shop")
}

func TestWhyNamesTheLimitOfAJob(t *testing.T) {
	a := newLimitedApp(t)
	submit := func(queue, task, arguments string) (handle string) {
		a.Run(0, arguments, "push "+queue+" --header waggle-task="+task)
		_, err := a.client.Pop(t.Context(), client.PopRequest{Queue: queue, Group: "tasks", Delivery: client.PerKey})
		require.NoError(t, err)
		page, err := a.client.ListJobs(t.Context(), client.JobQuery{App: "shop", Limit: 1})
		require.NoError(t, err)
		return page.Rows[0].Job
	}
	held := client.LimitRef{App: "shop", Name: "ocr.api", Value: json.RawMessage(`"big co"`)}
	until, err := a.client.HoldLimit(t.Context(), held, time.Hour)
	require.NoError(t, err)

	submit("shop.high", "page", `{"customer":"acme"}`)
	ofAcme := submit("shop.low", "table", "{}")
	submit("shop.low", "table", `{"customer":"big co"}`)
	ofBig := submit("shop.low", "table", `{"customer":"big co"}`)

	onHold := `task_on_hold: task table waits for the limit ocr.api, which is on hold for customer "big co" until ` +
		until.UTC().Format(time.RFC3339)
	for _, arguments := range []string{"shop.low --group tasks", "--job " + ofBig} {
		require.Regexp(t, onHold+`(?s:.*)waggle limit reset shop.ocr.api --for 'big co'`, a.Stdout("why "+arguments))
	}
	require.Regexp(t, `task_concurrency: task table is at the limit ocr.api of 1 job at a time for customer "acme"`+
		`.* Other tasks(?s:.*)waggle limit set shop.ocr.api --for acme --concurrency N`, a.Stdout("why --job "+ofAcme))
	require.Contains(t, a.run(0, "task list"), `held by ocr.api: on hold for customer "big co" until`)
}
