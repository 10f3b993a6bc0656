package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsclient "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"
)

// nats is JetStream with file storage. The server runs in this process: its time cannot be told from that of the clients.
type nats struct {
	// syncAlways makes it flush each message to the disk before it is acknowledged, as all others here do.
	syncAlways bool
	server     *server.Server
	conns      []*natsclient.Conn
	topics     atomic.Int64
}

func (n *nats) name() string {
	if n.syncAlways {
		return "nats-sync"
	}
	return "nats-default"
}

func (n *nats) settings() string {
	if n.syncAlways {
		return fmt.Sprintf("JetStream in this process, file storage, sync always; a batch published atomically; a subject for each consumer, which fetches %d "+
			"or waits for %d ms, and acknowledges cumulatively (AckAll); consumed messages are retained", fetch, rest.Milliseconds())
	}
	return "the same without sync always, batches published asynchronously; informational, as it loses acknowledged messages if the machine fails"
}

func (n *nats) start(_ context.Context, folder string) error {
	var err error
	n.server, err = server.NewServer(&server.Options{
		Host: "127.0.0.1", Port: -1, JetStream: true, StoreDir: filepath.Join(folder, fmt.Sprintf("%s%d", n.name(), time.Now().UnixNano())), SyncAlways: n.syncAlways, NoLog: true, NoSigs: true,
	})
	if err != nil {
		return err
	}
	n.server.Start()
	if !n.server.ReadyForConnections(10 * time.Second) {
		return errors.New("the server is not ready")
	}
	return nil
}

func (n *nats) stop() {
	for _, c := range n.conns {
		c.Close()
	}
	n.server.Shutdown()
	n.server.WaitForShutdown()
	n.conns = nil
}

func (n *nats) pids() []int { return nil }

func (n *nats) consumers(w work) int {
	switch {
	case w.keys > 0:
		return w.queues()
	case n.syncAlways && w.batch > 1:
		return 8 // fewer do not keep up, because flushes hold up who reads
	}
	return 2
}

func (n *nats) connect() (jetstream.JetStream, error) {
	conn, err := natsclient.Connect(n.server.ClientURL())
	if err != nil {
		return nil, err
	}
	n.conns = append(n.conns, conn)
	return jetstream.New(conn, jetstream.WithPublishAsyncMaxPending(4096))
}

func (n *nats) topic(ctx context.Context, w work) (topic, error) {
	// One connection for all who publish and one for all who consume: clients write together what is to be sent at the same time.
	publishing, err := n.connect()
	if err != nil {
		return nil, err
	}
	stream, err := n.connect()
	if err != nil {
		return nil, err
	}
	t := &natsTopic{publishing: publishing, name: fmt.Sprintf("s%d", n.topics.Add(1)), atomic: n.syncAlways}
	if _, err := stream.CreateStream(ctx, jetstream.StreamConfig{
		Name: t.name, Subjects: []string{t.name + ".*"}, Storage: jetstream.FileStorage, AllowAtomicPublish: true,
	}); err != nil {
		return nil, err
	}
	for i := range n.consumers(w) {
		consumer, err := stream.CreateConsumer(ctx, t.name, jetstream.ConsumerConfig{
			Durable: fmt.Sprint("c", i), FilterSubject: fmt.Sprintf("%s.%d", t.name, i), AckPolicy: jetstream.AckAllPolicy, AckWait: time.Minute,
		})
		if err != nil {
			return nil, err
		}
		t.consumers = append(t.consumers, consumer)
	}
	return t, nil
}

// natsTopic is a stream with a subject for each of its consumers.
type natsTopic struct {
	publishing jetstream.JetStream
	name       string
	atomic     bool
	consumers  []jetstream.Consumer
}

func (t *natsTopic) subject(key int) string {
	return fmt.Sprintf("%s.%d", t.name, key%len(t.consumers))
}

func (t *natsTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	return func(ctx context.Context, batch []message) error {
		if t.atomic && len(batch) > 1 {
			return t.publishAtomically(t.publishing.Conn(), batch)
		}
		return t.publishTogether(ctx, batch)
	}, nil
}

// publishTogether sends a batch before it waits for the acknowledgements.
func (t *natsTopic) publishTogether(ctx context.Context, batch []message) error {
	acks := make([]jetstream.PubAckFuture, len(batch))
	for i, m := range batch {
		var err error
		if acks[i], err = t.publishing.PublishAsync(t.subject(m.key), m.payload); err != nil {
			return err
		}
	}
	for _, a := range acks {
		select {
		case <-a.Ok():
		case err := <-a.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// publishAtomically has the server store a batch with one flush and one acknowledgement. The headers are those of NATS's ADR-50; its
// client for Go has no call for it.
func (t *natsTopic) publishAtomically(conn *natsclient.Conn, batch []message) error {
	id := nuid.Next()
	for i, m := range batch {
		out := natsclient.NewMsg(t.subject(m.key))
		out.Data = m.payload
		out.Header["Nats-Batch-Id"] = []string{id}
		out.Header["Nats-Batch-Sequence"] = []string{strconv.Itoa(i + 1)}
		if i < len(batch)-1 {
			if err := conn.PublishMsg(out); err != nil {
				return err
			}
			continue
		}
		out.Header["Nats-Batch-Commit"] = []string{"1"}
		answer, err := conn.RequestMsg(out, 30*time.Second)
		if err != nil {
			return err
		}
		if !bytes.Contains(answer.Data, fmt.Appendf(nil, `"count":%d`, len(batch))) {
			return fmt.Errorf("unexpected batch response: %.200s", answer.Data)
		}
	}
	return nil
}

func (t *natsTopic) consume(ctx context.Context, worker int, handle func([][]byte)) error {
	for ctx.Err() == nil {
		batch, err := t.consumers[worker].Fetch(fetch, jetstream.FetchMaxWait(rest))
		if err != nil {
			return err
		}
		var last jetstream.Msg
		var payloads [][]byte
		for m := range batch.Messages() {
			last, payloads = m, append(payloads, m.Data())
		}
		if last == nil {
			continue
		}
		handle(payloads)
		if err := last.Ack(); err != nil {
			return err
		}
	}
	return nil
}

func (t *natsTopic) close() {}
