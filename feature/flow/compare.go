package flow

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"reflect"
	"slices"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/client"
	"waggle/feature/flow/store"
	"waggle/internal/domain/grant"
)

// compareBatch is the number of messages that one read of the log returns.
const compareBatch = 64

// comparison says whether a stored flow does the same work as a submission.
type comparison int

const (
	equal comparison = iota
	// unreadable means that some messages are gone, and that the others are equal.
	unreadable
	different
)

// compare reads only the named headers, because middleware can give the others new values in each attempt.
func (s *Service) compare(ctx context.Context, flow *store.Flow, u *submission, headers []string) (comparison, error) {
	sameStages := slices.Equal(flow.StageSizes, u.flow.StageSizes) && slices.Equal(flow.Singles, u.flow.Singles)
	if !sameStages || flow.Continues != u.flow.Continues {
		return different, nil
	}

	stored, err := store.AllJobs(ctx, s.env.DB, flow.Ref)
	if err != nil {
		return different, err
	}
	if !slices.EqualFunc(stored, u.jobs, hasSameTarget) {
		return different, nil
	}

	result := equal
	for batch := range slices.Chunk(stored, compareBatch) {
		messages, release, err := s.readMessages(ctx, flow, batch)
		if err != nil {
			return different, err
		}
		for i, j := range batch {
			result = max(result, compareMessage(messages[i], &u.jobs[j.Position].message, headers))
		}
		release()

		if result == different {
			break
		}
	}
	return result, nil
}

func hasSameTarget(stored *store.Job, submitted *pendingJob) bool {
	return stored.Queue == submitted.Queue && stored.GroupName == submitted.GroupName && stored.Task == submitted.Task
}

// content is the part of a message that says what a job does.
type content struct {
	payload  []byte
	metadata segment.Metadata
}

// readMessages returns the jobs' messages from their rows or from the log, and nil for one that is gone. They are valid
// until release is called.
func (s *Service) readMessages(
	ctx context.Context, flow *store.Flow, jobs []*store.Job,
) (messages []*content, release func(), _ error) {
	messages = make([]*content, len(jobs))
	request := broker.FetchRequest{Tenant: flow.Tenant}
	var started []int

	for i, j := range jobs {
		if j.State == client.JobWaiting && j.Body != nil {
			waiting := &pendingJob{Job: *j, flow: flow}
			if err := s.unpack(waiting); err != nil {
				return nil, nil, err
			}
			messages[i] = &content{waiting.message.Payload, waiting.message.Metadata}
		} else if j.Partition != 0 && j.PartitionName != nil {
			entry := broker.FetchEntry{Queue: j.Queue, Partition: *j.PartitionName, Offset: j.Offset, MaxBytes: 1}
			request.Entries = append(request.Entries, entry)
			started = append(started, i)
		}
	}
	if len(started) == 0 {
		return messages, func() {}, nil
	}

	// The caller may produce to these queues, and learns only whether its own flow exists.
	fetched, release, err := s.env.Broker.Fetch(grant.With(ctx, grant.All()), request)
	if err != nil {
		return nil, nil, err
	}
	for entry, i := range started {
		if cause := fetched[entry].Cause; cause.Reason != "" {
			release()
			return nil, nil, cause
		}
		if records := fetched[entry].Records; len(records) > 0 && records[0].Offset == jobs[i].Offset {
			messages[i] = &content{records[0].Payload, records[0].Metadata}
		}
	}
	return messages, release, nil
}

func compareMessage(stored *content, submitted *broker.PushItem, headers []string) comparison {
	if stored == nil {
		return unreadable
	}

	if !maps.Equal(headersOf(stored.metadata, headers), headersOf(submitted.Metadata, headers)) {
		return different
	}

	storedKey, _ := stored.metadata.RawKey()
	submittedKey, _ := submitted.Metadata.RawKey()
	if bytes.Equal(storedKey, submittedKey) && isSameJSON(stored.payload, submitted.Payload) {
		return equal
	}
	return different
}

// headersOf returns those of the headers that have one of the names.
func headersOf(metadata segment.Metadata, names []string) map[string]string {
	headers := map[string]string{}
	for name, value := range metadata.Headers() {
		if slices.Contains(names, string(name)) {
			headers[string(name)] = string(value)
		}
	}
	return headers
}

// isSameJSON ignores white space, escapes and the order of an object's members.
func isSameJSON(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}

	var values [2]any
	for i, text := range [][]byte{a, b} {
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if decoder.Decode(&values[i]) != nil {
			return false
		}
	}
	return reflect.DeepEqual(values[0], values[1])
}
