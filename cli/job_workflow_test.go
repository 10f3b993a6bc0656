package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

func TestOperatorsSteerWorkflows(t *testing.T) {
	t.Parallel()
	runWithApps(t, map[string]func(taskApp){
		"docs": sendsMessages, "fix": forgetsASignal, "race": explainsSeveralWaits, "bulk": cancelsByFilter,
		"big": fetchesALargeResult, "timed": reportsATimerThatItCannotCancel,
	})
}

func jsonOfSize(bytes int) string { return `"` + strings.Repeat("a", bytes-2) + `"` }

func sendsMessages(a taskApp) {
	review := task.Remote[task.None, task.None](task.NewApp("docs", task.Config{Client: a.client}), "review")
	handle, err := review.Submit(a.Context(), task.None{}, task.WithUnique("doc-7"))
	require.NoError(a, err)
	send := "job send " + handle.String()
	const byUnique = "job send --app docs --task review --unique "

	require.Equal(a, "sent a message on topic \"note\"\n", a.run(0, send+" note 1 --id first"))
	require.Contains(a, a.run(0, send+" note 2 --id first"), "nothing was changed")
	a.run(0, byUnique+"doc-7 note")
	a.run(0, byUnique+"doc-7 note 3")
	file, large := filepath.Join(a.TempDir(), "value.json"), jsonOfSize(jobinfo.MaxResultBytes)
	require.NoError(a, os.WriteFile(file, []byte("\ufeff4\r\n"), 0o600))
	a.run(0, send+" note --file "+file)
	a.Run(0, large+"\n", send+" note -f -")

	for command, want := range map[string]string{
		send:                                "TOPIC must have",
		send + " note text":                 "VALUE is not valid JSON",
		send + " note 1 -f -":               "either VALUE or --file",
		send + " note -f -":                 "--file is not valid JSON",
		send + " note -f " + file + ".gone": "no such file",
		send + " note --unique doc-7":       "give all three",
		byUnique + "doc-7 wj1.x note 1":     "either a job handle",
		"job send 7 note":                   "not a job handle",
	} {
		require.Contains(a, a.run(2, command), want)
	}
	require.Contains(a, a.Run(2, jsonOfSize(jobinfo.MaxResultBytes+1), send+" note -f -"), "exceeds 4 MiB")
	require.Contains(a, a.run(1, byUnique+"doc-8 note"), "no unfinished job")

	run := a.next()
	for i, want := range []string{"1", "null", "3", "4", large} {
		got := string(run.Receive(fmt.Sprint("event-", i), "note").Value)
		require.True(a, strings.HasSuffix(got, `"value":`+want+"}"), "%.100s", got)
	}
	require.Equal(a, stepinfo.Waiting, run.Receive("last", "note").State)
	require.Regexp(a, `\nevent-0 +receive note +completed .* note: 1\n`, a.run(0, "job status "+handle.String()))

	run.End(client.Completed)
	require.Contains(a, a.run(1, send+" note"), "ended")
}

func forgetsASignal(a taskApp) {
	require.Contains(a, a.run(0, "signal --forget fix paid"), "has no value")
	a.run(0, "signal fix paid 1")
	require.Contains(a, a.run(2, "signal --forget fix paid 2"), "takes no value")
	require.Contains(a, a.run(0, "signal --forget fix paid"), `forgot signal "paid"`)
	require.Contains(a, a.Run(0, "2", "signal fix paid --file -"), "sent signal")

	a.submit("checkout")
	require.JSONEq(a, "2", string(a.next().Wait(stepinfo.KindSignal, "paid", time.Hour).Value))
}

func explainsSeveralWaits(a taskApp) {
	a.submit("review")
	run, hour := a.next(), new(time.Hour.Milliseconds())
	run.Request("v2", client.StepRequest{Kind: stepinfo.KindPatch, Value: []byte("true")})
	run.Wait(stepinfo.KindSleep, "lost", time.Minute)
	run.Receive("event", "comment", "verdict")
	run.Request("again", client.StepRequest{Kind: stepinfo.KindSignal, Signal: "paid", TimeoutMs: hour})
	failure := []byte(`{"type":"Timeout","message":"slow","attempt":1,"count":2}`)
	run.Request("charge#retry", client.StepRequest{Kind: stepinfo.KindRetry, Value: failure, TimeoutMs: hour})
	run.SuspendFor("event", "again", "charge#retry")
	job := a.suspendedHandle()

	status := a.run(0, "job status "+job)
	require.Regexp(a, `waits for +a message on "comment" or "verdict"\nwaits for +the signal "paid"\n`+
		`waits for +the next try of the step "charge"\nuntil`, status)
	require.Equal(a, 3, strings.Count(status, "waits for"))
	require.Regexp(a, `\nv2 +patch +completed .* true\n`, status)
	require.Regexp(a, `\ncharge#retry +retry +waiting .*\(until \S+\) failure 2: Timeout: slow\n`, status)
	require.Regexp(a, `\nevent +waggle job send `+job+` comment --url .*\nagain +waggle signal race paid --url`, status)

	// This command knows the job only by its place.
	explained := a.run(0, "why QUEUE --group tasks --partition Default --transaction-id "+run.Message.TransactionID)
	require.Regexp(a, `(?s)1. job_suspended.*2. job_suspended: it also .*waggle signal race paid .*3. .*Timeout: slow`,
		explained)
	a.run(0, regexp.MustCompile("`waggle (job send [^`]*)`").FindStringSubmatch(explained)[1])
	require.Contains(a, string(a.next().Receive("event", "comment", "verdict").Value), "comment")
}

func cancelsByFilter(a taskApp) {
	tagged := func(customer string) client.Item {
		tags, err := taskinfo.EncodeTags(map[string]string{"customer": customer})
		require.NoError(a, err)
		headers := map[string]string{taskinfo.TaskHeader: "mail", taskinfo.TagsHeader: tags}
		return client.Item{Queue: a.queue, Headers: headers, Payload: []byte("{}")}
	}
	const moreThanAPage = 1003
	_, err := a.client.Push(a.Context(), append(slices.Repeat([]client.Item{tagged("1")}, moreThanAPage), tagged("2")))
	require.NoError(a, err)
	a.next().End(client.Completed)
	a.next().Suspend(stepinfo.KindSleep, "nap", time.Hour)
	job := a.suspendedHandle()
	a.next()

	const cancel = "job cancel --app bulk --tag customer=1"
	for _, refused := range []string{
		"job cancel --yes", "job cancel --app bulk --task=", "job cancel --dry-run " + job, cancel + " " + job,
	} {
		a.run(2, refused)
	}
	require.Equal(a, "would cancel 1002 jobs\n  1002 unfinished jobs of task bulk.mail\n",
		a.run(0, cancel+" --dry-run"))

	const counts = `{"dryRun":false,"matched":1002,"cancelled":1001,"cancelling":1,"settled":0}`
	require.JSONEq(a, counts, a.run(0, cancel+" --json"))
	require.Regexp(a, "^cancelled 1 job\n  1 of them will end after a running handler", a.run(0, cancel))
	require.Contains(a, a.next().Message.Headers[taskinfo.TagsHeader], "2")
	require.Contains(a, a.run(0, "job cancel --app bluk"), "note:")
}

func reportsATimerThatItCannotCancel(a taskApp) {
	item := client.Item{Queue: a.queue, Headers: map[string]string{taskinfo.TaskHeader: "mail"}, Payload: []byte("{}")}
	_, err := a.client.Timers(a.Context(), client.TimerAfter("reminder", time.Hour, item))
	require.NoError(a, err)

	output := a.run(7, "job cancel --app timed --yes")
	require.Contains(a, output, "1 more are timers or ticks")
	require.NotContains(a, output, "had ended")
}

func fetchesALargeResult(a taskApp) {
	render := task.Remote[task.None, string](task.NewApp("big", task.Config{Client: a.client}), "render")
	handle, err := render.Submit(a.Context(), task.None{})
	require.NoError(a, err)
	result := jsonOfSize(500_000)
	a.next().EndWith(client.Completed, result)

	require.Regexp(a, `result +\(over 64 KiB; add --wait`, a.run(0, "job status "+handle.String()))
	require.Less(a, len(a.run(0, "why --json --job "+handle.String())), jobinfo.LargeValueBytes)
	for _, name := range []string{
		handle.String(), "--queue QUEUE --group tasks --offset 0 --partition " + taskinfo.Partition("render"),
	} {
		require.True(a, strings.Contains(a.run(0, "job status --wait "+name), result), name)
	}
}
