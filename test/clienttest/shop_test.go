package clienttest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const (
	shopFolder = "examples/polyglot"
	shopOrders = 40
)

var (
	failedCharge = regexp.MustCompile(`the charge of order 1234 has failed: (\S+)`)
	crmCall      = regexp.MustCompile(`(calling|updated) the CRM for (\w+)`)
)

// shop runs the programs of the example in a temporary folder.
type shop struct {
	testkit.Shell
	client *client.Client
}

func TestTheShopRunsWithWorkersInTwoLanguages(t *testing.T) {
	scenario(t)
	subjects[1].prepare(t)
	tsc := testkit.Path(t, "clients/typescript/node_modules/.bin/tsc")
	output, err := exec.CommandContext(t.Context(), tsc, "--project", testkit.Path(t, shopFolder)).CombinedOutput()
	require.NoError(t, err, "%s", output)

	// Each worker has a broker of its own, which counts its deliveries.
	brokers := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2)
	first, second := brokers[0].URL, brokers[1].URL
	s := shop{Shell: testkit.Shell{T: t, URL: first, Dir: t.TempDir()}, client: testkit.NewClient(t, first)}
	interpreter := testkit.Path(t, "bin/clients/current/bin/python")
	// With a slot for every charge, a slow machine makes the worker hand back none that it has fetched ahead.
	pythonWorker := s.start(first, interpreter, "-m", "waggle.tasks", "shop:app", "--processes=0", "--concurrency=50")
	nodeWorker := s.start(second, "node", testkit.Path(t, shopFolder+"/dist/worker.mjs"))

	sender := s.start(first, interpreter, "-m", "place_orders")
	require.Zero(t, sender.ExitCode(t, testkit.Timeout))
	require.Contains(t, sender.Log.String(), "40 orders are in the CRM")
	require.Equal(t, map[string]client.JobState{"charge": client.JobDeadLettered, "sync_crm": client.JobCompleted},
		s.statesOfOrder(1234))

	// The sender's handle leads to the replayed job, and the provider recognizes that job's key.
	printed := failedCharge.FindStringSubmatch(sender.Log.String())
	require.NotNil(t, printed)
	require.Equal(t, client.JobDeadLettered, s.wait(printed[1]).State)
	s.Stdout("dlq replay --queue shop.normal --task charge")
	require.Equal(t, client.JobCompleted, s.wait(printed[1]).State)
	pythonWorker.Log.Await(t, "order 1234: already paid")

	s.requireCompleted("send_receipt")
	require.Equal(t, map[string]client.JobState{
		"charge": client.JobCompleted, "sync_crm": client.JobCompleted, "send_receipt": client.JobCompleted,
	}, s.statesOfOrder(1234))

	for _, worker := range []*testkit.Process{pythonWorker, nodeWorker} {
		worker.Signal(syscall.SIGTERM)
		require.Zero(t, worker.ExitCode(t, testkit.Timeout))
	}

	// A job that went to the wrong worker, or was handed back because of the limit, would have a second delivery.
	const deliveries = "waggle_broker_pop_messages_total"
	require.EqualValues(t, shopOrders+1, brokers[0].Metric(t, deliveries), "the charges and one replay")
	require.EqualValues(t, 2*shopOrders, brokers[1].Metric(t, deliveries), "the limited jobs and the receipts")
	require.Equal(t, shopOrders, strings.Count(pythonWorker.Log.String(), "took 2500 cents"))
	require.Equal(t, shopOrders, strings.Count(nodeWorker.Log.String(), "calling the CRM"))
	require.Equal(t, map[string]int{"acme": 2, "globex": 2}, mostCRMCalls(nodeWorker.Log.String()))
}

// start runs a program that uses the broker at url.
func (s shop) start(url string, command ...string) *testkit.Process {
	modules := testkit.Path(s, "clients/python/src") + ":" + testkit.Path(s, shopFolder)
	environ := []string{"WAGGLE_URL=" + url, "WAGGLE_NO_DISCOVERY=true", "PYTHONPATH=" + modules}
	arguments := append([]string{"-c", `cd "$0" && exec "$@"`, s.Dir}, command...)

	process := testkit.StartProgram(s.T, "sh", environ, nil, arguments...)
	s.Cleanup(func() {
		if s.Failed() {
			s.Logf("the output of %v ends with:\n%s", command, process.Log.Tail(15))
		}
	})
	return process
}

// wait returns the final status of the job that a handle names.
func (s shop) wait(text string) *client.JobStatus {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), testkit.Timeout)
	defer cancel()

	handle, err := s.client.Job(text)
	require.NoError(s, err)
	status, err := handle.Wait(ctx)
	require.NoError(s, err)
	return status
}

// list runs `waggle job list` with a filter.
func (s shop) list(filter string) []client.ListedJob {
	s.Helper()
	var page client.Page[client.ListedJob]
	require.NoError(s, json.Unmarshal([]byte(s.Stdout("job list --app shop --json "+filter)), &page))
	return page.Rows
}

// statesOfOrder returns the state of each task's newest job for an order.
func (s shop) statesOfOrder(order int) map[string]client.JobState {
	s.Helper()
	states := map[string]client.JobState{}
	for _, job := range s.list(fmt.Sprintf("--tag order=%d", order)) {
		var arguments struct{ Order int }
		require.NoError(s, json.Unmarshal(job.Arguments, &arguments))
		require.Equal(s, order, arguments.Order)

		if _, hasNewer := states[job.Task]; !hasNewer {
			states[job.Task] = job.State
		}
	}
	return states
}

// requireCompleted waits until a task has completed a job for each order.
func (s shop) requireCompleted(task string) {
	s.Helper()
	jobs := s.list("--task " + task)
	require.Len(s, jobs, shopOrders)

	for _, job := range jobs {
		require.Equal(s, client.JobCompleted, s.wait(job.Job).State)
	}
}

// mostCRMCalls returns the most calls that ran at once for each customer, given the TypeScript worker's output.
func mostCRMCalls(output string) map[string]int {
	running, most := map[string]int{}, map[string]int{}
	for _, match := range crmCall.FindAllStringSubmatch(output, -1) {
		event, customer := match[1], match[2]
		if event == "calling" {
			running[customer]++
		} else {
			running[customer]--
		}
		most[customer] = max(most[customer], running[customer])
	}
	return most
}
