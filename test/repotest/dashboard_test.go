package repotest_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/longtest"
)

// prometheusServer is a real Prometheus that scrapes a cluster each second and evaluates our alerts.
type prometheusServer struct {
	url   string
	start time.Time
}

var listeningOn = regexp.MustCompile(`Listening on.* address=(127\.0\.0\.1:\d+)`)

func (c *devCluster) startPrometheus(t *testing.T, program string) *prometheusServer {
	t.Helper()
	folder := t.TempDir()
	var targets []string
	for _, broker := range c.brokers {
		targets = append(targets, strings.TrimPrefix(broker, "http://"))
	}
	rules, err := filepath.Abs(rulesFile)
	require.NoError(t, err)
	config, err := json.Marshal(map[string]any{
		"global":     map[string]string{"scrape_interval": "1s", "evaluation_interval": "1s"},
		"rule_files": []string{rules},
		"scrape_configs": []any{map[string]any{
			"job_name": "waggle", "metrics_path": "/metrics/prometheus", "static_configs": []any{map[string]any{"targets": targets}},
		}},
	})
	require.NoError(t, err)
	configFile := filepath.Join(folder, "prometheus.yml")
	require.NoError(t, os.WriteFile(configFile, config, 0o644))

	server := exec.Command(program, "--config.file="+configFile, "--storage.tsdb.path="+filepath.Join(folder, "data"), "--web.listen-address=127.0.0.1:0")
	out, err := server.StderrPipe()
	require.NoError(t, err)
	require.NoError(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGTERM)
		_ = server.Wait()
	})
	said, last := bufio.NewScanner(out), ""
	for said.Scan() {
		last = said.Text()
		if m := listeningOn.FindStringSubmatch(last); m != nil {
			go func() { _, _ = io.Copy(io.Discard, out) }()
			return &prometheusServer{url: "http://" + m[1], start: time.Now()}
		}
	}
	require.Fail(t, "Prometheus does not start", last)
	return nil
}

// series is one line of a panel or one row of a table.
type series struct {
	Metric map[string]string
	Value  sample
	Values []sample
}

// sample is a time and, in quotes, a number.
type sample [2]any

func (s sample) aboveZero() bool {
	text, _ := s[1].(string)
	number, err := strconv.ParseFloat(text, 64)
	return err == nil && number > 0
}

// ask sends a query as Grafana does: for now, or for all the time since the start.
func (p *prometheusServer) ask(t require.TestingT, q dashboardQuery) []series {
	path, parameters := "/api/v1/query", url.Values{"query": {q.Expr}}
	if !q.Instant {
		path = "/api/v1/query_range"
		parameters.Set("start", strconv.FormatInt(p.start.Unix(), 10))
		parameters.Set("end", strconv.FormatInt(time.Now().Unix(), 10))
		parameters.Set("step", "1")
	}
	response, err := http.PostForm(p.url+path, parameters)
	require.NoError(t, err)
	defer response.Body.Close()
	var answer struct {
		Error string
		Data  struct{ Result []series }
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
	require.Empty(t, answer.Error, q.Expr)
	return answer.Data.Result
}

// work does something of all that clients do, and of what they do wrong.
func (c *devCluster) work(ctx context.Context, t require.TestingT, calls *client.Client) {
	_, err := calls.Push(ctx, []client.Item{{Queue: "bills", TransactionID: "the same"}, {Queue: "bills"}, {Queue: "bills"}, {Queue: "unread"}})
	require.NoError(t, err)
	_, err = calls.Pop(ctx, client.PopRequest{Queue: "unread", Group: "slow", Mode: "all", Batch: 1})
	require.NoError(t, err)
	taken, err := calls.Pop(ctx, client.PopRequest{Queue: "bills", Group: "billing", Mode: "all"})
	require.NoError(t, err)
	if taken != nil {
		acks := taken.Completed()
		acks[0].Status = client.DeadLetter
		_, err = calls.AckEach(ctx, "billing", acks)
		require.NoError(t, err)
	}
	for path, body := range map[string]string{"transaction": `{"operations":[{"type":"push","queue":"unread","payload":1}]}`, "push": "no JSON"} {
		response, err := http.Post(c.brokers[0]+"/api/v1/"+path, "application/json", strings.NewReader(body))
		require.NoError(t, err)
		response.Body.Close()
	}
}

// startJobs creates a group with a history, and leaves a request waiting for a job that nobody takes.
func startJobs(t *testing.T, calls *client.Client) {
	ctx := t.Context()
	historySeconds := 60
	for _, queue := range []string{"jobs", "abandoned"} {
		_, err := calls.ConfigureGroup(ctx, client.ConfigureGroupRequest{
			Queue: queue, Group: "workers", Mode: "all", Delivery: client.PerMessage, HistorySeconds: &historySeconds,
		})
		require.NoError(t, err)
	}

	pushed, err := calls.Push(ctx, []client.Item{{Queue: "abandoned"}})
	require.NoError(t, err)
	job := client.JobRef{Queue: "abandoned", Group: "workers", ID: pushed[0].MessageID}
	go func() { _, _ = calls.AwaitJobStatus(ctx, job, 5*time.Minute) }()
}

// workOnJobs cancels one job, completes another, and leaves a third leased.
func workOnJobs(ctx context.Context, t require.TestingT, calls *client.Client) {
	pushed, err := calls.Push(ctx, []client.Item{{Queue: "jobs"}, {Queue: "jobs"}, {Queue: "jobs"}})
	require.NoError(t, err)
	_, err = calls.CancelJob(ctx, client.JobRef{Queue: "jobs", Group: "workers", ID: pushed[0].MessageID})
	require.NoError(t, err)

	request := client.PopRequest{Queue: "jobs", Group: "workers", Delivery: client.PerMessage, Batch: 2}
	taken, err := calls.Pop(ctx, request)
	require.NoError(t, err)
	require.NotNil(t, taken)
	_, err = calls.AckEach(ctx, "workers", taken.Completed()[:1])
	require.NoError(t, err)
}

// startTasks registers a worker of the task mail, and leaves a job that no worker knows.
func startTasks(t *testing.T, calls *client.Client) {
	_, err := calls.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	worker := client.TaskRegistration{App: "shop", Worker: "w", Tasks: []client.RegisteredTask{{Name: "mail"}}}
	_, err = calls.RegisterTasks(t.Context(), worker)
	require.NoError(t, err)

	unknown := client.Item{Queue: "shop.low", Headers: map[string]string{taskinfo.TaskHeader: "unknown"}}
	_, err = calls.Push(t.Context(), []client.Item{unknown})
	require.NoError(t, err)
	workOnTasks(t.Context(), t, calls)
}

// workOnTasks completes one job of the task mail, and leaves another leased.
func workOnTasks(ctx context.Context, t require.TestingT, calls *client.Client) {
	job := client.Item{Queue: "shop.normal", Headers: map[string]string{taskinfo.TaskHeader: "mail"}}
	_, err := calls.Push(ctx, []client.Item{job, job})
	require.NoError(t, err)

	request := client.PopRequest{Queue: job.Queue, Group: taskinfo.Group, Delivery: client.PerKey, Batch: 2, Wait: true}
	taken, err := calls.Pop(ctx, request)
	require.NoError(t, err)
	require.NotNil(t, taken)
	_, err = calls.AckEach(ctx, taskinfo.Group, taken.Completed()[:1])
	require.NoError(t, err)
}

// quiet are the panels that show zeros in this test, or nothing where they leave zeros out.
var quiet = map[string]string{
	"Brokers down":                   "none is",
	"Failed flushes, 5 min":          "the database is well",
	"Failing requests":               "the database is well",
	"Unreachable peers":              "the network is well",
	"Unreachable peers by broker":    "the network is well",
	"Dropped and lost":               "the network is well",
	"Packets from untrusted senders": "there are none",
	"Delayed or retried appends":     "there is one producer",
	"Failed job runs":                "none fails",
	"Access denied by reason":        "tokens are off",
	"Messages pushed by queue":       "it is about the last whole minute",
	"Messages popped by queue":       "it is about the last whole minute",
}

var legendLabel = regexp.MustCompile(`{{(\w+)}}`)

// complaint says what is wrong with the answer to a query; it is empty when there is something to see.
func (q *dashboardQuery) complaint(answer []series) string {
	something := false
	for _, one := range answer {
		for _, m := range legendLabel.FindAllStringSubmatch(q.LegendFormat, -1) {
			if one.Metric[m[1]] == "" {
				return fmt.Sprintf("the legend names %s, and there is only %v", m[1], one.Metric)
			}
		}
		something = something || slices.ContainsFunc(append(one.Values, one.Value), sample.aboveZero)
	}
	switch isQuiet := quiet[q.shownAs] != ""; {
	case something, isQuiet && (len(answer) > 0 || strings.HasSuffix(q.Expr, "> 0")):
		return ""
	case len(answer) > 0:
		return "shows only zeros"
	}
	return "shows nothing"
}

// Grafana draws an empty panel for a query that finds nothing, and nobody learns that it never will.
func TestEachPanelHasSomethingToShow(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	program, err := exec.LookPath("prometheus")
	if err != nil {
		t.Skip("*** LEFT OUT: the dashboard is not tried on real figures, because there is no prometheus (Debian's package prometheus)")
	}
	c := startDevCluster(t)
	calls, err := client.New(client.Config{URLs: c.brokers})
	require.NoError(t, err)
	defer calls.Close()
	ctx := t.Context()
	go func() { _, _ = calls.Pop(ctx, client.PopRequest{Queue: "empty", Wait: true, Timeout: time.Minute}) }()
	limit := map[string]any{"maxBytes": "1GiB", "whenFull": "dropOldest"}
	_, err = calls.Configure(ctx, client.Configuration{Queue: "unread", Options: limit})
	require.NoError(t, err)
	startJobs(t, calls)
	startTasks(t, calls)
	// Brokers measure lag at the first scrape, and not again for half a minute.
	c.work(ctx, t, calls)
	server := c.startPrometheus(t, program)

	allScraped := dashboardQuery{Expr: "count(up == 1) == 3", Instant: true}
	require.EventuallyWithT(t, func(t *assert.CollectT) { require.NotEmpty(t, server.ask(t, allScraped)) }, 30*time.Second, 100*time.Millisecond)
	_, err = calls.Admin().StepDown(ctx)
	require.NoError(t, err)
	queries := readDashboard(t).queries()
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		c.work(ctx, t, calls)
		workOnJobs(ctx, t, calls)
		workOnTasks(ctx, t, calls)
		for _, q := range queries {
			assert.Empty(t, q.complaint(server.ask(t, q)), "%s: %s", q.shownAs, q.Expr)
		}
	}, time.Minute, 500*time.Millisecond)
}
