// Package taskinfo holds the names and limits of tasks and flows that brokers and clients share.
package taskinfo

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// Group is the consumer group of every app.
	Group = "tasks"
	// TaskHeader holds the name of a job's task.
	TaskHeader = "waggle-task"
	// DelayHeader holds the delay of a job in an outbox in milliseconds, so that it can be repaired after a step of the
	// clock.
	DelayHeader = "waggle-delay-ms"
	// FlowHeader holds ID/STAGE/POSITION in the jobs of a flow.
	FlowHeader = "waggle-flow"

	// MaxNameBytes limits the name of an app or a task.
	MaxNameBytes = 120
	// MaxUniqueBytes limits a unique value.
	MaxUniqueBytes = 1024
	// MaxFlowJobs limits the jobs of a flow.
	MaxFlowJobs = 10_000
	// MaxStages limits its stages.
	MaxStages = 100
)

// Priorities are the suffixes of an app's queues, highest first.
var Priorities = []string{"high", "normal", "low"}

// Queue returns the name of one of an app's queues.
func Queue(app, priority string) string { return app + "." + priority }

// AppOf reverses Queue.
func AppOf(queue string) (app string, found bool) {
	dot := strings.LastIndexByte(queue, '.')
	if dot <= 0 || !slices.Contains(Priorities, queue[dot+1:]) {
		return "", false
	}
	return queue[:dot], true
}

// CheckName refuses an invalid name of an app or a task. The error begins with the field.
func CheckName(field, name string) error {
	forbidden := func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }
	if name == "" || len(name) > MaxNameBytes || !utf8.ValidString(name) || strings.ContainsFunc(name, forbidden) {
		return fmt.Errorf("%s must have 1 to %d bytes, without spaces or control characters", field, MaxNameBytes)
	}
	return nil
}

// TaskOf returns the value of TaskHeader, or nothing.
func TaskOf(headers iter.Seq2[[]byte, []byte]) string {
	for name, value := range headers {
		if string(name) == TaskHeader {
			return string(value)
		}
	}
	return ""
}
