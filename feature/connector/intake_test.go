package connector

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func parseIntake(settings string) (*Source, error) {
	f, errs := parse([]byte("sources: {s: {type: http, queue: q, "+settings+"}}"), noVariables)
	return f.Sources["s"], errors.Join(errs...)
}

func TestIntakeKeysAreChecked(t *testing.T) {
	for settings, want := range map[string]string{
		"maxBodyBytes: 26214401":                               "s.maxBodyBytes: must be at most 25MiB",
		"maxBodyBytes: 25MB":                                   "s.maxBodyBytes: must be a size",
		"maxBodyBytes: 0":                                      "s.maxBodyBytes: must be a size",
		"maxBodyBytes: 17179869185GiB":                         "s.maxBodyBytes: must be a size",
		"splitPath: $.events":                                  "s.splitPath: must be a JSONPath that selects many",
		"splitPath: $.*, payloads: any":                        "s.splitPath: needs JSON",
		"rateLimit: {burst: 1}":                                "s.rateLimit.requestsPerMinute: is required",
		"filter: {require: [{equals: a}]}":                     "s.filter.require[0].header: is required",
		"filter: {require: [{header: a}]}":                     "s.filter.require[0]: needs exactly one",
		"filter: {exclude: [{header: a, equals: b, in: [c]}]}": "s.filter.exclude[0]: needs exactly one",
		"filter: {exclude: [{header: a, exists: false}]}":      "s.filter.exclude[0].exists: must be true",
	} {
		_, err := parseIntake(settings)
		require.ErrorContains(t, err, want)
	}
}

func TestSizesTakeUnits(t *testing.T) {
	for text, want := range map[string]int64{"26214400": 25 << 20, "25MiB": 25 << 20, "64 KiB": 64 << 10, "1": 1} {
		s, err := parseIntake("maxBodyBytes: " + text)
		require.NoError(t, err)
		require.Equal(t, want, s.BodyLimit())
	}
}

func TestARateLimitRefillsAfterItsBurst(t *testing.T) {
	for _, test := range []struct {
		settings string
		burst    int
		wait     time.Duration
	}{
		{"requestsPerMinute: 6", 6, 10 * time.Second},
		{"requestsPerMinute: 0.5", 1, 2 * time.Minute},
		{"requestsPerMinute: 60, burst: 2", 2, time.Second},
	} {
		s, err := parseIntake(fmt.Sprintf("rateLimit: {%s}", test.settings))
		require.NoError(t, err)

		now := time.Now()
		for range test.burst {
			require.Zero(t, s.RateLimit.Take(now))
		}
		for range 3 { // a refused request uses up nothing
			require.InDelta(t, test.wait, s.RateLimit.Take(now), float64(time.Millisecond))
		}
		require.Zero(t, s.RateLimit.Take(now.Add(test.wait+time.Millisecond)))
	}
}

func TestHeaderRules(t *testing.T) {
	header := http.Header{"X-Event": {"first", "order.paid.late"}, "X-Empty": {""}, "odd_name": {"v"}}
	for rule, matches := range map[string]bool{
		"header: x-event, equals: order.paid.late":  true,
		"header: x-event, equals: Order.paid.late":  false,
		"header: x-event, equals: first":            false,
		"header: X-EVENT, in: [a, order.paid.late]": true,
		"header: X-Event, in: [a]":                  false,
		"header: X-Event, matches: order.**":        true,
		"header: X-Event, matches: order.*":         false,
		"header: X-Empty, exists: true":             true,
		"header: X-Empty, equals: ''":               true,
		"header: X-Absent, equals: ''":              false,
		"header: X-Absent, exists: true":            false,
		"header: Odd_Name, equals: v":               true,
	} {
		required, err := parseIntake("filter: {require: [{header: X-Event, exists: true}, {" + rule + "}]}")
		require.NoError(t, err)
		require.Equal(t, matches, required.Filter.Passes(header), rule)

		excluded, err := parseIntake("filter: {exclude: [{header: X-Absent, exists: true}, {" + rule + "}]}")
		require.NoError(t, err)
		require.Equal(t, !matches, excluded.Filter.Passes(header), rule)
	}
}
