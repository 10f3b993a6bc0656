package explorer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/client"
)

// observe completes the history with what the brokers report at the end. The consumer has stopped.
func (q *sequence) observe(ctx context.Context, c *client.Client) error {
	if err := q.observeDeadLetters(ctx, c); err != nil {
		return err
	}
	if err := q.observeList(ctx, c); err != nil {
		return err
	}
	for _, f := range q.flows {
		if err := q.observeFlow(ctx, c, f); err != nil {
			return err
		}
	}

	for _, j := range filter(q.jobs, func(j *job) bool { return j.ref != nil && q.has(leases) }) {
		status, err := c.JobStatus(ctx, *j.ref)
		switch {
		case errors.Is(err, client.ErrDeliveryMismatch):
			continue // a group with partition delivery has no status
		case errors.Is(err, client.ErrNotFound):
			status = &client.JobStatus{State: client.JobSettled, LastError: err.Error()}
		case err != nil:
			return err
		case status.State == client.JobLeased && q.may(loses, j):
			// The backlog does not count a message that was removed during its lease. That lease must still end.
			return fmt.Errorf("%s is leased until %s", j.marker, status.DueAt)
		}
		j.status = status
		q.note("%s has the status %s", j.marker, encode(status))
	}

	if q.counter.tried == 0 {
		return nil
	}
	results, err := c.KV(ctx, client.KVGet(q.name, "counter"))
	if err != nil || !results[0].Found {
		return err
	}
	_, err = fmt.Sscan(string(results[0].Value), &q.counter.final)
	return err
}

func (q *sequence) observeDeadLetters(ctx context.Context, c *client.Client) error {
	var markers []string
	for _, queue := range q.queues() {
		letters, err := c.DeadLetters(ctx, client.DeadLetterQuery{Queue: queue, Group: q.group, Limit: 1000})
		if err != nil {
			return err
		}
		for _, letter := range letters {
			markers = append(markers, markerIn(letter.Bytes()))
		}
	}

	if q.script.uses("sqs-redrive") {
		moved, err := fetchMarkers(ctx, c, q.redriveQueue())
		if err != nil && !errors.Is(err, client.ErrNotFound) {
			return err
		}
		markers = append(markers, moved...)
	}

	for _, j := range q.jobs {
		j.isDeadLetter = slices.Contains(markers, j.marker)
	}
	q.note("dead letters: %v", markers)
	return nil
}

// fetchMarkers reads a whole queue.
func fetchMarkers(ctx context.Context, c *client.Client, queue string) (markers []string, _ error) {
	partitions, _, err := c.ChangedPartitions(ctx, queue, time.Time{})
	for _, partition := range partitions {
		for offset := partition.Start; offset <= partition.Last; {
			fetched, err := c.Fetch(ctx, queue, partition.Name, offset)
			if err != nil {
				return nil, err
			}
			for _, record := range fetched.Records {
				markers = append(markers, markerIn(record.Bytes()))
			}
			offset = max(offset+1, fetched.Next)
		}
	}
	return markers, err
}

func (q *sequence) observeFlow(ctx context.Context, c *client.Client, f *flow) error {
	if f.id == "" {
		return nil
	}
	report, err := c.Flow(ctx, f.id)
	if errors.Is(err, client.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	f.report, f.outcomes = report, map[string]client.FlowJob{}
	q.note("%s is %s", f.id, report.State)
	for stage, jobs := range f.stages {
		page, err := c.FlowJobs(ctx, f.id, client.FlowJobQuery{Stage: stage})
		if err != nil {
			return err
		}
		for i, outcome := range page.Rows {
			f.outcomes[jobs[i].marker] = outcome
			q.note("  its job %s is %s %s %s", jobs[i].marker, outcome.State, outcome.Result, outcome.Error)
		}
	}
	return nil
}
