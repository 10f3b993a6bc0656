package main

import (
	"strings"
	"testing"
	"time"
)

func TestTheTableComparesTypeScriptWithBullMQ(t *testing.T) {
	t.Parallel()
	o := ordinaryTestOptions("calm")
	o.only = "waggle-ts,bullmq"
	cases, err := selectOrdinaryCases(o)
	if err != nil {
		t.Fatal(err)
	}

	for i, latency := range []percentiles{{1, 2}, {2, 8}} {
		cpu := cpuTimes{brokers: time.Second}
		cases[i].samples = []ordinarySample{{jobs: 1, latency: latency, first: latency, cpu: cpu}}
	}

	table := ordinaryTable(summarizeOrdinary(cases))
	want := "| calm | 0.50 (0.50 to 0.50) | 0.25 (0.25 to 0.25) |  | 1.00 ("
	if !strings.Contains(table, want) {
		t.Errorf("no %q in\n%s", want, table)
	}
}
