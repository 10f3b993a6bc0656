package cli

import (
	"context"
	"io"
	"slices"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/readable"
)

// DLQCmd groups the commands about dead letters.
type DLQCmd struct {
	List   DLQListCmd   `cmd:"" help:"List dead letters, newest failure first."`
	Get    dlqGetCmd    `cmd:"" help:"Print the payload of a dead letter."`
	Replay DLQReplayCmd `cmd:"" help:"Deliver dead letters again, to the group that failed them or to all."`
	Delete DLQDeleteCmd `cmd:"" help:"Delete the dead letters of a queue."`
}

// DLQListCmd lists dead letters.
type DLQListCmd struct {
	Connection
	Output
	Queue  string `arg:"" optional:"" help:"Filter by queue."`
	Group  string `help:"Filter by consumer group."`
	Limit  int    `env:"-" default:"100" help:"Maximum number of dead letters to list."`
	Offset int    `env:"-" help:"Number of dead letters to skip."`

	// Contains makes the list a search.
	Contains string `env:"-" help:"Search for this text in the error, payload, key, headers or transaction ID."`
	// Task does so too.
	Task string `env:"-" help:"Filter by task: the header waggle-task, not the queue's label."`
}

// Run implements the command.
func (c *DLQListCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) ([]client.DeadLetterMessage, error) {
		letters, err := c.list(ctx, cl, s)
		if err != nil || len(letters) > 0 {
			return letters, err
		}

		if err := exists.LetterGroup(ctx, cl, c.Queue, c.Group); err != nil {
			return nil, err
		}
		noteMissing(s, exists.QueueTask(ctx, cl, c.Queue, c.Task))
		return letters, nil
	}
	return request(c, s, send, writeDeadLetters)
}

func (c *DLQListCmd) list(ctx context.Context, cl *client.Client, s *Session) ([]client.DeadLetterMessage, error) {
	if c.Contains != "" || c.Task != "" {
		return c.search(ctx, cl, s)
	}
	letters, err := cl.DeadLetters(ctx, client.DeadLetterQuery{
		Queue: c.Queue, Group: c.Group, Limit: c.Limit, Offset: c.Offset,
	})
	return orEmpty(letters), named("list dead letters", err)
}

// writeDeadLetters has a column for the task only if a dead letter has one.
func writeDeadLetters(w io.Writer, letters []client.DeadLetterMessage) {
	rows := [][]string{{"ID", "FAILED", "QUEUE", "PARTITION", "GROUP", "TRANSACTION", "RETRIES", "TASK", "ERROR"}}
	hasTasks := false
	for i := range letters {
		l := &letters[i]
		task := l.Headers[taskinfo.TaskHeader]
		if task != "" {
			hasTasks = true
		}
		rows = append(rows, []string{
			l.ID, show.Time(l.FailedAt), l.Queue, l.Partition, l.Group, l.TransactionID,
			number(int64(l.RetryCount)), show.OrDash(task), show.OrDash(readable.Headline(l.Error)),
		})
	}

	if !hasTasks {
		column := slices.Index(rows[0], "TASK")
		for i := range rows {
			rows[i] = slices.Delete(rows[i], column, column+1)
		}
	}
	table(w, rows)
}

type dlqGetCmd struct {
	Remote
	rawOutput
	ID string `arg:"" help:"Dead letter ID from dlq list."`
}

// Run implements the command.
func (c *dlqGetCmd) Run(ctx context.Context, s *Session) error {
	read := func(cl *client.Client) (*client.DeadLetterMessage, error) {
		letter, err := cl.DeadLetter(ctx, c.ID)
		return &letter, err
	}
	if c.Raw {
		return requestRaw(&c.Remote, s, read)
	}
	return request(&c.Remote, s, read, func(w io.Writer, letter *client.DeadLetterMessage) {
		_ = writeJSON(w, letter.Data, "") // print reports write errors
	})
}
