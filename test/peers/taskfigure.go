package main

import (
	"fmt"
	"strings"
)

// taskFigure is a quantity that a scenario measures.
type taskFigure struct {
	// key is its name in JSON.
	key, heading string
	// isRate says that more is better. The other figures are milliseconds.
	isRate bool
}

var (
	submitTime    = &taskFigure{key: "submitMillis", heading: "submit, ms"}
	senderCPU     = &taskFigure{key: "senderCPUMillis", heading: "its CPU in the sender, ms"}
	serverCPU     = &taskFigure{key: "serverCPUMillis", heading: "in the servers, ms"}
	threadsRate   = &taskFigure{key: "threadSubmitsPerSecond", heading: "64 threads, submits/s", isRate: true}
	asyncRate     = &taskFigure{key: "asyncSubmitsPerSecond", heading: "64 async, submits/s", isRate: true}
	medianLatency = &taskFigure{key: "medianMillis", heading: "submit to start, median ms"}
	p99Latency    = &taskFigure{key: "p99Millis", heading: "submit to start, p99 ms"}
	backlogRate   = &taskFigure{key: "backlogJobsPerSecond", heading: "backlog, jobs/s", isRate: true}
	warmRate      = &taskFigure{key: "warmJobsPerSecond", heading: "warm backlog, jobs/s", isRate: true}
)

// taskFigures is in the order of the table's columns.
var taskFigures = []*taskFigure{
	submitTime, senderCPU, serverCPU, threadsRate, asyncRate, medianLatency, p99Latency, backlogRate, warmRate,
}

func (f *taskFigure) format(value float64) string {
	if f.isRate {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.2f", value)
}

// taskSample has the figures of one system in one round. Those that were not measured are missing.
type taskSample map[*taskFigure]float64

func (s taskSample) String() string {
	var parts []string
	for _, figure := range taskFigures {
		if value, ok := s[figure]; ok {
			parts = append(parts, figure.key+" "+figure.format(value))
		}
	}
	return strings.Join(parts, ", ")
}
