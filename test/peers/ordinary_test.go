package main

import (
	"strings"
	"testing"
	"time"

	"waggle/test/peers/internal/distance"
)

func ordinaryTestOptions(scenarios string) options {
	return options{rounds: 1, ordinary: ordinaryOptions{scenarios: scenarios, duration: 500 * time.Millisecond}}
}

func TestJobFlagsOfOrdinaryLoadAreChecked(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*options){
		"unknown scenario": func(o *options) { o.ordinary.scenarios = "queues,flood" },
		"unknown system":   func(o *options) { o.only = "waggle" },
		"no duration":      func(o *options) { o.ordinary.duration = 0 },
		"negative delay":   func(o *options) { o.ordinary.delay = -1 },
	} {
		o := ordinaryTestOptions("all")
		cases, err := selectOrdinaryCases(o)
		if err != nil || len(cases) != len(ordinaryScenarios)*len(ordinarySystems) {
			t.Fatalf("%d cases, %v", len(cases), err)
		}

		change(&o)
		if _, err := selectOrdinaryCases(o); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}

func TestTheTableOfOrdinaryLoadComparesWithinAScenario(t *testing.T) {
	t.Parallel()
	cases, err := selectOrdinaryCases(ordinaryTestOptions("trickle,fleet"))
	if err != nil {
		t.Fatal(err)
	}

	for i, c := range cases {
		scale := float64(i + 1)
		sample := ordinarySample{jobs: 100, wire: distance.Counts{Trips: 300, Statements: 1700}}
		sample.cpu.postgres = time.Duration(i+1) * time.Second
		if c.scenario.rate > 0 {
			sample.latency = percentiles{scale, 10 * scale}
		} else {
			sample.rate = 1000 * scale
		}
		c.samples = append(c.samples, sample)
	}

	table := ordinaryTable(summarizeOrdinary(cases))
	for _, want := range []string{
		"| trickle | waggle-3 | 1.0 | 0.33 (0.33 to 0.33) | 10.0 | 0.33 (0.33 to 0.33) | | | | 10.00 | 0.33 (",
		"| fleet | waggle-3 | | | | | 4000 | 0.67 (0.67 to 0.67) | 0.80 (0.80 to 0.80) | 40.00 |",
		"| 0.00 / 0.00 / 60.00 | 3.00 | 17.00 |",
	} {
		if !strings.Contains(table, want) {
			t.Errorf("no %q in\n%s", want, table)
		}
	}
}

// Each measurement audits its own jobs, and fails unless the database shows all of them as completed.
func TestOrdinaryLoadCompletesEveryJob(t *testing.T) {
	t.Parallel()
	o := ordinaryTestOptions("queues,fleet")
	o.only = threeBrokers + "," + jobsOnRiver
	o.waggle = buildWaggle(t)

	cases, err := selectOrdinaryCases(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := measureOrdinaryCases(t.Context(), o, cases); err != nil {
		t.Fatal(err)
	}

	for _, r := range summarizeOrdinary(cases) {
		if r.Median+r.Rate <= 0 || r.PostgresCPU <= 0 || r.Trips <= 0 || r.Statements <= 0 {
			t.Errorf("incomplete result: %+v", r)
		}
	}
}
