package main

import (
	"fmt"
	"strings"
)

// ordinaryResult has the medians of a case's rounds. Times are in milliseconds.
type ordinaryResult struct {
	Scenario string `json:"scenario"`
	System   string `json:"system"`
	// Median and P99 are set for jobs on a schedule, and Rate for a backlog.
	Median float64 `json:"medianMillis,omitempty"`
	P99    float64 `json:"p99Millis,omitempty"`
	Rate   float64 `json:"jobsPerSecond,omitempty"`
	// FirstP99 is that of the first seconds, which the other figures leave out.
	FirstP99 float64 `json:"firstP99Millis,omitempty"`
	// CPU covers all processes. The next three divide it by process; the client includes the proxy.
	CPU         float64 `json:"millisPerJob"`
	ClientCPU   float64 `json:"clientMillisPerJob"`
	BrokerCPU   float64 `json:"brokerMillisPerJob"`
	PostgresCPU float64 `json:"postgresMillisPerJob"`
	// Trips and Statements are counted between the system and PostgreSQL.
	Trips      float64 `json:"tripsPerJob"`
	Statements float64 `json:"statementsPerJob"`
	// The ratios are set if the run also measured the case that they compare with.
	MedianToRiver   *ratio `json:"medianToRiver,omitempty"`
	P99ToRiver      *ratio `json:"p99ToRiver,omitempty"`
	FirstP99ToRiver *ratio `json:"firstP99ToRiver,omitempty"`
	RateToRiver     *ratio `json:"rateToRiver,omitempty"`
	RateToOneBroker *ratio `json:"rateToOneBroker,omitempty"`
	CPUToRiver      *ratio `json:"cpuToRiver,omitempty"`
}

// ordinaryFigure reads one figure of a sample.
type ordinaryFigure func(ordinarySample) float64

func (s ordinarySample) medianLatency() float64 { return s.latency.p50 }

func (s ordinarySample) p99Latency() float64 { return s.latency.p99 }

func (s ordinarySample) firstP99Latency() float64 { return s.first.p99 }

func (s ordinarySample) jobsPerSecond() float64 { return s.rate }

func (s ordinarySample) cpuPerJob() float64 { return s.millisPerJob(s.cpu.sum()) }

func summarizeOrdinary(cases []*ordinaryCase) []ordinaryResult {
	var results []ordinaryResult
	for _, c := range cases {
		result := ordinaryResult{
			Scenario:    c.scenario.name,
			System:      c.system,
			Median:      c.medianOf(ordinarySample.medianLatency),
			P99:         c.medianOf(ordinarySample.p99Latency),
			Rate:        c.medianOf(ordinarySample.jobsPerSecond),
			CPU:         c.medianOf(ordinarySample.cpuPerJob),
			ClientCPU:   c.medianOf(func(s ordinarySample) float64 { return s.millisPerJob(s.cpu.client) }),
			BrokerCPU:   c.medianOf(func(s ordinarySample) float64 { return s.millisPerJob(s.cpu.brokers) }),
			PostgresCPU: c.medianOf(func(s ordinarySample) float64 { return s.millisPerJob(s.cpu.postgres) }),
			Trips:       c.medianOf(func(s ordinarySample) float64 { return s.perJob(float64(s.wire.Trips)) }),
			Statements:  c.medianOf(func(s ordinarySample) float64 { return s.perJob(float64(s.wire.Statements)) }),
			CPUToRiver:  c.ratioTo(cases, jobsOnRiver, ordinarySample.cpuPerJob),
		}

		if c.scenario.rate > 0 {
			result.MedianToRiver = c.ratioTo(cases, jobsOnRiver, ordinarySample.medianLatency)
			result.P99ToRiver = c.ratioTo(cases, jobsOnRiver, ordinarySample.p99Latency)
			result.FirstP99 = c.medianOf(ordinarySample.firstP99Latency)
			result.FirstP99ToRiver = c.ratioTo(cases, jobsOnRiver, ordinarySample.firstP99Latency)
		} else {
			result.RateToRiver = c.ratioTo(cases, jobsOnRiver, ordinarySample.jobsPerSecond)
			result.RateToOneBroker = c.ratioTo(cases, oneBroker, ordinarySample.jobsPerSecond)
		}
		results = append(results, result)
	}
	return results
}

func (c *ordinaryCase) medianOf(figure ordinaryFigure) float64 {
	return median(figuresOf(c.samples, figure))
}

// ratioTo returns nil unless the scenario also ran on the system, and that is another.
func (c *ordinaryCase) ratioTo(cases []*ordinaryCase, system string, figure ordinaryFigure) *ratio {
	for _, other := range cases {
		if other != c && other.system == system && other.scenario == c.scenario {
			return newRatio(figuresOf(c.samples, figure), figuresOf(other.samples, figure))
		}
	}
	return nil
}

// ordinaryTable formats the results as Markdown.
func ordinaryTable(results []ordinaryResult) string {
	var table strings.Builder
	fmt.Fprintln(&table, "| scenario | system | median ms | of River's | p99 ms | of River's | jobs/s | of River's "+
		"| of one broker's | CPU ms per job | of River's | client / brokers / PostgreSQL | trips | statements "+
		"| p99 ms at first | of River's |")
	fmt.Fprintln(&table, strings.Repeat("|---", 16)+"|")

	for _, r := range results {
		fmt.Fprintf(&table, "| %s | %s ", r.Scenario, r.System)
		if r.Rate > 0 {
			fmt.Fprintf(&table, "| | | | | %.0f | %v | %v ", r.Rate, r.RateToRiver, r.RateToOneBroker)
		} else {
			fmt.Fprintf(&table, "| %.1f | %v | %.1f | %v | | | ", r.Median, r.MedianToRiver, r.P99, r.P99ToRiver)
		}
		fmt.Fprintf(&table, "| %.2f | %v | %.2f / %.2f / %.2f | %.2f | %.2f ",
			r.CPU, r.CPUToRiver, r.ClientCPU, r.BrokerCPU, r.PostgresCPU, r.Trips, r.Statements)
		fmt.Fprintf(&table, "| %.1f | %v |\n", r.FirstP99, r.FirstP99ToRiver)
	}
	return table.String()
}
