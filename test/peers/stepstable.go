package main

import (
	"fmt"
	"strings"
	"time"
)

// stepResult has the medians of a system's rounds in one phase. CPU time is in milliseconds per job.
type stepResult struct {
	// Phase is cold or warm.
	Phase  string  `json:"phase"`
	System string  `json:"system"`
	Rate   float64 `json:"jobsPerSecond"`
	// CPU covers all processes. The next three divide it by process.
	CPU         float64 `json:"millisPerJob"`
	ClientCPU   float64 `json:"clientMillisPerJob"`
	BrokerCPU   float64 `json:"brokerMillisPerJob"`
	PostgresCPU float64 `json:"postgresMillisPerJob"`
	// WaggleToThis is waggle's rate as a ratio to this system's. It is set if the run measured both.
	WaggleToThis *ratio `json:"waggleToThis,omitempty"`
}

func summarizeSteps(cases []*stepCase) []stepResult {
	cold := summarizePhase("cold", cases, func(c *stepCase) []stepSample { return c.cold })
	warm := summarizePhase("warm", cases, func(c *stepCase) []stepSample { return c.warm })
	return append(cold, warm...)
}

// summarizePhase expects waggle to be the first case, if it is one.
func summarizePhase(phase string, cases []*stepCase, samplesOf func(*stepCase) []stepSample) []stepResult {
	var results []stepResult
	var waggleRates []float64
	for _, c := range cases {
		samples := samplesOf(c)
		rates := figuresOf(samples, stepSample.rate)
		medianCPU := func(part func(cpuTimes) time.Duration) float64 {
			return median(figuresOf(samples, func(s stepSample) float64 { return s.perJob(part(s.cpu)) }))
		}

		result := stepResult{
			Phase:       phase,
			System:      c.system.name,
			Rate:        median(rates),
			CPU:         medianCPU(cpuTimes.sum),
			ClientCPU:   medianCPU(func(t cpuTimes) time.Duration { return t.client }),
			BrokerCPU:   medianCPU(func(t cpuTimes) time.Duration { return t.brokers }),
			PostgresCPU: medianCPU(func(t cpuTimes) time.Duration { return t.postgres }),
		}

		if c.system.name == jobsOnWaggle {
			waggleRates = rates
		} else if waggleRates != nil {
			result.WaggleToThis = newRatio(waggleRates, rates)
		}
		results = append(results, result)
	}
	return results
}

// stepTable formats the results as Markdown.
func stepTable(results []stepResult) string {
	var table strings.Builder
	fmt.Fprintln(&table, "| phase | system | jobs/s | waggle's ratio | CPU ms per job | Python / broker / PostgreSQL |")
	fmt.Fprintln(&table, "|---|---|---|---|---|---|")

	for _, r := range results {
		fmt.Fprintf(&table, "| %s | %s | %.0f | %v | %.2f | %.2f / %.2f / %.2f |\n",
			r.Phase, r.System, r.Rate, r.WaggleToThis, r.CPU, r.ClientCPU, r.BrokerCPU, r.PostgresCPU)
	}
	return table.String()
}
