package main

import (
	"fmt"
	"strings"
)

// bullMQRatios are the figures of waggle-ts as shares of BullMQ's. A backlog has Rate instead of the latencies.
type bullMQRatios struct {
	Median   *ratio `json:"median,omitempty"`
	P99      *ratio `json:"p99,omitempty"`
	FirstP99 *ratio `json:"firstP99,omitempty"`
	Rate     *ratio `json:"rate,omitempty"`
	CPU      *ratio `json:"cpu"`
}

// ratiosToBullMQ returns nil unless the case is on waggle-ts, and its scenario also ran on BullMQ.
func (c *ordinaryCase) ratiosToBullMQ(cases []*ordinaryCase) *bullMQRatios {
	cpu := c.ratioTo(cases, bullMQ, ordinarySample.cpuPerJob)
	if c.system != waggleOnNode || cpu == nil {
		return nil
	}

	if c.scenario.rate == 0 {
		return &bullMQRatios{Rate: c.ratioTo(cases, bullMQ, ordinarySample.jobsPerSecond), CPU: cpu}
	}
	return &bullMQRatios{
		Median:   c.ratioTo(cases, bullMQ, ordinarySample.medianLatency),
		P99:      c.ratioTo(cases, bullMQ, ordinarySample.p99Latency),
		FirstP99: c.ratioTo(cases, bullMQ, ordinarySample.firstP99Latency),
		CPU:      cpu,
	}
}

const bullMQHeading = `
The CPU time of Node.js is listed under brokers. The figures of waggle-ts as shares of BullMQ's:

| scenario | median | p99 | jobs/s | CPU per job | p99 at first |
|---|---|---|---|---|---|
`

// bullMQTable formats the ratios as Markdown. It is empty if there are none.
func bullMQTable(results []ordinaryResult) string {
	var rows strings.Builder
	for _, result := range results {
		if r := result.ToBullMQ; r != nil {
			fmt.Fprintf(&rows, "| %s | %v | %v | %v | %v | %v |\n",
				result.Scenario, r.Median, r.P99, r.Rate, r.CPU, r.FirstP99)
		}
	}

	if rows.Len() == 0 {
		return ""
	}
	return bullMQHeading + rows.String()
}
