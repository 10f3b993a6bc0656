package joblist

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"waggle/feature/job"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/textsearch"
)

const (
	// DefaultLimit is the usual Query.Limit.
	DefaultLimit = 100
	// MaxLimit is the highest.
	MaxLimit = 1000
	// maxContains bounds the text that is sought, in bytes.
	maxContains = 4096
)

// Query selects jobs. A job must match every field that is set.
type Query struct {
	// App selects one app. The default is all that the caller may inspect.
	App string
	// Task selects one task.
	Task string
	// State is a jobinfo.State, or "queued", "running", "failing" or "failed".
	State string
	// Tags must all be among the job's.
	Tags []Tag
	// Contains is a part of the arguments' JSON in any layout, or of one of its strings. Case matters.
	Contains []byte
	// Since selects the jobs that were created at or after it.
	// With the State "failed" or "dead_lettered", it selects those that have failed since.
	Since time.Time
	// After is the NextAfter of the previous page.
	After string
	// Limit is the most rows, from 1 to MaxLimit.
	Limit int
}

// Tag is a name and its value.
type Tag struct {
	// Name and Value are compared whole, but without the spaces around them, which no page shows.
	Name, Value string
}

// check returns where the scan begins. Each error begins with a field.
func (q *Query) check() (cursor, error) {
	if q.App != "" {
		if err := taskinfo.CheckName("app", q.App); err != nil {
			return cursor{}, err
		}
	}
	if q.Task != "" {
		if err := taskinfo.CheckName("task", q.Task); err != nil {
			return cursor{}, err
		}
	}

	switch {
	case planOf(q.State) == nil:
		return cursor{}, errors.New("state must be one of " + stateNames())
	case len(q.Tags) > taskinfo.MaxTags:
		return cursor{}, fmt.Errorf("tag may be given at most %d times", taskinfo.MaxTags)
	case len(q.Contains) > maxContains:
		return cursor{}, fmt.Errorf("contains exceeds %d bytes: search for a shorter text", maxContains)
	case q.Limit < 1 || q.Limit > MaxLimit:
		return cursor{}, fmt.Errorf("limit must be from 1 to %d", MaxLimit)
	}

	for _, tag := range q.Tags {
		if err := taskinfo.CheckTag(tag.Name, tag.Value); err != nil {
			return cursor{}, err
		}
	}
	return parseCursor(q.After)
}

func (q *Query) needsContent() bool { return q.Task != "" || len(q.Tags) > 0 || len(q.Contains) > 0 }

// matches compares the task, the tags and the arguments. The pattern is that of Contains.
func (q *Query) matches(message *job.Message, pattern *textsearch.Pattern) bool {
	var task, tags []byte
	for name, value := range message.Metadata.Headers() {
		switch string(name) {
		case taskinfo.TaskHeader:
			task = value
		case taskinfo.TagsHeader:
			tags = value
		}
	}
	if q.Task != "" && string(task) != q.Task || !q.matchesTags(tags) {
		return false
	}
	return message.Metadata.Encoding().Contains(message.Payload, pattern)
}

// matchesTags parses only the headers that can match. One without an escape has each value as it is.
func (q *Query) matchesTags(header []byte) bool {
	if len(q.Tags) == 0 {
		return true
	}
	if bytes.IndexByte(header, '\\') < 0 {
		for _, tag := range q.Tags {
			if !hasValue(header, taskinfo.TrimTag(tag.Value)) {
				return false
			}
		}
	}

	tags, _ := taskinfo.ParseTags(string(header)) // an invalid header has no tags
	for _, tag := range q.Tags {
		if !taskinfo.HasTag(tags, tag.Name, tag.Value) {
			return false
		}
	}
	return true
}

// hasValue reports whether a header without escapes has a string that is the value, apart from spaces around it.
func hasValue(header []byte, value string) bool {
	if !bytes.Contains(header, []byte(value)) {
		return false
	}

	for part := range bytes.SplitSeq(header, []byte{'"'}) {
		if string(bytes.Trim(part, " ")) == value {
			return true
		}
	}
	return false
}
