package group

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"waggle/api/kafka/group/state"
	"waggle/api/kafka/group/store"
	"waggle/api/kafka/topicname"
	"waggle/broker"
	"waggle/pg"
)

const (
	// consumerProtocol is the protocol type whose metadata and assignments name topics. Others are opaque.
	consumerProtocol = state.ConsumerType
)

// subscribedTopics reads the start of a consumer's metadata, which all versions share. It returns what precedes any
// damage, and leaves out names that no topic can have.
func subscribedTopics(metadata []byte) []string {
	reader := kbin.Reader{Src: metadata}
	reader.Int16() // the version

	var topics []string
	for range reader.ArrayLen() {
		topic := reader.String()
		if !reader.Ok() {
			break
		}
		if topicname.Valid(topic) {
			topics = append(topics, topic)
		}
	}
	return topics
}

// ownsPartitions reports whether a consumer's metadata lists partitions that it keeps during a rebalance.
func ownsPartitions(metadata []byte) bool {
	reader := kbin.Reader{Src: metadata}
	if version := reader.Int16(); version < 1 {
		return false
	}
	for range reader.ArrayLen() {
		reader.UnsafeString() // a subscribed topic
	}
	reader.NullableBytes() // the assignor's own data

	for range reader.ArrayLen() {
		reader.UnsafeString()
		if reader.ArrayLen() > 0 {
			return true
		}
	}
	return false
}

// addAssigned is subscribedTopics for an assignment. It adds the partitions to those of their topics.
func addAssigned(partitions map[string][]int32, assignment []byte) {
	reader := kbin.Reader{Src: assignment}
	reader.Int16() // the version

	for range reader.ArrayLen() {
		topic := reader.String()
		for range reader.ArrayLen() {
			number := reader.Int32()
			if !reader.Ok() {
				return
			}
			if topicname.Valid(topic) && number >= 0 && number < broker.MaxTopicPartitions {
				partitions[topic] = append(partitions[topic], number)
			}
		}
	}
}

// seedAssigned creates the missing cursors for the assignments of a leader. Unknown topics are skipped.
func (c *Coordinator) seedAssigned(ctx context.Context, key Key, request *state.Sync) error {
	if len(request.Assignments) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()

	snapshot, err := c.current(ctx, key)
	if err != nil {
		return err
	}
	assigns, err := snapshot.CheckSync(request)
	if err != nil || !assigns || snapshot.ProtocolType != consumerProtocol {
		return err
	}

	assigned := map[string][]int32{}
	for _, m := range snapshot.Members {
		addAssigned(assigned, request.Assignments[m.ID])
	}
	return c.seedMissing(ctx, key, assigned)
}

// seedMissing creates the missing cursors in some partitions, which are listed by topic.
func (c *Coordinator) seedMissing(ctx context.Context, key Key, assigned map[string][]int32) error {
	topics := slices.Sorted(maps.Keys(assigned))
	if len(topics) == 0 {
		return nil
	}
	if err := permitOf(ctx).checkTopics(key.Name, topics...); err != nil {
		return err
	}

	offsets, err := c.Offsets(ctx, key, topics)
	if err != nil {
		return err
	}
	hasCursor := map[Partition]bool{}
	for _, offset := range offsets {
		hasCursor[Partition{Topic: offset.Topic, Number: offset.Partition}] = true
	}

	for _, topic := range topics {
		missing := slices.DeleteFunc(assigned[topic], func(number int32) bool {
			return hasCursor[Partition{Topic: topic, Number: number}]
		})
		if len(missing) == 0 {
			_, err = c.broker.UseTopic(ctx, key.Tenant, topic, 0)
		} else {
			_, err = c.seed(ctx, key, topic, missing)
		}
		if err != nil && !errors.Is(err, broker.ErrUnknownTopic) {
			return err
		}
	}
	return nil
}

// seed creates the group's missing cursors in those of the partitions that the topic has now.
func (c *Coordinator) seed(ctx context.Context, key Key, name string, numbers []int32) (broker.Topic, error) {
	ctx = pg.OneHistory(ctx)
	topic, err := c.broker.AddTopicGroup(ctx, key.Tenant, name, key.Name, numbers)
	if err != nil {
		return broker.Topic{}, err
	}

	numbers = slices.DeleteFunc(numbers, func(number int32) bool { return int(number) >= topic.Partitions })
	seeded, err := store.Seed(ctx, c.db, key.Name, topic.QueueID, numbers)
	if err != nil {
		return broker.Topic{}, err
	}

	c.broker.TouchPartitions(seeded)
	return topic, nil
}
