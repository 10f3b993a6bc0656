package main

import (
	"strings"
	"testing"
	"time"
)

func stepTestOptions(systems string) options {
	return options{only: systems, rounds: 1, steps: stepOptions{size: 120, workers: 2, handlers: 4}}
}

// samplesOfSeconds returns samples of 1,000 jobs, which have used a second of CPU time in PostgreSQL.
func samplesOfSeconds(seconds ...time.Duration) (samples []stepSample) {
	for _, n := range seconds {
		cpu := cpuTimes{postgres: time.Second}
		samples = append(samples, stepSample{jobs: 1000, elapsed: n * time.Second, cpu: cpu})
	}
	return samples
}

func TestTheTableOfStepsComparesWithinARoundAndPhase(t *testing.T) {
	t.Parallel()
	cases, err := selectStepCases(stepTestOptions("absurd,waggle"))
	if err != nil || len(cases) != 2 {
		t.Fatalf("%d cases, %v", len(cases), err)
	}

	cases[0].cold, cases[0].warm = samplesOfSeconds(2, 4, 8), samplesOfSeconds(1, 1, 1)
	cases[1].cold, cases[1].warm = samplesOfSeconds(10, 4, 16), samplesOfSeconds(4, 4, 4)

	table := stepTable(summarizeSteps(cases))
	for _, want := range []string{
		"| cold | waggle | 250 |  | 1.00 | 0.00 / 0.00 / 1.00 |",
		"| cold | absurd | 100 | 2.00 (1.00 to 5.00) |",
		"| warm | absurd | 250 | 4.00 (4.00 to 4.00) |",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
}

func TestJobFlagsOfStepsAreChecked(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*options){
		`"river"`:        func(o *options) { o.only = "waggle,river" },
		"-step-jobs":     func(o *options) { o.steps.size = 0 },
		"-step-workers":  func(o *options) { o.steps.workers = 0 },
		"-step-handlers": func(o *options) { o.steps.handlers = -1 },
	} {
		o := stepTestOptions("")
		change(&o)

		_, err := selectStepCases(o)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

// Each measurement fails unless the database shows every job as completed, with all its steps.
func TestEverySystemCompletesItsSteps(t *testing.T) {
	t.Parallel()
	o := stepTestOptions("")
	o.waggle = buildWaggle(t)

	cases, err := selectStepCases(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := measureStepCases(t.Context(), o, cases); err != nil {
		t.Fatal(err)
	}

	for _, r := range summarizeSteps(cases) {
		usedBroker := r.BrokerCPU > 0
		if r.Rate <= 0 || r.ClientCPU <= 0 || r.PostgresCPU <= 0 || usedBroker != (r.System == jobsOnWaggle) {
			t.Errorf("incomplete result: %+v", r)
		}
	}
}
