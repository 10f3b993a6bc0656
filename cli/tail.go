package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/lib/retry"
)

const (
	maxTailLines = 10_000
	tailInterval = 250 * time.Millisecond
)

type tailCmd struct {
	Connection
	Queue     string `arg:"" help:"Queue name."`
	Partition string `env:"-" help:"Read only this partition."`
	Lines     int    `short:"n" aliases:"limit" env:"-" default:"10" help:"Number of most recent messages to print, at most 10,000."`
	All       bool   `env:"-" help:"Print all retained messages, partition by partition."`
	Follow    bool   `short:"f" env:"-" help:"Keep printing new messages until interrupted."`
	DataOnly  bool   `env:"-" xor:"form" help:"Print only the payloads."`
	Raw       bool   `env:"-" xor:"form" help:"Write the payloads' original bytes, without separators."`
}

// Run implements the command.
func (c *tailCmd) Run(ctx context.Context, s *Session) error {
	if c.Lines < 0 || c.Lines > maxTailLines {
		return usageError("--lines must be between 0 and %d; use --all for more", maxTailLines)
	}
	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()
	t := &tailer{tailCmd: c, client: cl, out: s.Stdout, log: s.Stderr, next: map[string]client.Position{}}
	if writesToTerminal(s.Stdout) {
		t.out = escapingWriter{s.Stdout}
	}
	if c.All {
		err = t.printNew(ctx)
	} else {
		err = t.printRecent(ctx)
	}
	if c.Follow && err == nil {
		err = t.follow(ctx)
	}
	if err == nil || c.Follow && ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("tail queue: %w", err)
}

type tailLine struct {
	Queue     string `json:"queue"`
	Partition string `json:"partition"`
	client.Record
}

type tailer struct {
	*tailCmd
	client   *client.Client
	out, log io.Writer
	// next is the first unread position of each partition, and since the time from which changes are unread.
	next  map[string]client.Position
	since time.Time
}

func (t *tailer) changed(ctx context.Context) (partitions []client.PartitionRange, err error) {
	partitions, t.since, err = t.client.ChangedPartitions(ctx, t.Queue, t.since)
	return slices.DeleteFunc(partitions, func(p client.PartitionRange) bool { return t.Partition != "" && p.Name != t.Partition }), err
}

// printRecent prints the newest messages across partitions, oldest first.
func (t *tailer) printRecent(ctx context.Context) error {
	partitions, err := t.changed(ctx)
	if err != nil {
		return err
	}
	slices.SortStableFunc(partitions, func(a, b client.PartitionRange) int { return b.WrittenAt.Compare(a.WrittenAt) })
	var recent []tailLine
	for _, p := range partitions {
		t.next[p.Name] = endOf(p)
		if t.Lines == 0 || len(recent) == t.Lines && !p.WrittenAt.Truncate(time.Millisecond).After(recent[0].CreatedAt) {
			continue
		}
		lines, err := t.readLast(ctx, p)
		if err != nil {
			return err
		}
		recent = append(recent, lines...)
		slices.SortStableFunc(recent, func(a, b tailLine) int { return a.CreatedAt.Compare(b.CreatedAt) })
		recent = slices.Delete(recent, 0, max(len(recent)-t.Lines, 0))
	}
	for _, line := range recent {
		if err := t.print(line); err != nil {
			return err
		}
	}
	return nil
}

// readLast returns the partition's newest messages. It reads further back while compaction has left too few.
func (t *tailer) readLast(ctx context.Context, p client.PartitionRange) ([]tailLine, error) {
	for span := int64(t.Lines); ; span *= 2 {
		var lines []tailLine
		keepLast := func(line tailLine) error {
			lines = append(lines, line)
			lines = lines[max(len(lines)-t.Lines, 0):]
			return nil
		}

		from := p.Last + 1 - span
		if err := t.read(ctx, p, client.Position{Offset: from}, keepLast); err != nil {
			return nil, err
		}
		if len(lines) == t.Lines || from <= p.Start {
			return lines, nil
		}
	}
}

// follow prints new messages and retries through outages.
func (t *tailer) follow(ctx context.Context) error {
	for failing := false; retry.Sleep(ctx, tailInterval) == nil; {
		since := t.since
		err := t.printNew(ctx)
		if err != nil {
			_, unreachable := errors.AsType[*client.UnreachableError](err)
			if reason := client.CauseOf(err).Reason; !fault.Retryable(reason) || reason == "" && !unreachable {
				return err
			}
			if t.since = since; !failing && ctx.Err() == nil {
				printf(t.log, "waggle: tail: %v, retrying\n", err)
			}
		}
		failing = err != nil
	}
	return nil
}

func (t *tailer) printNew(ctx context.Context) error {
	partitions, err := t.changed(ctx)
	for _, p := range partitions {
		from, seen := t.next[p.Name]
		if from == endOf(p) {
			continue
		}
		if seen && from.Offset < p.Start {
			const format = "waggle: %d messages of partition %s were removed before they could be read\n"
			printf(t.log, format, p.Start-from.Offset, p.Name)
		}
		if err := t.read(ctx, p, from, t.print); err != nil {
			return err
		}
	}
	return err
}

// endOf returns the position after a partition's newest message.
func endOf(p client.PartitionRange) client.Position {
	return client.Position{Offset: p.Last + 1, LastMillis: p.WrittenAt.UnixMilli()}
}

// read passes on the partition's retained messages from a position on. It fetches at least once, so that the broker
// verifies a position at or beyond the end.
func (t *tailer) read(
	ctx context.Context, p client.PartitionRange, from client.Position, each func(tailLine) error,
) error {
	if from.Offset < p.Start {
		from = client.Position{Offset: p.Start}
	}

	for {
		page, err := t.client.FetchFrom(ctx, t.Queue, p.Name, from)
		if err != nil {
			return err
		}
		if page.Rewound {
			const format = "waggle: partition %s went back from offset %d to %d: it was created again, or the " +
				"database lost messages in a failover or restore\n"
			printf(t.log, format, p.Name, from.Offset, page.Next)
		}

		for _, record := range page.Records {
			if err := each(tailLine{t.Queue, p.Name, record}); err != nil {
				return err
			}
		}
		t.next[p.Name] = page.Position
		if page.Next == from.Offset || page.Next > p.Last {
			return nil
		}
		from = page.Position
	}
}

func (t *tailer) print(line tailLine) error {
	if t.Raw {
		return writeRaw(t.out, line.Bytes())
	}
	if t.DataOnly {
		return writeJSON(t.out, line.Data, "")
	}
	return writeJSON(t.out, line, "")
}
