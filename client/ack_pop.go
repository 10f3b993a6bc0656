package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/client/internal/router"
)

// AckAndPop is AckEach followed by Pop, in one request. group is that of the acks, and r.Group that of the pop. The
// pop runs even if some acks are rejected.
//
// If the acks were answered, the results are returned even when the pop fails. An error without results applies to the
// whole request: after ErrInvalid no ack was applied, and otherwise the acks can be sent again.
//
// With r.Wait, the acks take effect at once, but their results arrive only when the pop ends.
func (c *Client) AckAndPop(
	ctx context.Context, group string, acks []Ack, r PopRequest,
) ([]AckResult, *PopAnswer, error) {
	if err := r.checkTarget(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if len(acks) == 0 || c.config.Direct != nil {
		return c.ackThenPop(ctx, group, acks, r)
	}

	response, err := c.sendAckAndPop(ctx, group, acks, r)
	if err != nil {
		return nil, nil, err
	}

	got, err := c.finishPop(ctx, r, response)
	return response.results, got, err
}

// ackThenPop is AckAndPop where there is no request to save.
func (c *Client) ackThenPop(
	ctx context.Context, group string, acks []Ack, r PopRequest,
) ([]AckResult, *PopAnswer, error) {
	results, err := c.AckEach(ctx, group, acks)
	if err != nil {
		return nil, nil, err
	}

	got, err := c.Pop(ctx, withoutWaitAfterFailure(r, results))
	return results, got, err
}

// withoutWaitAfterFailure does what a broker does: acks that could not be processed must be reported in time for a
// retry within their lease.
func withoutWaitAfterFailure(r PopRequest, results []AckResult) PopRequest {
	for i := range results {
		if results[i].Reason != "" {
			r.Wait = false
		}
	}
	return r
}

// ackPopResponse is a decoded response to acks with a pop.
type ackPopResponse struct {
	results []AckResult
	// pop is nil if there were no messages.
	pop *PopAnswer
	// popFailure is set if the pop failed after the acks.
	popFailure *Error
	// popIgnored is set if the broker is too old to pop in this request.
	popIgnored bool
	// from is the broker that responded.
	from *router.Link
}

func (c *Client) sendAckAndPop(ctx context.Context, group string, acks []Ack, r PopRequest) (*ackPopResponse, error) {
	body, err := marshalUnescaped(ackPopBody{Acks: acks, Group: group, Pop: newPopObject(r)})
	if err != nil {
		return nil, fmt.Errorf("encode ack: %w", err)
	}

	k := popCall(r)
	k.method, k.path, k.body = http.MethodPost, "/api/v1/ack/batch", body
	from, err := c.do(ctx, k)
	if err != nil {
		return nil, err
	}

	response, err := decodeAckPop(from)
	if err != nil {
		return nil, fmt.Errorf("decode response to %s %s: %w", k.method, k.path, err)
	}
	if response.results, err = checkAckResults(response.results, acks, from); err != nil {
		return nil, err
	}

	response.from = from.from
	if response.pop != nil {
		response.pop.base, response.pop.Compact = from.from.Name, from.compact
	}
	if failure := response.popFailure; failure != nil {
		failure.Method, failure.URL = k.method, from.from.Shown+k.path
	}
	return response, nil
}

// finishPop returns the outcome of the pop. It pops separately if Pop would try another broker.
func (c *Client) finishPop(ctx context.Context, r PopRequest, response *ackPopResponse) (*PopAnswer, error) {
	r = withoutWaitAfterFailure(r, response.results)

	failure := response.popFailure
	switch {
	case response.popIgnored:
		return nil, fmt.Errorf("the acks were applied, but a pop in their request is %w", errBrokerTooOld)
	case failure == nil:
		return c.acceptPop(ctx, r, response.pop)
	case failure.Status < http.StatusInternalServerError:
		return nil, failure
	}

	c.noteFailure(response.from, failure)
	if r.AutoAck && !neverHappened(failure) {
		return nil, &LostAnswerError{URL: response.from.Shown, Err: failure}
	}
	if c.config.Failed != nil {
		c.config.Failed(response.from.Shown, failure)
	}
	return c.Pop(ctx, r)
}

type ackPopBody struct {
	Acks  []Ack     `json:"acknowledgments"`
	Group string    `json:"consumerGroup,omitempty"`
	Pop   popObject `json:"pop"`
}

// popObject holds the parameters that popPath puts in a URL.
type popObject struct {
	Queue     string `json:"queue,omitempty"`
	Partition string `json:"partition,omitempty"`
	Namespace string `json:"namespace,omitempty"`
	Task      string `json:"task,omitempty"`
	// Group is always sent, because its default is the group of the acks.
	Group        string       `json:"consumerGroup"`
	Mode         string       `json:"subscriptionMode,omitempty"`
	From         string       `json:"subscriptionFrom,omitempty"`
	Batch        int          `json:"batch,omitempty"`
	MaxBytes     int          `json:"maxBytes,omitempty"`
	Partitions   int          `json:"partitions,omitempty"`
	Delivery     DeliveryMode `json:"delivery,omitempty"`
	PerKey       int          `json:"perKey,omitempty"`
	TaskDigests  string       `json:"taskDigests,omitempty"`
	Conflation   bool         `json:"conflation,omitempty"`
	Autopilot    bool         `json:"autopilot,omitempty"`
	Wait         bool         `json:"wait,omitempty"`
	TimeoutMs    int64        `json:"timeout,omitempty"`
	AutoAck      bool         `json:"autoAck,omitempty"`
	LeaseSeconds int64        `json:"leaseSeconds,omitempty"`
}

func newPopObject(r PopRequest) popObject {
	pop := popObject{
		Queue: r.Queue, Partition: r.Partition, Group: r.Group, Mode: r.Mode, From: r.From,
		Batch: r.Batch, MaxBytes: max(0, r.MaxBytes), Partitions: r.Partitions, PerKey: r.PerKey,
		Conflation: r.Conflation, Autopilot: r.Autopilot, Wait: r.Wait, AutoAck: r.AutoAck,
		TaskDigests: r.TaskDigests,
	}
	if r.Queue == "" {
		pop.Namespace, pop.Task = r.Namespace, r.Task
	}
	if r.Delivery != PerPartition {
		pop.Delivery = r.Delivery
	}
	if r.Wait {
		pop.TimeoutMs = max(1, r.timeout().Milliseconds())
	}
	if r.Lease > 0 {
		pop.LeaseSeconds = max(1, int64(r.Lease/time.Second))
	}
	return pop
}

func decodeAckPop(from *answer) (*ackPopResponse, error) {
	response := new(ackPopResponse)
	switch {
	case from.compactV2:
		pop, results, err := readCompactPopV2(from.body, from.compactV3)
		if err != nil {
			return nil, err
		}
		response.pop = pop
		response.results, err = readAckResults(results)
		return response, err
	case bytes.HasPrefix(bytes.TrimSpace(from.body), []byte("[")):
		response.popIgnored = true
		return response, json.Unmarshal(from.body, &response.results)
	}
	return response, readWhole(from.body, response.readJSON)
}

func (a *ackPopResponse) readJSON(r popReader) error {
	return r.object(func(name []byte) (err error) {
		if r.decoder.PeekKind() == 'n' {
			return r.decoder.SkipValue()
		}

		switch string(name) {
		case `"results"`:
			return r.ackResults(&a.results)
		case `"pop"`:
			a.pop = new(PopAnswer)
			return r.answer(a.pop)
		case `"popError"`:
			a.popFailure, err = readPopFailure(r)
			return err
		}
		return r.decoder.SkipValue()
	})
}

func readPopFailure(r popReader) (*Error, error) {
	var failure struct {
		Status                      int
		Error, Code, Reason, Detail string
	}
	if err := r.other(&failure); err != nil {
		return nil, err
	}
	if failure.Status < http.StatusBadRequest {
		return nil, errors.New("popError has no error status")
	}

	return &Error{
		Status: failure.Status, Message: failure.Error, Code: failure.Code,
		Reason: failure.Reason, Detail: failure.Detail,
	}, nil
}
