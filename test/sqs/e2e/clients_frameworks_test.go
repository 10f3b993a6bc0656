package e2e_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestSQSConsumer(t *testing.T) {
	t.Parallel()
	for name, target := range clientsStartTargets(t).byName() {
		t.Run(name, func(t *testing.T) {
			program := testkit.Path(t, "deploy/test/sqs/consumer.js")
			command := append([]string{"node", program}, target.brokers.SQSURLs()...)
			clientsRun(t, append(target.credentials.environment(t), "QUEUE="+name), command...)
		})
	}
}

func TestCelery(t *testing.T) {
	t.Parallel()
	targets := clientsStartTargets(t)
	releases := map[string]string{"debian": testkit.DebianPython, "current": testkit.Path(t, clientsCurrentPython)}

	for release, python := range releases {
		for name, target := range targets.byName() {
			t.Run(release+"-"+name, func(t *testing.T) { clientsRunCelery(t, python, release+"-"+name, target) })
		}
	}
}

// clientsRunCelery connects the worker to one broker, and sends the tasks to another.
func clientsRunCelery(t *testing.T, python, name string, target clientsTarget) {
	inspector := clientsDriver{name: "celery"}.start(t, target)
	environment := func(broker int) []string {
		return append(target.credentials.environment(t), "PYTHONPATH="+testkit.Path(t, "deploy/test/sqs"),
			"QUEUE="+inspector.name(name), "BROKER="+target.celeryURL(broker))
	}

	worker := clientsStartWorker(t, environment(0),
		python, "-m", "celery", "--app", "tasks", "worker", "--concurrency", "2", "--loglevel", "info")
	worker.Log.Await(t, " ready.")
	clientsRun(t, environment(2), python, "-m", "tasks")

	expected := []string{`flaky: retries=2 text='<&>\r\n\xe9'`, "later: early=False"}
	for number := range 20 {
		expected = append(expected, fmt.Sprintf("numbered: %d.", number))
	}
	for _, line := range expected {
		worker.Log.Await(t, line)
	}

	queue := inspector.do("GetQueueUrl", "", clientsInput{"QueueName": inspector.name(name)}).QueueURL
	testkit.Eventually(t, "the worker has deleted its messages", func() bool {
		counts := inspector.attributes(queue)
		return counts["ApproximateNumberOfMessages"] == "0" && counts["ApproximateNumberOfMessagesNotVisible"] == "0"
	})

	log := worker.Log.String()
	for _, line := range expected {
		require.Equal(t, 1, strings.Count(log, line), line)
	}
	require.NotRegexp(t, "ERROR|CRITICAL|Traceback", log)
}

// celeryURL leaves a session token to the environment, because Celery ignores it if the URL has credentials.
func (c clientsTarget) celeryURL(broker int) string {
	address := c.brokers[broker].SQSAddress()
	if c.credentials.token != "" {
		return "sqs://" + address
	}
	return fmt.Sprintf("sqs://%s:%s@%s", c.credentials.keyID, c.credentials.secret, address)
}

// clientsStartWorker starts a Celery worker. It is stopped gracefully, because a kill would leave its children.
func clientsStartWorker(t *testing.T, environment []string, words ...string) *testkit.Process {
	t.Helper()
	worker := testkit.StartProgram(t, words[0], environment, nil, words[1:]...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the worker's log ends with:\n%s", worker.Log.Tail(40))
		}
		worker.Signal(syscall.SIGTERM)
		require.Zero(t, worker.ExitCode(t, testkit.Timeout), worker.Log.Tail(40))
	})
	return worker
}
