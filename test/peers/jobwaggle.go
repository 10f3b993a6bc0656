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

// waggleSetup says how waggle is run and used.
type waggleSetup struct {
	jobLayout
	brokers int
	// clients share the brokers, producers and workers. One that has several brokers sends all requests for a queue to
	// the same one.
	clients int
	// keyed gives jobs keys, and makes the workers use PerKey.
	keyed bool
	// variant selects the group's settings, and what the first queue holds at the start.
	variant jobVariant
	// partitions is how many the producers name, or 0 if the broker chooses.
	partitions int
	// ownPartitionsFrom, if positive, is the first key that has a partition of its own.
	ownPartitionsFrom int
}

func setupOf(variant jobVariant) waggleSetup {
	setup := waggleSetup{jobLayout: jobLayout{queues: 1, workers: 1}, brokers: 1, clients: 1}
	setup.variant = variant
	setup.keyed = variant.keyed()
	switch variant {
	case variantCluster:
		setup.brokers = clusterBrokers
	case variantSpread:
		setup.brokers, setup.clients, setup.workers = clusterBrokers, clusterBrokers, clusterBrokers
	}
	return setup
}

// waggleJobs is waggle as a jobQueue: broker processes and queues with default options, used through the Go SDK.
type waggleJobs struct {
	setup     waggleSetup
	processes []*brokerProcess
	clients   []*client.Client
	// streams has an entry for each client and queue.
	streams [][]*client.Stream[job]
}

func startWaggleJobs(ctx context.Context, program, databaseURL string, setup waggleSetup) (*waggleJobs, error) {
	processes, err := startBrokers(ctx, program, databaseURL, setup.brokers)
	if err != nil {
		return nil, err
	}
	w := &waggleJobs{setup: setup, processes: processes}

	urlsByClient := make([][]string, setup.clients)
	for i := range max(setup.brokers, setup.clients) {
		owner := i % setup.clients
		urlsByClient[owner] = append(urlsByClient[owner], processes[i%setup.brokers].address)
	}

	for _, urls := range urlsByClient {
		c, err := client.New(client.Config{URLs: urls, NoDiscovery: true})
		if err != nil {
			w.stop()
			return nil, err
		}

		var streams []*client.Stream[job]
		for queue := range setup.queues {
			streams = append(streams, client.NewStream[job](c, setup.queueName(queue)))
		}
		w.clients = append(w.clients, c)
		w.streams = append(w.streams, streams)
	}

	if err := w.applyVariant(ctx); err != nil {
		w.stop()
		return nil, err
	}
	return w, nil
}

func (w *waggleJobs) send(ctx context.Context, producer int, batch []message) error {
	streams := w.streams[producer%len(w.streams)]

	items := map[*client.Stream[job]][]client.Item{}
	for _, m := range batch {
		stream := streams[m.key%len(streams)]
		item, err := stream.Item(ctx, job{string(m.payload)})
		if err != nil {
			return err
		}
		item.Delay = w.setup.delay
		if w.setup.keyed {
			item.Key = strconv.Itoa(m.key)
		}
		if w.setup.partitions > 0 {
			item.Partition = strconv.Itoa(m.key % w.setup.partitions)
		}
		if w.setup.ownPartitionsFrom > 0 && m.key >= w.setup.ownPartitionsFrom {
			item.Partition = "customer-" + strconv.Itoa(m.key)
		}
		items[stream] = append(items[stream], item)
	}

	for stream, ofQueue := range items {
		if err := stream.SendItems(ctx, ofQueue...); err != nil {
			return err
		}
	}
	return nil
}

func (w *waggleJobs) prepare(context.Context) error { return nil }

func (w *waggleJobs) work(ctx context.Context, handlers int, handle func(context.Context, job) error) error {
	handler := sdk.Handle(func(ctx context.Context, m sdk.Message[job]) error {
		if err := handle(ctx, m.Value); err != nil {
			return err
		}
		if w.setup.variant == variantHistory {
			return m.SetResult(m.Offset)
		}
		return nil
	})

	workers, ctx := errgroup.WithContext(ctx)
	for queue := range w.setup.queues {
		for i := range w.setup.workers {
			config := sdk.Config{
				Queue:       w.setup.queueName(queue),
				Group:       jobGroup,
				Delivery:    sdk.PerMessage,
				Concurrency: w.setup.share(handlers, i),
				Backoff:     func(int) time.Duration { return 0 },
				Logger:      errorLog,
			}
			if w.setup.keyed {
				config.Delivery = sdk.PerKey
			}
			workers.Go(func() error { return sdk.Run(ctx, w.clients[i%len(w.clients)], config, handler) })
		}
	}
	return workers.Wait()
}

// completed counts the messages up to the group's cursors. Offsets start at 0.
func (w *waggleJobs) completed(ctx context.Context, conn *pgx.Conn) (int, error) {
	const query = `select (select coalesce(sum(committed + 1), 0) from waggle.cursor),
		(select count(*) from waggle.open_message m join waggle.partition p on p.id = m.partition_id
			where p.name <> $1),
		(select count(*) from waggle.dead_letter)`

	var settled, open, dead int
	if err := conn.QueryRow(ctx, query, blockedPartition).Scan(&settled, &open, &dead); err != nil {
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
