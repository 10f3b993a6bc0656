package worker

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/lib/jsonscan"
)

// SetResult sets the job's result, which is stored with its ack: when it completes, or fails for the last time. The
// value is encoded at once, as a payload is. The error matches client.ErrTooLarge above 4 MiB, and otherwise
// client.ErrInvalid. A result over 64 KiB dead-letters the job unless the brokers have release 0.8.0, and
// `waggle migrate finalize` has run.
//
// Results and progress need PerKey or PerMessage delivery and a group with HistorySeconds. Without them they are
// dropped, and the worker logs that once.
func (m Message[T]) SetResult(value any) error {
	result, err := encodeReport("result", value, jobinfo.MaxResultBytes)
	if err == nil && m.reporter != nil {
		m.reporter.setResult(placeOf(&m.Message), result)
	}
	return err
}

// Progress replaces the job's progress with a value of at most 4 KiB; see SetResult. It does not block. The latest
// value is sent at most every 500 ms, so one that comes just before the handler returns may never be stored.
func (m Message[T]) Progress(value any) error {
	progress, err := encodeReport("progress", value, jobinfo.MaxProgressBytes)
	if err == nil && m.reporter != nil {
		m.reporter.setProgress(placeOf(&m.Message), progress)
	}
	return err
}

// Ack returns the ack that completes the message, with the result that has been set. It is for a client.Transaction.
func (m Message[T]) Ack() client.Ack {
	ack := m.Message.Ack()
	if call, ok := m.reporter.(*handlerCall); ok {
		ack.Result = call.resultOf(placeOf(&m.Message))
	}
	return ack
}

func placeOf(m *client.Message) client.JobPlace {
	return client.JobPlace{PartitionID: m.PartitionID, Offset: m.Offset}
}

// encodeReport refuses whatever every broker would, because the value may share a request with other jobs.
func encodeReport(name string, value any, limit int) (json.RawMessage, error) {
	encoded, err := client.JSONCodec[any]{}.Encode(value)
	if err != nil {
		return nil, fmt.Errorf("%w: encode the %s: %w", client.ErrInvalid, name, err)
	}
	if len(encoded) > limit {
		return nil, fmt.Errorf("%w: the %s has %d bytes of JSON, and the limit is %d: "+
			"store it elsewhere and pass a reference", client.ErrTooLarge, name, len(encoded), limit)
	}

	if err := jsonscan.Check(encoded); err != nil {
		return nil, fmt.Errorf("%w: encode the %s: %w", client.ErrInvalid, name, err)
	}
	if err := jobinfo.CheckNesting(encoded); err != nil {
		return nil, fmt.Errorf("%w: the %s %w", client.ErrInvalid, name, err)
	}
	return encoded, nil
}

// reporter takes what a handler reports. It passes through the middleware in the context.
type reporter interface {
	setResult(job client.JobPlace, result json.RawMessage)
	setProgress(job client.JobPlace, progress json.RawMessage)
}

type reporterKey struct{}

func withReporter(ctx context.Context, r reporter) context.Context {
	return context.WithValue(ctx, reporterKey{}, r)
}

// reporterOf returns nil outside a worker.
func reporterOf(ctx context.Context) reporter {
	r, _ := ctx.Value(reporterKey{}).(reporter)
	return r
}

// dropping is the reporter of partition delivery.
type dropping struct{ *worker }

func (d dropping) setResult(client.JobPlace, json.RawMessage)   { d.warnOfDroppedReports() }
func (d dropping) setProgress(client.JobPlace, json.RawMessage) { d.warnOfDroppedReports() }

func (w *worker) warnOfDroppedReports() {
	if !w.warnedOfDrops.Swap(true) {
		w.Logger.WarnContext(context.Background(),
			"results and progress are dropped; use PerKey or PerMessage delivery, and set the group's HistorySeconds")
	}
}

// Try is Call that returns the outcome, with the handler's result and last progress.
func (h Handler) Try(ctx context.Context, message client.Message) Outcome {
	var reported recording
	outcome := OutcomeOf(h.Call(withReporter(ctx, &reported), message))

	reported.mu.Lock()
	defer reported.mu.Unlock()
	outcome.Result, outcome.Progress = string(reported.result), string(reported.progress)
	return outcome
}

// recording is the reporter of Try.
type recording struct {
	mu               sync.Mutex // guards what follows
	result, progress json.RawMessage
}

func (r *recording) setResult(_ client.JobPlace, result json.RawMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result = result
}

func (r *recording) setProgress(_ client.JobPlace, progress json.RawMessage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress = progress
}
