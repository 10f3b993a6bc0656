package testkit

import (
	"encoding/json"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

// Request stores a step or begins a wait of any kind. It fills in the request's StepRef.
func (r JobRun) Request(name string, request client.StepRequest) client.JobStep {
	r.t.Helper()
	request.StepRef = r.ref(name)
	return r.store(request)
}

// Receive begins a wait of an hour for a message, or returns its outcome.
func (r JobRun) Receive(name string, topics ...string) client.JobStep {
	r.t.Helper()
	timeout := time.Hour.Milliseconds()
	return r.Request(name, client.StepRequest{Kind: stepinfo.KindReceive, Topics: topics, TimeoutMs: &timeout})
}

// SuspendFor suspends the job for waits that have begun.
func (r JobRun) SuspendFor(name string, others ...string) {
	r.t.Helper()
	suspended, err := r.client.SuspendJob(r.t.Context(), r.Queue, r.ref(name), others...)
	require.NoError(r.t, err)
	require.True(r.t, suspended)
}

// Undo stores that a step has been undone.
func (r JobRun) Undo(name string) {
	r.t.Helper()
	_, err := r.client.StoreUndo(r.t.Context(), r.Queue, client.UndoRequest{StepRef: r.ref(name)})
	require.NoError(r.t, err)
}

// EndWith acknowledges the job with a result, which is JSON text, or with the error of another status.
func (r JobRun) EndWith(status client.AckStatus, text string) {
	r.t.Helper()
	ack := r.Message.Ack()
	ack.Status = status
	if status == client.Completed {
		ack.Result = new(json.RawMessage(text))
	} else {
		ack.Error = text
	}

	_, err := r.client.Ack(r.t.Context(), taskinfo.Group, ack)
	require.NoError(r.t, err)
}
