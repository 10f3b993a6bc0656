package task

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/internal/taskjson"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
)

// errNoMessage matches ErrSignalTimeout, without its text.
var errNoMessage = fmt.Errorf("no message was sent before the timeout%.0w", ErrSignalTimeout)

// Message is what [Handle.Send] has sent to a job.
type Message[V any] struct {
	// Topic is the one that it was sent on.
	Topic string
	// Value is zero if it was sent with nil.
	Value V
}

// Receive returns the job's oldest unread message on one of 1 to 16 topics, and suspends the job until there is one;
// see [ErrSuspended]. Each message is received once, and later runs get the same one. The name follows the rules of
// [Step], so a loop adds its index to it. If the topics have values of different types, V can be json.RawMessage.
//
//	event, err := task.Receive[string](ctx, fmt.Sprint("event-", n), time.Hour, "comment", "verdict")
//
// The timeout and the errors are those of [WaitFor]. A Receive whose context has ended takes no message. If that
// happens just as it takes one, it returns the message.
func Receive[V any](ctx context.Context, name string, timeout time.Duration, topics ...string) (Message[V], error) {
	if err := stepinfo.CheckTopics(topics); err != nil {
		return Message[V]{}, fmt.Errorf("%w: receive %.256q: %w", client.ErrInvalid, name, err)
	}
	use, err := beginWait(ctx, stepinfo.KindReceive, name, timeout)
	if err != nil {
		return Message[V]{}, err
	}
	defer use.end()

	request := waitRequest(timeout)
	request.Topics = topics
	stored, err := use.await(request, nil)
	if err != nil {
		return Message[V]{}, err
	}

	message, err := messageOf[V](stored)
	if err != nil { // a retry would get the same outcome
		return message, worker.DeadLetter(fmt.Errorf("receive %q: %w", name, err))
	}
	return message, nil
}

// ReceiveUntil is Receive with a deadline, which several calls can share. Compute it from [Now].
func ReceiveUntil[V any](ctx context.Context, name string, deadline time.Time, topics ...string) (Message[V], error) {
	return Receive[V](ctx, name, deadline.Sub(taskhook.Now(ctx)), topics...)
}

func messageOf[V any](stored client.JobStep) (Message[V], error) {
	if stored.State == stepinfo.TimedOut {
		return Message[V]{}, errNoMessage
	}

	var message stepinfo.Message
	if err := json.Unmarshal(stored.Value, &message); err != nil {
		return Message[V]{}, fmt.Errorf("decode the message: %w", err)
	}
	value, err := decodeResult[V](message.Value)
	return Message[V]{Topic: message.Topic, Value: value}, err
}

// MessageOption configures [Handle.Send].
type MessageOption func(*client.JobMessage)

// MessageID makes a resend harmless: a job ignores a message whose ID it has had before. It has at most 256 bytes.
func MessageID(id string) MessageOption { return func(m *client.JobMessage) { m.ID = id } }

// Send queues a message for this job alone, which takes it with [Receive]. The job need not have started. The topic has
// 1 to 128 bytes. The value may be nil, and has at most 4 MiB of JSON. The caller needs the produce grant.
//
// The error matches client.ErrConflict if the job has ended or is being undone, or holds 1,000 unread messages.
func (h *Handle[R]) Send(ctx context.Context, topic string, value any, options ...MessageOption) error {
	encoded, err := encodeValue(value, taskjson.OtherProgram, jobinfo.MaxResultBytes)
	if err != nil {
		return fmt.Errorf("send message %.128q: %w", topic, err)
	}

	message := client.JobMessage{Topic: topic, Value: encoded}
	for _, option := range options {
		option(&message)
	}
	if _, err := h.job.Send(ctx, message); err != nil {
		return fmt.Errorf("send message %.128q: %w", topic, err)
	}
	return nil
}
