package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
)

const filterGroup = "filtered"

// filterExpressions select the last message of each push, so every segment must be read to its end.
var filterExpressions = map[string]string{
	sideFilterHeader:  "@.headers.kind == '99'",
	sideFilterPayload: "@.payload.kind == 99",
}

// filterScan drains a backlog through a filter that matches one message in a hundred.
type filterScan struct {
	client *client.Client
	queue  string
	// pushes is the number of batches, and so of matching messages.
	pushes int64

	mu sync.Mutex // guards what follows
	// seen has the transaction IDs of the matching messages that were acknowledged.
	seen  map[string]bool
	tally Tally
	// finished is when the last of them was.
	finished time.Time
}

// filterSide is drain100 with a filter. Its rate counts the messages that were scanned.
func (r *runner) filterSide(ctx context.Context, side string) (*sample, error) {
	scan, err := r.fillToScan(ctx, side)
	if err != nil {
		return nil, err
	}
	defer scan.client.Close()

	resetPeaks(r.cluster.pids())
	before := r.spent(ctx, r.cluster.pids())
	finishProfile := r.profileSide(ctx, side, r.config.Side)

	begin := time.Now()
	watch := stallWatch{end: begin, grace: drainPatience, consumed: scan.delivered}
	got := watch.gather(ctx, consumers100, scan.consume)()

	if err := finishProfile(); err != nil {
		r.note("%v", err)
	}
	got.cost = r.spent(ctx, r.cluster.pids()).since(before)
	got.cost.peak = highestPeak(r.cluster.pids())

	if scan.finished.IsZero() {
		scan.finished = time.Now()
	}
	scan.tally.Pushed, scan.tally.Lost = scan.pushes, scan.pushes-scan.tally.Delivered
	got.tally = &scan.tally
	got.messages = scan.tally.Delivered * batch100
	got.rate = float64(got.messages) / scan.finished.Sub(begin).Seconds()
	return got, nil
}

// fillToScan creates the group, and fills its queue through a broker that will not be asked for it.
func (r *runner) fillToScan(ctx context.Context, side string) (*filterScan, error) {
	queue, _, err := r.newQueue(ctx, side, partitions)
	if err != nil {
		return nil, err
	}

	settings := client.ConfigureGroupRequest{
		Queue: queue, Group: filterGroup, Mode: "all", Filter: new(filterExpressions[side]),
	}
	if _, err := r.client.ConfigureGroup(ctx, settings); err != nil {
		return nil, fmt.Errorf("set the filter: %w", err)
	}

	scan := &filterScan{queue: queue, pushes: max(r.config.Records/batch100, 1), seen: map[string]bool{}}
	producer, err := r.clientOf(r.cluster.Brokers[len(r.cluster.Brokers)-1])
	if err != nil {
		return nil, err
	}
	defer producer.Close()

	if err := scan.fill(ctx, producer); err != nil {
		return nil, fmt.Errorf("fill: %w", err)
	}
	if r.db != nil {
		if err := r.db.settle(ctx); err != nil {
			return nil, fmt.Errorf("checkpoint: %w", err)
		}
	}

	scan.client, err = r.clientOf(r.cluster.Brokers[0])
	return scan, err
}

func (r *runner) clientOf(b Broker) (*client.Client, error) {
	return client.New(client.Config{
		URLs: []string{b.HTTP}, Token: r.cluster.Token, Tenant: r.cluster.Tenant, NoDiscovery: true,
	})
}

func (s *filterScan) delivered() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tally.Delivered
}

func (s *filterScan) fill(ctx context.Context, producer *client.Client) error {
	var started atomic.Int64
	pushers, ctx := errgroup.WithContext(ctx)
	for range connections100 {
		pushers.Go(func() error {
			for n := started.Add(1); n <= s.pushes; n = started.Add(1) {
				if err := s.push(ctx, producer, n); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return pushers.Wait()
}

// push sends the nth batch. A message's kind is its position in the batch, and is the payload's last member.
func (s *filterScan) push(ctx context.Context, producer *client.Client, n int64) error {
	items := make([]client.Item, batch100)
	for i := range items {
		id, kind := fmt.Sprintf("%0*x", markBytes, n*batch100+int64(i)), strconv.Itoa(i)
		end := `","kind":` + kind + "}"

		payload := append(make([]byte, 0, payloadBytes), `{"bench":"`+id+`","text":"`...)
		for len(payload) < payloadBytes-len(end) {
			payload = append(payload, textBytes[rand.IntN(len(textBytes))])
		}

		items[i] = client.Item{
			Queue: s.queue, Partition: partitionName(int(n % partitions)), TransactionID: id,
			Headers: map[string]string{"kind": kind}, Payload: append(payload, end...),
		}
	}

	results, err := producer.Push(ctx, items)
	for _, result := range results {
		if result.Status != client.Queued {
			return errors.Join(err, fmt.Errorf("unexpected item status %s", result.Status))
		}
	}
	return err
}

// consume pops and acknowledges until all matching messages are, or the context ends.
func (s *filterScan) consume(ctx context.Context, c *counter) {
	pop := client.PopRequest{Queue: s.queue, Group: filterGroup, Batch: batch100, Wait: true, Timeout: pollTimeout}
	for ctx.Err() == nil && !s.isFinished() {
		started := time.Now()
		answer, err := s.client.Pop(ctx, pop)
		if err == nil && answer != nil {
			err = s.acknowledge(ctx, answer)
			c.done(len(answer.Messages), time.Since(started))
		}

		if err != nil && ctx.Err() == nil {
			c.fail(err)
			time.Sleep(failurePause)
		}
	}
}

func (s *filterScan) acknowledge(ctx context.Context, answer *client.PopAnswer) error {
	results, err := s.client.AckEach(ctx, filterGroup, answer.Completed())
	if err != nil {
		return err
	}
	for _, result := range results {
		if !result.Success {
			return fmt.Errorf("ack: %s", result.Error)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range answer.Messages {
		switch m := &answer.Messages[i]; {
		case m.Headers["kind"] != strconv.Itoa(batch100-1):
			s.tally.Foreign++
		case s.seen[m.TransactionID]:
			s.tally.Duplicates++
		default:
			s.seen[m.TransactionID] = true
			s.tally.Delivered++
		}
	}

	if s.tally.Delivered == s.pushes && s.finished.IsZero() {
		s.finished = time.Now()
	}
	return nil
}

func (s *filterScan) isFinished() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.finished.IsZero()
}
