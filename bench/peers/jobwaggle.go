package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	sdk "waggle/client/worker"
)

// waggleJobs is waggle as a jobQueue: broker processes and a queue with default options, used through the Go SDK.
type waggleJobs struct {
	keyed     bool
	processes []*brokerProcess
	// clients has one entry, or one per broker in the spread variant. Each has a stream and runs a worker.
	clients []*client.Client
	streams []*client.Stream[job]
}

func startWaggleJobs(ctx context.Context, program, databaseURL string, variant jobVariant) (*waggleJobs, error) {
	count := 1
	if variant == variantCluster || variant == variantSpread {
		count = clusterBrokers
	}

	processes, err := startBrokers(ctx, program, databaseURL, count)
	if err != nil {
		return nil, err
	}
	w := &waggleJobs{keyed: variant == variantKeys, processes: processes}

	// A client that knows several brokers sends all requests for a queue to one of them.
	urlsByClient := make([][]string, 1)
	if variant == variantSpread {
		urlsByClient = make([][]string, count)
	}
	for i, process := range processes {
		owner := i % len(urlsByClient)
		urlsByClient[owner] = append(urlsByClient[owner], process.address)
	}

	for _, urls := range urlsByClient {
		c, err := client.New(client.Config{URLs: urls})
		if err != nil {
			w.stop()
			return nil, err
		}
		w.clients = append(w.clients, c)
		w.streams = append(w.streams, client.NewStream[job](c, jobQueueName))
	}
	return w, nil
}

func (w *waggleJobs) send(ctx context.Context, producer int, batch []message) error {
	stream := w.streams[producer%len(w.streams)]

	items := make([]client.Item, len(batch))
	for i, m := range batch {
		item, err := stream.Item(ctx, job{string(m.payload)})
		if err != nil {
			return err
		}
		if w.keyed {
			item.Key = strconv.Itoa(m.key)
		}
		items[i] = item
	}
	return stream.SendItems(ctx, items...)
}

func (w *waggleJobs) prepare(context.Context) error { return nil }

func (w *waggleJobs) work(ctx context.Context, handlers int, handle func(context.Context, job) error) error {
	handler := sdk.Handle(func(ctx context.Context, m sdk.Message[job]) error { return handle(ctx, m.Value) })

	workers, ctx := errgroup.WithContext(ctx)
	for i, c := range w.clients {
		config := sdk.Config{
			Queue:       jobQueueName,
			Group:       "workers",
			Delivery:    sdk.PerMessage,
			Concurrency: (handlers + i) / len(w.clients), // these shares add up to handlers
			Backoff:     func(int) time.Duration { return 0 },
			Logger:      errorLog,
		}
		if w.keyed {
			config.Delivery = sdk.PerKey
		}
		workers.Go(func() error { return sdk.Run(ctx, c, config, handler) })
	}
	return workers.Wait()
}

// completed counts the messages up to the group's cursors. Offsets start at 0.
func (w *waggleJobs) completed(ctx context.Context, conn *pgx.Conn) (int, error) {
	const query = `select (select coalesce(sum(committed + 1), 0) from waggle.cursor),
		(select count(*) from waggle.open_message), (select count(*) from waggle.dead_letter)`

	var settled, open, dead int
	if err := conn.QueryRow(ctx, query).Scan(&settled, &open, &dead); err != nil {
		return 0, err
	}
	if open > 0 || dead > 0 {
		return 0, fmt.Errorf("%d rows of open messages and %d dead letters remain", open, dead)
	}
	return settled, nil
}

func (w *waggleJobs) brokers() []*brokerProcess { return w.processes }

func (w *waggleJobs) stop() {
	for _, c := range w.clients {
		c.Close()
	}
	stopBrokers(w.processes)
}
