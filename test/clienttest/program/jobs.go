package main

import (
	"cmp"
	"context"
	"encoding/json"

	"waggle/client"
	"waggle/test/clienttest"
)

// reportOrFail reports the event, or else the error.
func reportOrFail(event clienttest.Event, err error) {
	if err != nil {
		event = clienttest.Event{Kind: clienttest.Failed, ID: event.ID, Error: errorName(err)}
	}
	report(event)
}

func (p *program) submit(ctx context.Context, m clienttest.Message) {
	var handle *client.JobHandle
	var err error
	if m.Bytes != nil {
		handle, err = p.bytes.Submit(ctx, clienttest.Group, m.Bytes, optionsOf(m)...)
	} else {
		handle, err = p.values.Submit(ctx, clienttest.Group, valueOf(m), optionsOf(m)...)
	}

	event := clienttest.Event{Kind: clienttest.Sent, ID: m.ID}
	if err == nil {
		event.Handle = handle.String()
	}
	reportOrFail(event, err)
}

// ask runs the command Status, Cancel or Wait.
func (p *program) ask(ctx context.Context, command clienttest.Command) (clienttest.Event, error) {
	handle, err := p.client.Job(cmp.Or(command.Status, command.Cancel, command.Wait))
	if err != nil {
		return clienttest.Event{}, err
	}

	status := new(client.JobStatus)
	switch {
	case command.Cancel != "":
		status.State, err = handle.Cancel(ctx)
	case command.Status != "":
		status, err = handle.Status(ctx)
	default:
		status, err = handle.WaitWithProgress(ctx, func(progress json.RawMessage) {
			report(clienttest.Event{Kind: clienttest.Progressed, Handle: handle.String(), Progress: progress})
		})
	}
	if err != nil {
		return clienttest.Event{}, err
	}

	event := clienttest.Event{
		Kind: clienttest.Answered, Handle: handle.String(), State: string(status.State),
		Result: status.Result, Progress: status.Progress,
	}
	for _, attempt := range status.Attempts {
		event.Outcomes = append(event.Outcomes, attempt.Outcome)
	}
	return event, nil
}

// setReports takes the steps Progress and SetResult.
func setReports(j job, run clienttest.Run) error {
	if run.Progress != nil {
		if err := j.Progress(run.Progress); err != nil {
			return err
		}
	}
	if run.SetResult != nil {
		return j.SetResult(run.SetResult)
	}
	return nil
}
