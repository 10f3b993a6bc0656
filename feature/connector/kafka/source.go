package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/broker/segment"
	"waggle/feature/connector"
)

const (
	maxPollRecords = 500
	// maxFetchBytes bounds the compressed bytes buffered from each Kafka broker. One larger batch still passes.
	maxFetchBytes  = 8 << 20
	requestTimeout = 30 * time.Second
	// sessionTimeout is how long the group waits for a member that could not leave, as after a crash or a commit that
	// failed in a Kafka outage. Its partitions are not read meanwhile. The library's default is 45 s.
	sessionTimeout = 15 * time.Second
)

// consumer is one membership in a source's group.
type consumer struct {
	source *connector.Source
	store  connector.Store
	// checkInterval is the time between two checks of the topics, and the longest wait for records.
	checkInterval time.Duration
	// errorTTL is how long a fetch error is reported. The host logs one error a minute.
	errorTTL time.Duration
	options  []kgo.Opt

	client *client
	// unavailable describes the topics that failed the last check.
	unavailable error
	checked     time.Time
	// notice is the last error from which the library recovers by itself. stall is the first from which it may not.
	notice, stall fetchError
}

type fetchError struct {
	err error
	at  time.Time
}

func consume(ctx context.Context, source *connector.Source, store connector.Store) error {
	c := consumer{source: source, store: store, checkInterval: 10 * time.Second, errorTTL: 90 * time.Second}
	return c.run(ctx)
}

func (c *consumer) run(ctx context.Context) error {
	options := append([]kgo.Opt{
		kgo.ConsumerGroup(c.source.GroupID),
		kgo.ConsumeTopics(c.source.Topics...),
		kgo.SessionTimeout(sessionTimeout),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.FetchMaxBytes(maxFetchBytes),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}, c.options...)

	var err error
	c.client, err = newClient(c.source.Connection, options...)
	if err != nil {
		return err
	}
	defer c.client.Close()

	if err := c.client.Ping(ctx); err != nil {
		return c.client.explain(err)
	}

	if err := c.check(ctx); err != nil {
		return err
	}
	if err := c.store(ctx, nil); err != nil {
		return err
	}

	for ctx.Err() == nil {
		if err := c.poll(ctx); err != nil {
			return err
		}
		if err := c.check(ctx); err != nil {
			return err
		}

		// Only a new client reads a partition that the library has given up.
		recreated := errors.Is(c.stall.err, kerr.UnknownTopicID)
		if recreated || c.stall.err != nil && time.Since(c.stall.at) > c.errorTTL {
			return c.stall.err
		}
	}
	return ctx.Err()
}

// check looks for unavailable topics, if that is due. The other topics keep moving.
func (c *consumer) check(ctx context.Context) error {
	if time.Since(c.checked) < c.checkInterval {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	problems, err := c.client.checkTopics(ctx, c.source.Topics...)
	if err != nil {
		return err
	}

	if c.unavailable != nil {
		c.client.ForceMetadataRefresh() // the library would notice a new topic after five minutes
	}
	c.unavailable = errors.Join(problems...)
	c.checked = time.Now()

	return c.source.Report(c.problem())
}

func (c *consumer) poll(ctx context.Context) error {
	waiting, cancel := context.WithTimeout(ctx, c.checkInterval)
	defer cancel()

	fetches := c.client.PollRecords(waiting, maxPollRecords)
	defer c.client.AllowRebalance()

	return c.handle(ctx, fetches)
}

// handle stores and commits the records of one poll, whatever errors come with them.
func (c *consumer) handle(ctx context.Context, fetches kgo.Fetches) error {
	fetches.EachError(c.recordError)
	unreported := c.source.Report(c.problem())

	records := fetches.Records()
	if err := c.store(ctx, messages(records)); err != nil {
		return err
	}
	if err := c.commit(ctx, append(resets(fetches), records...)); err != nil {
		return err
	}
	return unreported
}

func (c *consumer) recordError(topic string, partition int32, err error) {
	var (
		loss    *kgo.ErrDataLoss
		session *kgo.ErrGroupSession
	)

	switch {
	case errors.As(err, &loss):
		c.notice = fetchError{fmt.Errorf("the Kafka log was truncated: %w", err), time.Now()}
	case errors.As(err, &session):
		err = fmt.Errorf("the Kafka group %q: %w", c.source.GroupID, err)
		c.notice = fetchError{c.client.explain(err), time.Now()}
	case topic == "" && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)):
		// The poll ended without records.
	case c.stall.err == nil:
		c.stall = fetchError{topicError(topic, fmt.Errorf("partition %d: %w", partition, err)), time.Now()}
	}
}

// problem describes all that is wrong now, or is nil.
func (c *consumer) problem() error {
	if time.Since(c.notice.at) > c.errorTTL {
		return errors.Join(c.unavailable, c.stall.err)
	}
	return errors.Join(c.unavailable, c.stall.err, c.notice.err)
}

// commit ends the membership if it fails. The next one starts at the last committed offsets.
func (c *consumer) commit(ctx context.Context, records []*kgo.Record) error {
	if len(records) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	err := c.client.CommitRecords(ctx, records...)
	if err == nil {
		return nil
	}

	if !errors.As(err, new(*kerr.Error)) {
		err = c.client.explain(err)
	}
	return fmt.Errorf("commit the offsets of the Kafka group %q; stored records will be read again: %w",
		c.source.GroupID, err)
}

// resets returns the position before each truncation point as a record to commit. An offset that stayed committed
// beyond
// the end of the log would make every new member report the loss again.
func resets(fetches kgo.Fetches) []*kgo.Record {
	var records []*kgo.Record
	for _, failure := range fetches.Errors() {
		var loss *kgo.ErrDataLoss
		if errors.As(failure.Err, &loss) {
			records = append(records, &kgo.Record{
				Topic:       loss.Topic,
				Partition:   loss.Partition,
				Offset:      loss.ResetTo - 1,
				LeaderEpoch: loss.ResetToEpoch,
			})
		}
	}
	return records
}

// messages converts records. A tombstone has a nil body.
func messages(records []*kgo.Record) []connector.Message {
	converted := make([]connector.Message, len(records))
	for i, r := range records {
		converted[i] = connector.Message{
			// The timestamp is included because a recreated or truncated topic reuses offsets.
			Position: fmt.Sprintf("%s/%d/%d/%d", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()),
			Key:      string(r.Key),
			Header:   header(r.Headers),
			Body:     r.Value,
			Exact:    exactOf(r),
		}
	}
	return converted
}

func exactOf(r *kgo.Record) *connector.Exact {
	exact := &connector.Exact{Key: r.Key, Null: r.Value == nil}
	if r.Timestamp.UnixMilli() >= 0 { // Kafka writes -1 for a record without one
		exact.Timestamp = r.Timestamp
	}

	for _, h := range r.Headers {
		exact.Headers = append(exact.Headers, segment.Header{Name: []byte(h.Key), Value: h.Value})
	}
	return exact
}

// header keeps the last value of a repeated name, as Kafka's lastHeader does. A null value means that there is none.
func header(headers []kgo.RecordHeader) http.Header {
	converted := http.Header{}
	for _, h := range headers {
		if h.Value == nil || h.Key == "" { // the host looks up the empty name for a setting that is not given
			converted.Del(h.Key)
			continue
		}
		converted.Set(h.Key, string(h.Value))
	}
	return converted
}
