package cli

import (
	"context"
	"fmt"
	"io"

	"waggle/cli/internal/show"
	"waggle/client"
)

// queueKey holds the arguments of commands that act on one key of a compacted queue.
type queueKey struct {
	Remote
	Queue     string `arg:"" help:"Queue name."`
	Key       string `arg:"" help:"Message key."`
	Partition string `env:"-" help:"The key's partition, if its messages were pushed with one."`
	Base64    bool   `env:"-" name:"base64" help:"The key is given in base64, and may be any bytes."`
}

// key returns the bytes of the key argument.
func (c *queueKey) key() ([]byte, error) {
	if c.Base64 {
		return decodeKey("the key", c.Key)
	}
	return []byte(c.Key), nil
}

type queueGetCmd struct {
	queueKey
	rawOutput
}

type queueTombstoneCmd struct{ queueKey }

// Help describes the output.
func (c *queueGetCmd) Help() string {
	return `Prints the payload, or with --json the whole message.
The exit code is 1 if the key has no message or was deleted.`
}

// Run implements the command.
func (c *queueGetCmd) Run(ctx context.Context, s *Session) error {
	key, err := c.key()
	if err != nil {
		return err
	}

	read := func(cl *client.Client) (*client.LatestMessage, error) {
		m, err := cl.Latest(ctx, client.KeyQuery{Queue: c.Queue, Key: string(key), Partition: c.Partition})
		return &m, err
	}
	if c.Raw {
		return requestRaw(&c.Remote, s, read)
	}
	return request(&c.Remote, s, read, func(w io.Writer, m *client.LatestMessage) {
		_ = writeJSON(w, m.Data, "") // print reports write errors
	})
}

// Run implements the command.
func (c *queueTombstoneCmd) Run(ctx context.Context, s *Session) error {
	if c.Key == "" {
		return usageError("the key must not be empty")
	}

	key, err := c.key()
	if err != nil {
		return err
	}

	push := func(cl *client.Client) (client.PushResult, error) { return c.push(ctx, cl, key) }
	return request(&c.Remote, s, push, func(w io.Writer, r client.PushResult) {
		printf(w, "pushed a tombstone for key %s: %s\n", c.Key, string(r.Status))
	})
}

func (c *queueTombstoneCmd) push(ctx context.Context, cl *client.Client, key []byte) (client.PushResult, error) {
	// Any other queue would take the tombstone as an ordinary message, and a misspelled name would create a queue.
	queue, err := cl.Delivery(ctx, client.DeliveryQuery{Queue: c.Queue, Brief: true})
	if err != nil {
		return client.PushResult{}, fmt.Errorf("find queue: %w", err)
	}
	if queue.Options["compaction"] != true {
		const format = "queue %q is not compacted; run `waggle queue configure %s compaction=true`"
		return client.PushResult{}, fmt.Errorf(format, c.Queue, show.ShellWord(c.Queue))
	}

	item := client.Tombstone(c.Queue, "")
	setKey(&item, key)
	item.Partition = c.Partition
	results, err := cl.Push(ctx, []client.Item{item})
	if err != nil {
		return client.PushResult{}, fmt.Errorf("push tombstone: %w", err)
	}
	return results[0], nil
}
