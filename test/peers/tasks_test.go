package main

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"
)

func taskTestOptions(scenarios, systems string) options {
	return options{only: systems, rounds: 1, tasks: taskOptions{scenarios: scenarios, size: minTaskJobs}}
}

func TestJobFlagsOfTasksAreChecked(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*options){
		`system "river"`:   func(o *options) { o.only = "celery,river" },
		`scenario "flood"`: func(o *options) { o.tasks.scenarios = "submit,flood" },
		"-task-jobs":       func(o *options) { o.tasks.size = minTaskJobs - 1 },
		"-rounds":          func(o *options) { o.rounds = 0 },
	} {
		o := taskTestOptions("all", "")
		change(&o)

		_, err := selectTaskCases(o)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestJobFlagsSelectTasksInTheOrderOfARun(t *testing.T) {
	t.Parallel()
	cases, err := selectTaskCases(taskTestOptions("warm,submit", "graphile,waggle-ts"))
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, c := range turns(2, cases) {
		for _, scenario := range c.scenarios {
			got = append(got, c.system.name+" "+scenario.name)
		}
	}
	want := []string{
		"waggle-ts submit", "waggle-ts warm", "graphile submit", "graphile warm",
		"graphile submit", "graphile warm", "waggle-ts submit", "waggle-ts warm",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestJobFlagsLeaveOutTheTasksOnRedisIfItIsMissing(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if program, err := find(redisProgram); err == nil {
		t.Skip("LEFT OUT: found without PATH: ", program)
	}

	cases, err := selectTaskCases(taskTestOptions("all", "celery,bullmq,graphile"))
	if err != nil {
		t.Fatal(err)
	}
	if available := availableTaskCases(cases); len(available) != 1 || available[0].system.name != graphile {
		t.Errorf("%d systems are available", len(available))
	}
}

func TestTheLedgerOfTasksRefusesAJobThatRunsTwiceOrWasNotSubmitted(t *testing.T) {
	t.Parallel()
	for want, second := range map[string]taskStart{
		"job 0 ran twice":                     {0, 20},
		"job 2 ran, but was never submitted":  {2, 20},
		"job -1 ran, but was never submitted": {-1, 20},
	} {
		var ledger taskLedger
		ledger.add(2)

		err := ledger.record([]taskStart{{0, 10}, second})
		if err == nil || err.Error() != want || ledger.waiting != 1 {
			t.Errorf("%s: %v, with %d waiting", want, err, ledger.waiting)
		}
	}
}

func TestTheLedgerOfTasksTimesTheNewestJobs(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	var ledger taskLedger
	ledger.add(1)
	if first := ledger.add(4); first != 1 {
		t.Fatalf("the second order begins with job %d", first)
	}

	starts := []taskStart{{0, second}, {2, 10 * second}, {1, 17 * second}, {4, 17.5e9}, {3, 18 * second}}
	if err := ledger.record(starts); err != nil {
		t.Fatal(err)
	}

	if cold, warm := ledger.rate(4, 0), ledger.rate(4, 1); cold != 3.0/8 || warm != 2 {
		t.Errorf("%v jobs/s, and %v after the first", cold, warm)
	}
	spans := ledger.latencies([]time.Duration{15 * time.Second, 17 * time.Second})
	if !slices.Equal(spans, []time.Duration{3 * time.Second, time.Second / 2}) {
		t.Errorf("latencies %v", spans)
	}
}

// pythonTaskResults summarizes three rounds, in which the faster peer changes.
func pythonTaskResults(t *testing.T) taskResults {
	cases, err := selectTaskCases(taskTestOptions("all", "waggle-py,celery,pgqueuer"))
	if err != nil {
		t.Fatal(err)
	}

	for round, celeryRate := range []float64{1000, 4000, 1000} {
		own := taskSample{submitTime: float64(round + 1), threadsRate: 2000, asyncRate: 8000}
		cases[0].samples = append(cases[0].samples, own)
		cases[1].samples = append(cases[1].samples, taskSample{submitTime: 2, threadsRate: celeryRate})
		cases[2].samples = append(cases[2].samples, taskSample{submitTime: 0.5, asyncRate: 2000})
	}
	return summarizeTasks(cases)
}

func TestTheTableOfTasksComparesWithTheBestPeerOfEachRound(t *testing.T) {
	t.Parallel()
	const want = `| system | submit, ms | 64 threads, submits/s | 64 async, submits/s |
|---|---|---|---|
| waggle-py | 2.00 | 2000 | 8000 |
| celery | 2.00 | 1000 |  |
| pgqueuer | 0.50 |  | 2000 |

| figure | system | to the best of | ratio | target |
|---|---|---|---|---|
| submit, ms | waggle-py | celery | 1.00 (0.50 to 1.50) | at most 1.2, met |
| 64 threads, submits/s | waggle-py | celery, pgqueuer | 1.00 (0.50 to 1.00) | at least 2, missed |
| 64 async, submits/s | waggle-py | celery, pgqueuer | 4.00 (2.00 to 4.00) | at least 2, met |
`
	if got := taskTables(pythonTaskResults(t)); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestTheTableOfTasksIsAlsoJSON(t *testing.T) {
	t.Parallel()
	encoded, err := json.Marshal(pythonTaskResults(t))
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{
		`{"system":"celery","medians":{"submitMillis":2,"threadSubmitsPerSecond":1000}}`,
		`{"figure":"submitMillis","system":"waggle-py","peers":["celery"],` +
			`"ratio":{"median":1,"lowest":0.5,"highest":1.5},"target":1.2}`,
	} {
		if !strings.Contains(string(encoded), want) {
			t.Errorf("no %s in %s", want, encoded)
		}
	}
}

// Each measurement fails unless every job runs exactly once, and is stored as completed.
func TestEverySystemRunsItsTasks(t *testing.T) {
	t.Parallel()
	o := taskTestOptions("all", "")
	o.waggle = buildWaggle(t)

	cases, err := selectTaskCases(o)
	if err != nil {
		t.Fatal(err)
	}
	cases = availableTaskCases(cases)
	if err := measureTaskCases(t.Context(), o, cases); err != nil {
		t.Fatal(err)
	}

	for _, c := range cases {
		lacks := map[*taskFigure]bool{
			threadsRate: !slices.Contains(c.system.modes, blockingCalls),
			asyncRate:   !slices.Contains(c.system.modes, asyncCalls),
		}
		for _, figure := range taskFigures {
			if isMeasured := c.samples[0][figure] > 0; isMeasured == lacks[figure] {
				t.Errorf("%s has a wrong %s: %v", c.system.name, figure.key, c.samples[0])
			}
		}
	}
}
