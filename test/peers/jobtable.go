package main

import (
	"fmt"
	"slices"
	"strings"
)

// jobResult has the medians of a case's rounds. CPU time is in microseconds per job.
type jobResult struct {
	Scenario string  `json:"scenario"`
	System   string  `json:"system"`
	Jobs     int     `json:"jobs"`
	Rate     float64 `json:"jobsPerSecond"`
	// CPU covers all processes, for sending and working. The next three divide it by process.
	CPU         float64 `json:"microsPerJob"`
	ClientCPU   float64 `json:"clientMicrosPerJob"`
	BrokerCPU   float64 `json:"brokerMicrosPerJob"`
	PostgresCPU float64 `json:"postgresMicrosPerJob"`
	// SendingCPU is the part of CPU that was spent before the workers started.
	SendingCPU float64 `json:"sendingMicrosPerJob"`
	// RateToLimit compares with handlers that are never idle. It is set if all jobs take the same time.
	RateToLimit float64 `json:"rateToLimit,omitempty"`
	// The other ratios are set if the run also measured the case that they compare with.
	RateToRiver *ratio `json:"rateToRiver,omitempty"`
	CPUToRiver  *ratio `json:"cpuToRiver,omitempty"`
	RateToPlain *ratio `json:"rateToPlain,omitempty"`
}

// ratio summarizes the quotients of two cases' figures, each taken within one round.
type ratio struct {
	Median  float64 `json:"median"`
	Lowest  float64 `json:"lowest"`
	Highest float64 `json:"highest"`
}

func (r *ratio) String() string {
	if r == nil {
		return ""
	}
	return fmt.Sprintf("%.2f (%.2f to %.2f)", r.Median, r.Lowest, r.Highest)
}

func rateOf(s jobSample) float64 { return s.rate }

func cpuOf(s jobSample) float64 { return s.perJob(s.total().sum()) }

func summarizeJobs(cases []*jobCase, handlers int) []jobResult {
	var results []jobResult
	for _, c := range cases {
		result := jobResult{
			Scenario:    c.scenario.name,
			System:      c.system,
			Jobs:        c.samples[0].jobs,
			Rate:        c.medianOf(rateOf),
			CPU:         c.medianOf(cpuOf),
			ClientCPU:   c.medianOf(func(s jobSample) float64 { return s.perJob(s.total().client) }),
			BrokerCPU:   c.medianOf(func(s jobSample) float64 { return s.perJob(s.total().brokers) }),
			PostgresCPU: c.medianOf(func(s jobSample) float64 { return s.perJob(s.total().postgres) }),
			SendingCPU:  c.medianOf(func(s jobSample) float64 { return s.perJob(s.sending.sum()) }),
		}

		if limit := c.scenario.handler.limit(handlers); limit > 0 {
			result.RateToLimit = result.Rate / limit
		}

		onRiver := findJobCase(cases, c.scenario.name, jobsOnRiver)
		result.RateToRiver = c.ratioTo(onRiver, rateOf)
		result.CPUToRiver = c.ratioTo(onRiver, cpuOf)
		result.RateToPlain = c.ratioTo(findJobCase(cases, c.scenario.plain, c.system), rateOf)

		results = append(results, result)
	}
	return results
}

func findJobCase(cases []*jobCase, scenario, system string) *jobCase {
	for _, c := range cases {
		if c.scenario.name == scenario && c.system == system {
			return c
		}
	}
	return nil
}

func (c *jobCase) medianOf(figure func(jobSample) float64) float64 {
	return median(figuresOf(c.samples, figure))
}

func figuresOf[S any](samples []S, figure func(S) float64) []float64 {
	var values []float64
	for _, sample := range samples {
		values = append(values, figure(sample))
	}
	return values
}

// ratioTo returns nil if there is no other case to compare with.
func (c *jobCase) ratioTo(other *jobCase, figure func(jobSample) float64) *ratio {
	if other == nil || other == c {
		return nil
	}
	return newRatio(figuresOf(c.samples, figure), figuresOf(other.samples, figure))
}

// newRatio takes the figures of two cases, by round.
func newRatio(own, other []float64) *ratio {
	var quotients []float64
	for round := range own {
		quotients = append(quotients, own[round]/other[round])
	}
	return &ratio{Median: median(quotients), Lowest: slices.Min(quotients), Highest: slices.Max(quotients)}
}

// jobTable formats the results as Markdown.
func jobTable(results []jobResult) string {
	var table strings.Builder
	fmt.Fprintln(&table, "| scenario | system | jobs | jobs/s | of the limit | of River's rate | of the plain case "+
		"| CPU us per job | of River's CPU | client / brokers / PostgreSQL | for sending |")
	fmt.Fprintln(&table, "|---|---|---|---|---|---|---|---|---|---|---|")

	for _, r := range results {
		ofLimit := ""
		if r.RateToLimit > 0 {
			ofLimit = fmt.Sprintf("%.2f", r.RateToLimit)
		}
		fmt.Fprintf(&table, "| %s | %s | %d | %.0f | %s | %v | %v | %.1f | %v | %.1f / %.1f / %.1f | %.1f |\n",
			r.Scenario, r.System, r.Jobs, r.Rate, ofLimit, r.RateToRiver, r.RateToPlain,
			r.CPU, r.CPUToRiver, r.ClientCPU, r.BrokerCPU, r.PostgresCPU, r.SendingCPU)
	}
	return table.String()
}
