package store

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/api/kafka/group/state"
	"waggle/feature/kafkatxn"
	txnstore "waggle/feature/kafkatxn/store"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// ErrTooManyOffsets means that the offsets of a group exceed the size that was allowed.
var ErrTooManyOffsets = errors.New("the group's offsets are too large for one response")

// Commit writes offsets in a transaction of two round trips, if the fence allows it.
//
// It returns the zero value if the commit was not allowed.
func Commit(ctx context.Context, db *pg.DB, cursors txnstore.Cursors, fence kafkatxn.GroupFence,
) (kafkatxn.Written, error) {
	var allowed func() bool
	var written kafkatxn.Written
	queue := func(batch *pgx.Batch) {
		allowed = fence(batch)
		written = WriteCursors(batch, cursors)
	}

	err := db.WriteBatch(ctx, queue, func() bool { return allowed() })
	if err != nil || !allowed() {
		return kafkatxn.Written{}, err
	}
	return written, nil
}

// WriteCursors implements kafkatxn.WriteCursors.
func WriteCursors(batch *pgx.Batch, c txnstore.Cursors) kafkatxn.Written {
	count := len(c.Queues)
	written := kafkatxn.Written{Cursors: c, Partitions: make([]int64, count), Passed: make([]int64, count)}
	batch.Queue(sql("commit_rewind"), c.Group, c.Queues, c.Numbers, c.Offsets)
	batch.Queue(sql("commit_lock"), c.Group, c.Queues, c.Numbers)
	batch.Queue(sql("commit_cursors"), c.Group, c.Queues, c.Numbers, c.Offsets, c.Metadata, c.Epochs).
		Query(scanWritten(written))
	return written
}

// Fence allows a commit if check accepts the group, which has only its phase, generation, protocol type and leader, and
// the named member, if there is one. granted is nil, or has the IDs of the queues to which a restricted sender commits.
// The group then also has what is needed to check the sender's grants.
func Fence(key Key, member string, granted []int64, check func(*state.Group) error) kafkatxn.GroupFence {
	return func(batch *pgx.Batch) func() bool {
		group := queueFence(batch, key, member, granted)
		return func() bool { return check(group) == nil }
	}
}

// queueFence share-locks a group. The result is filled in when the batch is sent.
func queueFence(batch *pgx.Batch, key Key, memberID string, granted []int64) *state.Group {
	group := &state.Group{Phase: state.Empty}
	pg.AwaitKafkaTurn(batch, key.Tenant, key.Name, true)

	batch.Queue(sql("commit_fence"), key.Tenant, key.Name).Query(func(rows pgx.Rows) error {
		columns := []any{&group.Phase, &group.Generation, &group.ProtocolType, &group.Leader}
		_, err := pgx.ForEachRow(rows, columns, func() error { return nil })
		return err
	})

	if granted != nil {
		batch.Queue(sql("commit_restricted"), key.Tenant, key.Name, memberID, granted).QueryRow(scanRestricted(group))
		return group
	}

	batch.Queue(sql("commit_member"), key.Tenant, key.Name, memberID).Query(func(rows pgx.Rows) error {
		member := &state.Member{}
		columns := []any{&member.ID, &member.InstanceID, &member.Pending, &member.Digest}
		_, err := pgx.ForEachRow(rows, columns, func() error {
			group.Members = append(group.Members, member)
			return member.Decode()
		})
		return err
	})
	return group
}

func scanRestricted(group *state.Group) func(pgx.Row) error {
	return func(row pgx.Row) error {
		m := &state.Member{}
		err := row.Scan(&m.ID, &m.InstanceID, &m.Pending, &m.Digest, &m.Subscription,
			&group.ProtocolType, &group.Topics)
		if err != nil || m.ID == "" {
			return err
		}
		group.Members = append(group.Members, m)
		return m.Decode()
	}
}

func scanWritten(written kafkatxn.Written) func(pgx.Rows) error {
	return func(rows pgx.Rows) error {
		var i, partition, passed int64
		_, err := pgx.ForEachRow(rows, []any{&i, &partition, &passed}, func() error {
			written.Partitions[i] = partition
			written.Passed[i] = passed
			return nil
		})
		return err
	}
}

// Seed creates a group's missing cursors in some partitions of a queue, and returns the IDs of those partitions.
func Seed(ctx context.Context, db *pg.DB, group string, queueID int64, numbers []int32) (seeded []int64, err error) {
	queue := func(batch *pgx.Batch) {
		batch.Queue(sql("seed_queue"), queueID)
		batch.Queue(sql("seed_cursors"), queueID, group, numbers).Query(func(rows pgx.Rows) (err error) {
			seeded, err = pgx.CollectRows(rows, pgx.RowTo[int64])
			return err
		})
	}

	err = db.WriteBatch(ctx, queue, func() bool { return len(seeded) > 0 })
	return seeded, err
}

// Offset is a committed offset.
type Offset struct {
	// Topic and Partition say where.
	Topic     string
	Partition int32
	// Offset is -1 before the first commit.
	Offset int64
	// LeaderEpoch is the one that was committed with it, or -1.
	LeaderEpoch int32
	// Metadata is the client's.
	Metadata []byte
	// Total is the size of this offset and those before it, in bytes.
	Total int64
}

// Offsets returns a group's offsets by topic and partition. If topics is nil, it returns those of all topics.
// defaultPartitions is the size of a topic whose options do not give one.
func Offsets(ctx context.Context, db *pg.DB, key Key, topics []string, defaultPartitions int,
	maxBytes int64,
) ([]Offset, error) {
	found, err := pg.Read(ctx, db, pgx.RowToStructByPos[Offset], sql("read_offsets"),
		key.Tenant, key.Name, topics, defaultPartitions, maxBytes)
	if len(found) > 0 && found[len(found)-1].Total > maxBytes {
		return nil, ErrTooManyOffsets
	}
	return found, err
}

// DeleteOffsets deletes the group's offsets in some partitions, each given by a topic and the number at its index. It
// returns those whose positions belong to other protocols.
func (t *Tx) DeleteOffsets(ctx context.Context, topics []string, numbers []int32) ([]txnstore.Partition, error) {
	var kept []txnstore.Partition
	deleted := map[string]int{}
	batch := &pgx.Batch{}
	batch.Queue(sql("delete_offsets_queues"), t.key.Tenant, t.key.Name, topics)
	pg.QueueKafkaOffsetDeletion(batch, t.key.Tenant, t.key.Name, topics, numbers, func(cursor pg.KafkaOffsetDeletion) {
		if cursor.Foreign {
			kept = append(kept, txnstore.Partition{Topic: cursor.Topic, Number: cursor.Number})
		}
		if cursor.Changed {
			deleted[cursor.Topic]++
		}
	})
	if err := t.tx.SendBatch(ctx, batch).Close(); err != nil {
		return nil, err
	}

	for topic, partitions := range deleted {
		audit.Stage(t.tx, audit.Change{
			Tenant: t.key.Tenant, Action: "group.delete-offsets", Queue: topic, Target: t.key.Name,
			Details: audit.Values{"partitions": partitions},
		})
	}
	return kept, nil
}

// Topics returns the topics in which a group has a row, with partition delivery.
func Topics(ctx context.Context, db *pg.DB, key Key) ([]string, error) {
	return pg.Read(ctx, db, pgx.RowTo[string], sql("group_topics"), key.Tenant, key.Name)
}

// MessageDelivery returns those of the queues in which the group uses key or message delivery.
func MessageDelivery(ctx context.Context, db *pg.DB, key Key, queues []string) ([]string, error) {
	return pg.Read(ctx, db, pgx.RowTo[string], sql("message_delivery"), key.Tenant, key.Name, queues)
}
