package pg

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

const (
	// kafkaAbandonedAfter is twice the longest session timeout. Any request of a member restarts it.
	kafkaAbandonedAfter = time.Hour
)

// AwaitKafkaTurn adds the statement that precedes the lock on a Kafka group's row. It makes transactions wait in order
// of arrival, also for a group that has no row yet. Shared turns overlap.
func AwaitKafkaTurn(batch *pgx.Batch, tenant uuid.UUID, group string, shared bool) {
	batch.Queue(statement("kafka_turn"), [16]byte(tenant), []string{group}, shared)
}

// CleanKafkaGroups deletes a batch of Kafka groups that nobody has used for an hour, with their members. Their offsets
// stay. If there is none, it sends one read.
func (f *Fenced) CleanKafkaGroups(ctx context.Context) (rows int64, more bool, err error) {
	abandoned, err := ReadValue[bool](ctx, f.db, statement("kafka_any_abandoned"), kafkaAbandonedAfter.Seconds())
	if err != nil || !abandoned {
		return 0, false, err
	}
	return f.clean(ctx, "kafka_delete_abandoned", kafkaAbandonedAfter)
}

// KafkaOffsetDeletion says what the deletion of a Kafka offset has done to a cursor.
type KafkaOffsetDeletion struct {
	// Topic and Number name the partition.
	Topic  string
	Number int32
	// Changed says that there was a Kafka offset.
	Changed bool
	// Foreign says that the position belongs to consumers of other protocols, and that Kafka clients still see it.
	Foreign bool
}

// QueueKafkaOffsetDeletion adds the statement that deletes a group's Kafka offsets in some partitions, each given by a
// topic and the number at its index. It keeps the positions that other protocols use. The transaction must have locked
// the consumer groups. report is called for each cursor when the batch is sent.
func QueueKafkaOffsetDeletion(batch *pgx.Batch, tenant uuid.UUID, group string, topics []string, numbers []int32,
	report func(KafkaOffsetDeletion),
) {
	query := batch.Queue(statement("kafka_delete_offsets"), [16]byte(tenant), group, topics, numbers)
	query.Query(func(rows pgx.Rows) error {
		cursors, err := pgx.CollectRows(rows, pgx.RowToStructByPos[KafkaOffsetDeletion])
		for _, cursor := range cursors {
			report(cursor)
		}
		return err
	})
}

// DeleteKafkaGroup deletes a group's Kafka offsets in a queue, which moved counts. Unless other protocols use the
// group, it also deletes its row and reports it gone. It returns ErrNoQueue or ErrNoGroup if there is no such row.
func (d *DB) DeleteKafkaGroup(ctx context.Context, queue QueueName, group string) (moved Moved, gone bool, err error) {
	err = d.write(ctx, func(tx pgx.Tx) (err error) {
		var id int64
		id, moved, err = holdKafkaGroup(ctx, tx, queue, group)
		if err != nil {
			return err
		}
		numbers, err := collect(ctx, tx, "kafka_group_partitions", pgx.RowTo[int32], moved.Queue, id)
		if err != nil {
			return err
		}

		batch := &pgx.Batch{}
		topics := slices.Repeat([]string{queue.Name}, len(numbers))
		QueueKafkaOffsetDeletion(batch, queue.Tenant, group, topics, numbers, func(cursor KafkaOffsetDeletion) {
			if cursor.Changed {
				moved.Cursors++
			}
		})
		batch.Queue(statement("kafka_group_unused"), id).QueryRow(func(row pgx.Row) error { return row.Scan(&gone) })
		if err := tx.SendBatch(ctx, batch).Close(); err != nil {
			return err
		}
		if err := auditGroupDeletion(ctx, tx, queue, group, moved, gone); err != nil {
			return err
		}

		switch {
		case gone:
			return deleteUnusedGroup(ctx, tx, moved.Queue, id, group)
		case moved.Cursors > 0:
			return tx.QueryRow(ctx, statement("bump_generation"), moved.Queue, group).Scan(&id, &moved.Generation)
		}
		return nil
	})
	if err != nil {
		return Moved{}, false, fmt.Errorf("delete Kafka group: %w", err)
	}
	return moved, gone, nil
}

// holdKafkaGroup locks a consumer group, after making sure that no member or open transaction can commit for it.
func holdKafkaGroup(ctx context.Context, tx pgx.Tx, queue QueueName, group string) (id int64, held Moved, err error) {
	if err := evictKafkaGroup(ctx, tx, queue, group); err != nil {
		return 0, held, err
	}
	held.Queue, err = holdNamed(ctx, tx, queue)
	if err != nil {
		return 0, held, err
	}
	if err := forgetPendingOffsets(ctx, tx, held.Queue, group, nil); err != nil {
		return 0, held, err
	}

	err = tx.QueryRow(ctx, statement("hold_group"), held.Queue, group).Scan(&id, &held.Generation)
	if errors.Is(err, pgx.ErrNoRows) {
		err = ErrNoGroup
	}
	return id, held, err
}

// deleteUnusedGroup deletes a locked group with partition delivery that has no cursors.
func deleteUnusedGroup(ctx context.Context, tx pgx.Tx, queue, id int64, name string) error {
	if err := returnReplays(ctx, tx, queue, []string{name}, allNames); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, statement("delete_group_row"), id)
	return err
}

// evictKafkaGroup removes the members of a Kafka group, so that none can commit over cursors that the transaction
// moves. It must come before any other lock. A group whose members subscribe only to other queues is spared.
func evictKafkaGroup(ctx context.Context, tx pgx.Tx, queue QueueName, group string) error {
	return evictKafkaMembers(ctx, tx, queue.Tenant, queue.Name, []string{group})
}

// forgetPendingOffsets keeps open Kafka transactions from committing over a group's cursors. partition may be nil.
func forgetPendingOffsets(ctx context.Context, tx pgx.Tx, queue int64, group string, partition *string) error {
	_, err := tx.Exec(ctx, statement("kafka_forget_pending"), queue, group, partition)
	return err
}

// evictKafkaConsumers is evictKafkaGroup for every group of a queue.
func evictKafkaConsumers(ctx context.Context, tx pgx.Tx, queue int64) error {
	var tenant [16]byte
	var name string
	var groups []string
	into := []any{&tenant, &name, &groups}
	err := forEach(ctx, tx, "kafka_groups_of_queue", []any{queue}, into, func() error { return nil })
	if err != nil || len(groups) == 0 {
		return err
	}
	return evictKafkaMembers(ctx, tx, tenant, name, groups)
}

// evictAllKafkaMembers sends every Kafka group back to its committed offsets, and returns how many had members. It
// takes no turns, which could fill the server's lock table. Few commits compete with it: they wait for the new epoch.
func evictAllKafkaMembers(ctx context.Context, tx pgx.Tx) (evicted int, err error) {
	// New connections run this also on a restored dump that has yet to be migrated.
	var exist bool
	err = tx.QueryRow(ctx, statement("kafka_tables_exist")).Scan(&exist)
	if err != nil || !exist {
		return 0, err
	}

	type tenantGroups struct {
		Tenant [16]byte
		Groups []string
	}
	tenants, err := collect(ctx, tx, "kafka_groups_with_members", pgx.RowToStructByPos[tenantGroups])
	if err != nil {
		return 0, err
	}

	batch := &pgx.Batch{}
	for _, t := range tenants {
		batch.Queue(statement("kafka_evict_groups"), t.Tenant, t.Groups, nil)
		batch.Queue(statement("kafka_evict_members"), t.Tenant, t.Groups)
		evicted += len(t.Groups)
	}
	for _, t := range tenants { // cursors follow all groups in the lock order
		batch.Queue(statement("kafka_cap_offsets"), t.Tenant, t.Groups)
	}
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return 0, fmt.Errorf("evict Kafka members: %w", err)
	}
	return evicted, nil
}

func evictKafkaMembers(ctx context.Context, tx pgx.Tx, tenant [16]byte, queue string, groups []string) error {
	batch := &pgx.Batch{}
	batch.Queue(statement("kafka_turn"), tenant, groups, false)
	batch.Queue(statement("kafka_evict_groups"), tenant, groups, queue)
	batch.Queue(statement("kafka_evict_members"), tenant, groups)
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return fmt.Errorf("evict Kafka members: %w", err)
	}
	return nil
}
