// Package show formats values for the tables, sentences and suggested commands of the command line.
package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/lib/readable"
	"waggle/internal/lib/spelling"
)

// shownErrorRunes is where a table cuts an error.
const shownErrorRunes = 100

// shownKeyLength bounds the base64 of a binary key in a table or a sentence.
const shownKeyLength = 64

// Time returns t in UTC, or a dash for the zero time.
func Time(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

// OrDash keeps columns of a table apart where a cell would be empty.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// Group names a consumer group, or queue mode, in a sentence.
func Group(group string) string {
	if group == client.QueueModeGroup {
		return "queue mode"
	}
	return "group " + group
}

// Messages returns a number of messages with its noun.
func Messages(n int64) string {
	if n == 1 {
		return "1 message"
	}
	return fmt.Sprintf("%d messages", n)
}

// Filter names the topics and the filter of a group that has one of them.
func Filter(settings client.GroupSettings) string {
	var parts []string
	if !settings.Topics.IsZero() {
		parts = append(parts, "topics "+settings.Topics.String())
	}
	if settings.Filter != "" {
		parts = append(parts, "filter "+settings.Filter)
	}
	return strings.Join(parts, " and ")
}

// JobSettings names those of fair, maxInFlightPerPartition, maxOpen and historySeconds that are not at their default.
func JobSettings(settings client.GroupSettings) string {
	var parts []string
	if settings.Fair {
		parts = append(parts, "fair")
	}
	if settings.MaxInFlightPerPartition > 0 {
		parts = append(parts, fmt.Sprintf("at most %d in flight per partition", settings.MaxInFlightPerPartition))
	}
	if settings.MaxOpen > 0 {
		parts = append(parts, fmt.Sprintf("at most %d open", settings.MaxOpen))
	}
	if settings.HistorySeconds > 0 {
		parts = append(parts, "history for "+readable.Duration(time.Duration(settings.HistorySeconds)*time.Second))
	}
	return strings.Join(parts, ", ")
}

// FlowJob names a job of a flow in a sentence.
func FlowJob(job *client.FlowJob) string {
	if job.Task == "" {
		return fmt.Sprintf("the job at position %d in %s", job.Position, job.Queue)
	}
	return fmt.Sprintf("%s at position %d in %s", job.Task, job.Position, job.Queue)
}

// Key returns an open message's key as text.
func Key(m *client.OpenMessage) string {
	switch {
	case m.KeyBase64 == "":
		return m.Key
	case len(m.KeyBase64) > shownKeyLength:
		return "base64:" + m.KeyBase64[:shownKeyLength] + "..."
	default:
		return "base64:" + m.KeyBase64
	}
}

// StateEnd returns the end of a message's lease or retry delay, or the zero time.
func StateEnd(m *client.OpenMessage) time.Time {
	switch {
	case m.LeaseExpiresAt != nil:
		return *m.LeaseExpiresAt
	case m.RetryAt != nil:
		return *m.RetryAt
	}
	return time.Time{}
}

// ShortError shortens a consumer's error to one line, without its stack trace.
func ShortError(text string) string { return spelling.Clip(readable.Headline(text), shownErrorRunes) }

// Alike returns up to three of the names that somebody may have meant, the nearest first.
func Alike(name string, names []string) []string {
	distance := func(other string) int {
		a, b := strings.ToLower(name), strings.ToLower(other)
		if a != "" && b != "" && (strings.Contains(a, b) || strings.Contains(b, a)) {
			return 0
		}
		return spelling.Distance(a, b)
	}
	var near []string
	for _, other := range names {
		if distance(other) <= max(len(name), len(other), 3)/3 {
			near = append(near, other)
		}
	}
	slices.SortFunc(near, func(a, b string) int { return cmp.Or(distance(a)-distance(b), strings.Compare(a, b)) })
	return near[:min(len(near), 3)]
}
