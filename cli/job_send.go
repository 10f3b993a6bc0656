package cli

import (
	"context"
	"io"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// jobSendCmd sends a message to one job of a task.
type jobSendCmd struct {
	Remote
	ValueFile
	// Without a handle, each argument holds what the next one is named for.
	Handle string  `arg:"" help:"A job handle, which begins with wj1. Leave it out with --unique."`
	Topic  *string `arg:"" optional:"" help:"Topic, as in the job's receive. Required."`
	Value  *string `arg:"" optional:"" help:"JSON value of the message. The default is null."`

	ID     string `env:"-" name:"id" help:"ID of the message. Sending the same ID to the job again changes nothing."`
	App    string `env:"-" help:"App of the job, for --unique."`
	Task   string `env:"-" help:"Task of the job, for --unique."`
	Unique string `env:"-" help:"Send to the unfinished job with this unique value, instead of a handle."`
}

// Help implements kong.HelpProvider.
func (c *jobSendCmd) Help() string {
	return `The job receives each message once, in the order sent, even if it has not started yet.

    waggle job send "$HANDLE" comment '"page 3 is upside down"'
    waggle job send --app docs --task review --unique doc-7 verdict --file verdict.json

The exit code is 1 if the job has ended, is being undone, or has 1000 unread messages.`
}

type sendResult struct {
	Job   string `json:"job"`
	Topic string `json:"topic"`
	// Duplicate says that the job already had a message with the given ID.
	Duplicate bool `json:"duplicate"`
}

// Run implements the command.
func (c *jobSendCmd) Run(ctx context.Context, s *Session) error {
	message, err := c.message(s.Stdin)
	if err != nil {
		return err
	}

	send := func(cl *client.Client) (sendResult, error) {
		job, err := c.find(ctx, cl)
		if err != nil {
			return sendResult{}, err
		}

		// Without --id, a duplicate is an earlier try of this command's own request.
		duplicate, err := job.Send(ctx, message)
		result := sendResult{Job: job.String(), Topic: message.Topic, Duplicate: duplicate && c.ID != ""}
		return result, named("send message", err)
	}
	return request(c, s, send, func(w io.Writer, got sendResult) {
		if got.Duplicate {
			printf(w, "nothing was changed: the job has already been sent a message with the ID %q\n", c.ID)
			return
		}
		printf(w, "sent a message on topic %q\n", got.Topic)
	})
}

// message checks all arguments and flags.
func (c *jobSendCmd) message(stdin io.Reader) (message client.JobMessage, err error) {
	topic, value := c.Topic, c.Value
	switch {
	case c.App == "" && c.Task == "" && c.Unique == "":
	case c.App == "" || c.Task == "" || c.Unique == "":
		return message, usageError("--app, --task and --unique name a job together: give all three")
	case c.Value != nil:
		return message, usageError("give either a job handle, or --app, --task and --unique")
	default:
		topic, value = &c.Handle, c.Topic
	}

	message.Topic, message.ID = textOrEmpty(topic), c.ID
	if err := stepinfo.CheckTopic("TOPIC", message.Topic); err != nil {
		return message, usageError("%w", err)
	}
	if err := stepinfo.CheckName("--id", c.ID); err != nil && c.ID != "" {
		return message, usageError("%w", err)
	}

	message.Value, err = c.value(value, stdin)
	return message, err
}

func (c *jobSendCmd) find(ctx context.Context, cl *client.Client) (*client.JobHandle, error) {
	if c.Unique != "" {
		job, err := cl.FindJob(ctx, c.App, c.Task, c.Unique)
		return job, named("find job", err)
	}

	job, err := cl.Job(c.Handle)
	if err != nil {
		return nil, usageError("%w; `waggle job list --handles` shows them", err)
	}
	return job, nil
}
