package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"waggle/internal/domain/stepinfo"
)

// JobMessage is a message to one job of a task.
type JobMessage struct {
	// Topic has 1 to 128 bytes, without control characters.
	Topic string `json:"topic"`
	// Value is JSON of at most 4 MiB. The default is null.
	Value json.RawMessage `json:"value,omitempty"`
	// ID makes a resend harmless, and has at most 256 bytes. The default is a random one.
	ID string `json:"id"`
}

// Send queues a message for the job of a task, which may not have started yet. It needs the produce grant, and waits up
// to 30 s for a spooled job to be replayed. duplicate says that the job already has the ID, which an earlier try of the
// same call can have stored.
//
// The error matches ErrConflict if the job has ended or is being undone, with the code "job_ended", and if it cannot
// hold more messages, with "mailbox_full".
func (h *JobHandle) Send(ctx context.Context, message JobMessage) (duplicate bool, _ error) {
	if err := stepinfo.CheckTopic("a message's topic", message.Topic); err != nil {
		return false, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if !json.Valid(orNull(message.Value)) {
		return false, fmt.Errorf("%w: a message's value must be JSON", ErrInvalid)
	}

	message.ID = cmp.Or(message.ID, uuid.NewString())
	request := struct {
		Job string `json:"job"`
		JobMessage
	}{h.text, message}

	return afterReplay(ctx, h, func(ctx context.Context, ref JobRef) (bool, error) {
		var response struct {
			Duplicate bool `json:"duplicate"`
		}
		k := call{method: http.MethodPost, path: "/api/v1/tasks/send", key: ref.Queue}
		err := h.client.sendWorkflow(ctx, k, request, &response)
		return response.Duplicate, err
	})
}

// FindJob returns the unfinished job of a task that holds a unique value. The error matches ErrNotFound if none does.
func (c *Client) FindJob(ctx context.Context, app, task, unique string) (*JobHandle, error) {
	var response struct {
		Job string `json:"job"`
	}
	request := map[string]string{"app": app, "task": task, "unique": unique}
	k := call{method: http.MethodPost, path: "/api/v1/tasks/find", key: app}
	if err := c.sendWorkflow(ctx, k, request, &response); err != nil {
		return nil, err
	}

	if response.Job == "" {
		return nil, fmt.Errorf("%w: no unfinished job of task %s.%s has the unique value %q",
			ErrNotFound, app, task, unique)
	}
	return c.Job(response.Job)
}
