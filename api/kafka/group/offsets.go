package group

import (
	"context"
	"errors"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/api/kafka/topicname"
	"waggle/broker"
	"waggle/feature/kafkatxn"
	txnstore "waggle/feature/kafkatxn/store"
)

const (
	// MaxOffsetMetadata is Kafka's default limit for the metadata of an offset, in bytes.
	MaxOffsetMetadata = 4096
	// MaxResponseBytes bounds the offsets or the members in one response.
	MaxResponseBytes = 64 << 20
	// commitAttempts bounds the transactions of a commit. Cursors may be deleted again after it has created them.
	commitAttempts = 4
)

// errUnsettled makes the client try again.
var errUnsettled = errors.New("the group or its cursors keep changing")

// Partition is a partition of a topic, as the client named it.
type Partition = txnstore.Partition

// Offset is what a client commits.
type Offset struct {
	// Offset is the next record to consume.
	Offset int64
	// Metadata may hold any bytes.
	Metadata string
	// LeaderEpoch is that of the last consumed record, if it is positive.
	LeaderEpoch int32
}

// OffsetWriter stores offsets, and returns kafkatxn.Written.Partitions, or nil if the fence refuses.
type OffsetWriter func(context.Context, txnstore.Cursors, kafkatxn.GroupFence) ([]int64, error)

// commit is an OffsetCommit or TxnOffsetCommit request in progress.
type commit struct {
	key Key
	who state.Identity
	// check returns nil if the sender may commit.
	check func(*state.Group) error
	write OffsetWriter
	// left has the offsets that are neither written nor refused.
	left map[Partition]Offset
	// queues has the queue ID of each topic in left.
	queues map[string]int64
	// results has the refusals and failures.
	results map[Partition]error
}

// Commit stores offsets if their sender may. It returns the error of each partition that has one.
func (c *Coordinator) Commit(ctx context.Context, key Key, who state.Identity, generation int32,
	offsets map[Partition]Offset,
) map[Partition]error {
	check := func(g *state.Group) error { return g.CheckCommit(who, generation, partitionsOf(offsets)...) }
	write := func(ctx context.Context, cursors txnstore.Cursors, fence kafkatxn.GroupFence) ([]int64, error) {
		written, err := store.Commit(ctx, c.db, cursors, fence)
		written.Count(c.broker.Tally())
		return written.Partitions, err
	}
	return c.commitAll(ctx, &commit{key: key, who: who, check: check, write: write}, offsets)
}

// CommitInTransaction is Commit for offsets that write adds to a transaction.
func (c *Coordinator) CommitInTransaction(ctx context.Context, key Key, who state.Identity, generation int32,
	offsets map[Partition]Offset, write OffsetWriter,
) map[Partition]error {
	check := func(g *state.Group) error {
		return g.CheckTransactionalCommit(who, generation, partitionsOf(offsets)...)
	}
	return c.commitAll(ctx, &commit{key: key, who: who, check: check, write: write}, offsets)
}

func partitionsOf(offsets map[Partition]Offset) []state.Partition {
	partitions := make([]state.Partition, 0, len(offsets))
	for partition := range offsets {
		partitions = append(partitions, state.Partition(partition))
	}
	return partitions
}

func (c *Coordinator) commitAll(ctx context.Context, request *commit, offsets map[Partition]Offset,
) map[Partition]error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	permit := permitOf(ctx)
	request.left = map[Partition]Offset{}
	request.results = map[Partition]error{}
	for partition, offset := range offsets {
		if permit.checkTopics(request.key.Name, partition.Topic) != nil {
			request.results[partition] = kerr.TopicAuthorizationFailed
			continue
		}
		if len(offset.Metadata) > MaxOffsetMetadata {
			request.results[partition] = kerr.OffsetMetadataTooLarge
		} else {
			request.left[partition] = offset
		}
	}

	err := c.db.Reloading(ctx, func(ctx context.Context) error { return c.commit(ctx, request) })
	for partition := range request.left {
		request.results[partition] = err
	}

	switch {
	case err != nil && !isRefusal(err):
		c.commits.WithLabelValues("failed").Inc()
	case len(request.results) > 0:
		c.commits.WithLabelValues("refused").Inc()
	default:
		c.commits.WithLabelValues("ok").Inc()
	}
	return request.results
}

// commit returns the error of the offsets that are left.
func (c *Coordinator) commit(ctx context.Context, request *commit) error {
	if err := checkSender(request.key, request.who); err != nil {
		return err
	}

	// A position from before a failover must not be stored, so its member has to be evicted first.
	if err := c.db.ConfirmServer(ctx); err != nil {
		return err
	}

	queues, unknown, err := FindQueues(ctx, c.broker.UseTopic, request.key.Tenant, request.partitions())
	if err != nil {
		return err
	}
	request.queues = queues
	for _, partition := range unknown {
		request.refuse(partition, kerr.UnknownTopicOrPartition)
	}

	for attempt := 0; len(request.left) > 0; attempt++ {
		if attempt == commitAttempts {
			return errUnsettled
		}

		allowed, err := c.writeOffsets(ctx, request)
		if err != nil {
			return err
		}

		if allowed {
			err = c.seedLeft(ctx, request)
		} else {
			err = c.checkCommit(ctx, request)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeOffsets writes the offsets whose cursors exist, if the sender may commit.
func (c *Coordinator) writeOffsets(ctx context.Context, request *commit) (allowed bool, err error) {
	partitions := request.partitions()
	cursors := txnstore.Cursors{Group: request.key.Name}
	for _, partition := range partitions {
		offset := request.left[partition]
		queue := request.queues[partition.Topic]
		cursors.Add(queue, partition.Number, offset.Offset, offset.LeaderEpoch, offset.Metadata)
	}

	written, err := request.write(ctx, cursors, request.fence(permitOf(ctx), cursors.Queues))
	if err != nil || written == nil {
		return false, err
	}

	for i, id := range written {
		if id != 0 {
			delete(request.left, partitions[i])
		}
	}
	c.broker.TouchPartitions(slices.DeleteFunc(written, func(id int64) bool { return id == 0 }))
	return true, nil
}

// checkCommit finds the reason for a refusal in the whole group. There may be none once expired members are removed.
func (c *Coordinator) checkCommit(ctx context.Context, request *commit) error {
	snapshot, err := c.current(ctx, request.key)
	if err != nil {
		return err
	}
	return request.check(snapshot.Group)
}

// seedLeft creates the cursors of the offsets that are left, or refuses those offsets.
func (c *Coordinator) seedLeft(ctx context.Context, request *commit) error {
	for name, numbers := range byTopic(request.partitions()) {
		topic, err := c.seed(ctx, request.key, name, slices.Clone(numbers))
		err = c.explain(request.key, err)
		if err != nil && !isRefusal(err) {
			return err
		}

		request.queues[name] = topic.QueueID
		for _, number := range numbers {
			if err != nil {
				request.refuse(Partition{Topic: name, Number: number}, err)
			} else if int(number) >= topic.Partitions {
				request.refuse(Partition{Topic: name, Number: number}, kerr.UnknownTopicOrPartition)
			}
		}
	}
	return nil
}

// fence returns the check of the sender, who commits to the queues.
func (r *commit) fence(permit *Permit, queues []int64) kafkatxn.GroupFence {
	if permit == nil {
		return store.Fence(r.key, r.who.MemberID, nil, r.check)
	}

	return store.Fence(r.key, r.who.MemberID, queues, func(g *state.Group) error {
		if err := permit.checkGroup(r.key.Name, g); err != nil {
			return err
		}
		return r.check(g)
	})
}

func (r *commit) partitions() []Partition {
	partitions := make([]Partition, 0, len(r.left))
	for partition := range r.left {
		partitions = append(partitions, partition)
	}
	return partitions
}

func (r *commit) refuse(partition Partition, err error) {
	r.results[partition] = err
	delete(r.left, partition)
}

// FindQueues returns the queue ID of each topic that exists, perhaps from the cache, and the partitions that do not.
func FindQueues(ctx context.Context, lookup broker.TopicLookup, tenant uuid.UUID, partitions []Partition,
) (queues map[string]int64, unknown []Partition, err error) {
	queues = map[string]int64{}
	for name, numbers := range byTopic(partitions) {
		topic, err := findTopic(ctx, lookup, tenant, name, slices.Max(numbers))
		if err != nil && !errors.Is(err, broker.ErrUnknownTopic) {
			return nil, nil, err
		}

		queues[name] = topic.QueueID
		for _, number := range numbers {
			if number < 0 || int(number) >= topic.Partitions {
				unknown = append(unknown, Partition{Topic: name, Number: number})
			}
		}
	}
	return queues, unknown, nil
}

// findTopic reads the topic again if the cached one lacks the highest partition that is wanted.
func findTopic(ctx context.Context, lookup broker.TopicLookup, tenant uuid.UUID, name string, highest int32,
) (broker.Topic, error) {
	if !topicname.Valid(name) {
		return broker.Topic{}, broker.ErrUnknownTopic
	}

	topic, err := lookup(ctx, tenant, name, int(highest))
	if errors.Is(err, broker.ErrUnknownTopic) && highest != 0 {
		return lookup(ctx, tenant, name, 0)
	}
	return topic, err
}

func byTopic(partitions []Partition) map[string][]int32 {
	numbers := map[string][]int32{}
	for _, partition := range partitions {
		numbers[partition.Topic] = append(numbers[partition.Topic], partition.Number)
	}
	return numbers
}

// Offsets returns the group's cursors in the topics, or in all topics if that is nil, by topic and partition.
func (c *Coordinator) Offsets(ctx context.Context, key Key, topics []string) ([]store.Offset, error) {
	if err := CheckID(key.Name); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	topics = slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return !topicname.Valid(name) })
	offsets, err := store.Offsets(ctx, c.db, key, topics, broker.DefaultTopicPartitions(), MaxResponseBytes)
	permit := permitOf(ctx)
	offsets = slices.DeleteFunc(offsets, func(o store.Offset) bool { return !permit.allows(o.Topic, key.Name) })
	return offsets, c.explain(key, err)
}
