package clienttest_test

import (
	"context"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client/task"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const pythonStage = `
from waggle.tasks import App

app = App("mixed")

@app.task
def shout(word: str) -> str:
    return word.upper()

app.worker().run()
`

const typeScriptStage = `
const { App } = await import(process.argv[1]);
const app = new App("mixed");
const shout = app.remoteTask("shout");
app.task("join", async ({ word }, job) => (await job.outcomes(shout)).results().join(word));
await app.worker().run();
`

// The workers start one after another, as in a deploy, so each stage first waits beside a worker that does not know it.
func TestAFlowRunsInThreeLanguages(t *testing.T) {
	scenario(t)
	subjects[1].prepare(t)
	url := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL
	c := testkit.NewClient(t, url)
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	var working sync.WaitGroup
	defer working.Wait()
	defer stop()

	type words struct {
		Word string `json:"word"`
	}
	app := task.NewApp("mixed", task.Config{Client: c})
	shout := task.Remote[words, string](app, "shout")
	join := task.Remote[words, string](app, "join")
	end := task.Define(app, "end", func(ctx context.Context, w words) (string, error) {
		outcomes, err := task.Previous[string](ctx)
		if err != nil {
			return "", err
		}
		joined, err := outcomes.Results()
		return strings.Join(joined, "") + w.Word, err
	})

	shouted := task.NewFlow(app, shout.Jobs([]words{{"grün"}, {"b"}, {"c"}}))
	flow, err := task.Then(task.Then(shouted, join.Job(words{"-"})), end.Job(words{"!"})).Submit(ctx)
	require.NoError(t, err)

	environ := []string{"WAGGLE_URL=" + url, "PYTHONPATH=" + testkit.Path(t, "clients/python/src")}
	runUntilStage := func(stage int, program string, arguments ...string) {
		worker := testkit.StartProgram(t, program, environ, nil, arguments...)
		testkit.EventuallyEvery(t, 100*time.Millisecond, "the next stage to start", func() bool {
			status, err := flow.Status(ctx)
			require.NoError(t, err)
			return status.Stage == stage
		})
		worker.Signal(syscall.SIGTERM)
		worker.ExitCode(t, testkit.Timeout)

		status, err := flow.Status(ctx)
		require.NoError(t, err)
		require.NotNil(t, status.WaitingFor)
		require.Contains(t, []string{"unread", "ready"}, string(status.WaitingFor.State), "the worker took the job")
	}
	runUntilStage(1, testkit.Path(t, "bin/clients/current/bin/python"), "-c", pythonStage)
	runUntilStage(2, "node", "--input-type=module", "--eval", typeScriptStage,
		testkit.Path(t, "clients/typescript/dist/tasks.js"))
	working.Go(func() { assert.NoError(t, app.Run(ctx)) })

	result, err := flow.Result(ctx)
	require.NoError(t, err)
	require.Equal(t, "GRÜN-B-C!", result)
}
