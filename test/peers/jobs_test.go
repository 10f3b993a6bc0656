package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// jobsInOrder returns the jobs of a ledger with one key.
func jobsInOrder(l *jobLedger) (jobs []job) {
	for _, m := range l.messages()[0] {
		jobs = append(jobs, job{string(m.payload)})
	}
	return jobs
}

func TestTheLedgerOfJobsSeesWhatIsWrong(t *testing.T) {
	t.Parallel()
	l := newJobLedger(jobHandler{failEvery: 50}, 4, 1, true)
	jobs := jobsInOrder(l)

	if err := l.handle(t.Context(), jobs[0]); !errors.Is(err, errPlannedFailure) {
		t.Fatalf("the first attempt returned %v", err)
	}

	// Job 1 overtakes the retry of job 0, job 2 runs twice, and job 3 never runs.
	for _, j := range []job{jobs[1], jobs[0], jobs[2], jobs[2], {"not ours"}} {
		if err := l.handle(t.Context(), j); err != nil {
			t.Fatal(err)
		}
	}

	err := l.verify()
	if err == nil || !strings.HasSuffix(err.Error(), "1 unfinished, 1 repeated, 1 out of order, 1 foreign") {
		t.Errorf("verify returned %v", err)
	}
}

func TestTheLedgerOfJobsLeavesTheLastFivePercentOutOfTheRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		l := newJobLedger(jobHandlers["slow"], 100, 1, false)
		jobs := jobsInOrder(l)

		start := time.Now()
		for _, j := range append(jobs[1:], jobs[0]) { // job 0 is the slow one
			if err := l.handle(t.Context(), j); err != nil {
				t.Fatal(err)
			}
		}

		if err := l.verify(); err != nil {
			t.Error(err)
		}
		if l.rate(start) != 100 || time.Since(start) != 990*time.Millisecond+slowJob {
			t.Errorf("%v jobs/s, all done after %v", l.rate(start), time.Since(start))
		}
	})
}

func TestTheTableOfJobsComparesWithinARound(t *testing.T) {
	t.Parallel()
	cases, err := selectJobCases(jobTestOptions("100ms,100ms+keys"))
	if err != nil || len(cases) != 3 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}

	for i, rates := range [][]float64{{4000, 3000, 1000}, {1000, 3000, 500}, {2000, 1500, 500}} {
		for _, rate := range rates {
			spent := cpuTimes{postgres: time.Duration(i+1) * time.Millisecond}
			sample := jobSample{jobs: 100, rate: rate, sending: spent, working: spent}
			cases[i].samples = append(cases[i].samples, sample)
		}
	}

	table := jobTable(summarizeJobs(cases, 500))
	for _, want := range []string{
		"| 100ms | waggle | 100 | 3000 | 0.60 | 2.00 (1.00 to 4.00) |  | 20.0 | 0.50 (0.50 to 0.50) |",
		"| 100ms | river | 100 | 1000 | 0.20 |  |  | 40.0 |  | 0.0 / 0.0 / 40.0 | 20.0 |",
		"| 100ms+keys | waggle | 100 | 1500 | 0.30 |  | 0.50 (0.50 to 0.50) | 60.0 |  |",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
}

func jobTestOptions(scenarios string) options {
	return options{rounds: 1, jobs: jobOptions{scenarios: scenarios, size: 100, handlers: 20, keys: 30, hold: 1}}
}

func TestJobFlagsAreChecked(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*options){
		"unknown handler": func(o *options) { o.jobs.scenarios = "fast" },
		"unknown variant": func(o *options) { o.jobs.scenarios = "slow+" },
		"listed twice":    func(o *options) { o.jobs.scenarios = "slow,slow" },
		"unknown system":  func(o *options) { o.only = "waggle,nats" },
		"nothing to run":  func(o *options) { o.jobs.scenarios, o.only = "slow+keys", "river" },
		"no jobs":         func(o *options) { o.jobs.size = 0 },
	} {
		o := jobTestOptions("all")
		if _, err := selectJobCases(o); err != nil {
			t.Fatal(err)
		}

		change(&o)
		if _, err := selectJobCases(o); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

// buildWaggle returns the path of the program. It skips the test if there is no PostgreSQL to run that on.
func buildWaggle(t *testing.T) string {
	if _, err := find("initdb"); err != nil {
		t.Skip("LEFT OUT: no PostgreSQL: ", err)
	}

	program := filepath.Join(t.TempDir(), "waggle")
	build := exec.CommandContext(t.Context(), "go", "build", "-C", "../..", "-buildvcs=false", "-o", program, ".")
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return program
}

// Each measurement audits its own jobs, and fails unless the database shows all of them as completed.
func TestJobScenariosCompleteEveryJob(t *testing.T) {
	t.Parallel()
	o := jobTestOptions("failing+keys,failing+spread,empty+snapshot")
	o.jobs.profiles = t.TempDir()
	o.waggle = buildWaggle(t)

	cases, err := selectJobCases(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := measureJobCases(t.Context(), o, cases); err != nil {
		t.Fatal(err)
	}

	for _, r := range summarizeJobs(cases, o.jobs.handlers) {
		usedBroker := r.BrokerCPU > 0
		if r.Rate <= 0 || r.ClientCPU <= 0 || r.PostgresCPU <= 0 || usedBroker != (r.System == jobsOnWaggle) {
			t.Errorf("incomplete result: %+v", r)
		}
	}

	for _, name := range []string{"failing+spread-waggle-1-broker3.pprof", "empty+snapshot-river-1-worker.pprof"} {
		profile, err := os.ReadFile(filepath.Join(o.jobs.profiles, name))
		if err != nil || len(profile) == 0 {
			t.Errorf("%s: %d bytes, %v", name, len(profile), err)
		}
	}
}
