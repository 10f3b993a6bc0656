package worker_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

// stubBroker delivers each of its messages once. It needs no network, so a worker can run on synctest's clock.
type stubBroker struct {
	client.Direct
	extend     func(context.Context) (bool, error)
	refuseAcks bool
	// http serves the requests that Direct does not.
	http *http.Client

	mu       sync.Mutex // guards what follows
	messages []client.Message
	acks     []client.Ack
	events   []string // handler calls and acks, in order
}

// newStubBroker creates the messages 1, 2, ... in the given partitions.
func newStubBroker(partitions ...string) *stubBroker {
	b := &stubBroker{extend: func(context.Context) (bool, error) { return true, nil }}
	for i, partition := range partitions {
		id := strconv.Itoa(i + 1)
		b.messages = append(b.messages, client.Message{TransactionID: id, PartitionID: partition, Data: []byte(id)})
	}
	return b
}

// run runs a worker for an hour and then stops it.
func (b *stubBroker) run(t *testing.T, config worker.Config, handle func(context.Context, message) error) {
	c, err := client.New(client.Config{Direct: b, HTTP: b.http})
	require.NoError(t, err)
	ctx, stop := context.WithTimeout(t.Context(), time.Hour)
	defer stop()

	config.Queue = "q"
	config.Logger = slog.New(slog.DiscardHandler)
	recording := worker.Handle(func(ctx context.Context, m message) error {
		b.mu.Lock()
		b.events = append(b.events, "handle "+m.TransactionID)
		b.mu.Unlock()
		return handle(ctx, m)
	})
	require.NoError(t, worker.Run(ctx, c, config, recording))
}

func (b *stubBroker) Pop(_ context.Context, r client.PopRequest) (*client.PopAnswer, error) {
	messages := b.take(r.Partitions)
	if len(messages) == 0 {
		testkit.Pace(r.Timeout)
		return nil, nil
	}
	return &client.PopAnswer{Queue: r.Queue, LeaseID: "lease", Messages: messages, Compact: true}, nil
}

func (b *stubBroker) take(partitions int) (taken []client.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()

	seen := map[string]bool{}
	for _, m := range b.messages {
		seen[m.PartitionID] = true
		if len(seen) > partitions {
			break
		}
		taken = append(taken, m)
	}
	b.messages = b.messages[len(taken):]
	return taken
}

func (b *stubBroker) Ack(_ context.Context, _ string, acks []client.Ack) (results []client.AckResult, _ error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.acks = append(b.acks, acks...)
	for _, ack := range acks {
		b.events = append(b.events, fmt.Sprintf("%s %s", ack.Status, ack.TransactionID))
		results = append(results, client.AckResult{Success: !b.refuseAcks})
	}
	return results, nil
}

func (b *stubBroker) Extend(ctx context.Context, _ string, _ time.Duration) (client.Extension, error) {
	success, err := b.extend(ctx)
	return client.Extension{Success: success}, err
}
