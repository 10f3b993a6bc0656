package main

import (
	"testing"
	"time"
)

func TestJobFlagsOfSnapshotsAreChecked(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*options){
		"unknown scenario": func(o *options) { o.snapshot.scenarios = "delayed,flood" },
		"unknown system":   func(o *options) { o.only = "nats" },
		"no rate":          func(o *options) { o.snapshot.rate = 0 },
		"no duration":      func(o *options) { o.ordinary.duration = 0 },
	} {
		o := options{snapshot: snapshotOptions{scenarios: "all", jobs: 1, rate: 1}}
		o.ordinary.duration = time.Second
		if cases, err := selectSnapshotCases(o); err != nil || len(cases) != 4 {
			t.Fatalf("%d cases, %v", len(cases), err)
		}

		change(&o)
		if _, err := selectSnapshotCases(o); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
}
