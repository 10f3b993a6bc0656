package broker

import (
	"context"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/logwatch"
	"waggle/broker/segment"
	"waggle/pg"
)

const (
	// MaxTopicFetchBytes bounds the records of one FetchTopics call, apart from a single larger record.
	MaxTopicFetchBytes = 8 << 20
	// maxTopicFetchWait bounds its wait.
	maxTopicFetchWait = 30 * time.Second
	// gatherPause separates the reads of a fetch that has records, but fewer than its minimum.
	gatherPause = 10 * time.Millisecond
	// Waiting fetches share a poll at one of these intervals. Both are below the 500 ms that clients wait by default,
	// so an idle consumer needs no statement of its own.
	logPollWithoutHints = 100 * time.Millisecond
	logPollWithHints    = 400 * time.Millisecond
	// latePollWait is how long after its deadline a fetch waits for that poll.
	latePollWait = time.Second
)

// ErrOffsetOutOfRange means that an offset is below the start of its log, or beyond the end.
var ErrOffsetOutOfRange = errors.New("offset out of range")

// TopicFetch reads partitions by offset, for the Kafka protocol.
type TopicFetch struct {
	// Tenant owns the topics.
	Tenant uuid.UUID
	// Entries are served in order until MaxBytes is reached.
	Entries []TopicFetchEntry
	// MaxBytes is the size after which no further segment is read.
	MaxBytes int
	// MinBytes is the size that ends the wait.
	MinBytes int
	// MaxWait is how long to wait for MinBytes.
	MaxWait time.Duration
}

// TopicFetchEntry asks for the records of one partition.
type TopicFetchEntry struct {
	TopicPartition
	// Offset is the first offset that is wanted.
	Offset int64
	// MaxBytes is the size after which no further segment of this partition is read.
	MaxBytes int
}

// TopicLog answers a TopicFetchEntry.
type TopicLog struct {
	// Err is ErrUnknownTopic, ErrOffsetOutOfRange, ErrUnreadable or a temporary failure.
	Err error
	// Start is the lowest retained offset, and High the offset of the next record.
	Start, High int64
	// Runs are in order. Each begins with a record that is not removed.
	Runs []LogRun
	// Next is where to continue. Every offset from the requested one up to Next is in Runs or was removed.
	Next int64
}

// LogRun is the records of a segment from the position From on. Its memory is shared, and must not be modified.
type LogRun struct {
	// Segment may hold removed records.
	Segment segment.Segment
	// Base is the offset of the segment's first record.
	Base int64
	// From is the position of the first record that was asked for.
	From int
	// CreatedAt is when the segment was appended.
	CreatedAt time.Time
}

// FetchTopics answers each entry at the same index. Unless it fails, the caller must call release once it has written
// the records.
//
// Every answer rests on a statement that began after the call. Caches only supply the bodies of the segments that such
// a statement has listed, so they cannot show a deleted queue, removed offsets or an outdated end of a log.
func (b *Broker) FetchTopics(ctx context.Context, request TopicFetch) (logs []TopicLog, release func(), err error) {
	f, err := b.newTopicFetch(ctx, request)
	if err != nil {
		return nil, nil, unavailable(err)
	}
	defer f.subscription.Close()

	err = f.run(ctx)
	if err != nil {
		f.release()
		return nil, nil, unavailable(err)
	}
	return f.logs, f.release, nil
}

// topicFetch is the state of one FetchTopics call.
type topicFetch struct {
	b            *Broker
	request      TopicFetch
	arrived      time.Time
	known        knownPartitions
	subscription *logwatch.Subscription

	logs []TopicLog
	// offsets has the position of each known partition. It moves past removed records.
	offsets []int64
	// held is the fetch's share of b.fetching.
	held int64
}

func (b *Broker) newTopicFetch(ctx context.Context, request TopicFetch) (*topicFetch, error) {
	request.MaxBytes = min(max(request.MaxBytes, 1), MaxTopicFetchBytes)
	f := &topicFetch{b: b, request: request, arrived: time.Now(), logs: make([]TopicLog, len(request.Entries))}
	partitions := make([]TopicPartition, len(request.Entries))
	for i := range request.Entries {
		partitions[i] = request.Entries[i].TopicPartition
		f.logs[i].Err = ErrUnknownTopic
	}

	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	known, err := b.useTopics(ctx, request.Tenant, partitions)
	if err != nil {
		return nil, err
	}

	f.known = known
	f.subscription = b.logWatch.Subscribe(known.names)
	announced := map[string]bool{}
	for _, i := range known.indexes {
		entry := &request.Entries[i]
		f.offsets = append(f.offsets, entry.Offset)
		if !announced[entry.Topic] {
			announced[entry.Topic] = true
			b.interested(queueKey{request.Tenant, entry.Topic})
		}
	}
	return f, nil
}

// run reads and waits until the answer is complete.
func (f *topicFetch) run(ctx context.Context) error {
	wait, drained := min(f.request.MaxWait, maxTopicFetchWait), f.b.watch.drained
	if f.b.watch.isDraining() {
		wait, drained = min(wait, drainingWait), nil
	}
	deadline := time.NewTimer(wait)
	defer deadline.Stop()

	last := wait <= 0 || f.request.MinBytes <= 0 || len(f.known.indexes) < len(f.logs)
	for {
		observed := f.subscription.Observe()
		if !f.idle(observed, last) {
			complete, err := f.read(ctx, observed)
			if err != nil || complete {
				return err
			}
		}
		if last {
			return nil
		}

		if f.held > 0 {
			f.release()
			clear(f.logs)
			time.Sleep(gatherPause)
		}
		select {
		case <-f.subscription.Changed():
		case <-deadline.C:
			last = true
			if wait >= f.b.logPollInterval() {
				f.awaitLatePoll(ctx, drained)
			}
		case <-drained:
			last = true
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitLatePoll waits for the shared poll if that is all an empty answer lacks. A poll of many partitions can fall
// behind, and if each fetch then read for itself, they would slow it down further.
func (f *topicFetch) awaitLatePoll(ctx context.Context, drained <-chan struct{}) {
	observed := f.subscription.Observe()
	if !f.idle(observed, false) || f.idle(observed, true) {
		return
	}

	select {
	case <-f.subscription.Polled():
	case <-f.subscription.Changed():
	case <-time.After(latePollWait):
	case <-drained:
	case <-ctx.Done():
	}
}

// idle reports whether every partition is known to be read to its end, and if so fills in the answer. An older
// observation is reason enough to wait, but a final answer needs one that was made after the request arrived.
func (f *topicFetch) idle(observed []logwatch.Observation, final bool) bool {
	for k, o := range observed {
		if !o.Current || o.Queue != f.known.queues[k] || o.High != f.offsets[k] {
			return false
		}
		if final && o.ReadAt.Before(f.arrived) {
			return false
		}
	}

	for k, o := range observed {
		f.logs[f.known.indexes[k]] = TopicLog{Start: o.Start, High: o.High, Next: o.High}
	}
	return true
}

// release gives back the fetch's memory.
func (f *topicFetch) release() {
	f.b.fetching.Release(f.held)
	f.held = 0
}

func (b *Broker) logPollInterval() time.Duration {
	if !b.hasMesh() {
		return logPollWithoutHints
	}
	return logPollWithHints
}

// pollLogs runs the poll that waiting fetches share, until the broker closes.
func (b *Broker) pollLogs() {
	b.logWatch.Run(b.ctx, b.logPollInterval(), func(ctx context.Context, names []pg.LogName) ([]pg.LogState, error) {
		ctx, cancel := context.WithTimeout(ctx, dbTimeout)
		defer cancel()
		return b.logEnds(ctx, names)
	})
}
