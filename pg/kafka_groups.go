package pg

import (
	"context"
	"fmt"
	"time"

	"waggle/internal/lib/migration"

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

// KafkaMembership is the state of a Kafka group, repeated for one of its topics.
type KafkaMembership struct {
	// Queue is the topic.
	Queue string
	// State is the name that Kafka gives it.
	State string
	// Members counts the members whose sessions have not ended.
	Members int64
}

// KafkaMemberships returns an entry for each topic in which a group has a row, if the group has live members.
func (d *DB) KafkaMemberships(ctx context.Context, tenant uuid.UUID, group string) ([]KafkaMembership, error) {
	if !d.HasStep(migration.Kafka) {
		return nil, nil
	}
	return collect(ctx, d.pool, "kafka_memberships", pgx.RowToStructByPos[KafkaMembership], [16]byte(tenant), group)
}

// CleanKafkaGroups deletes a batch of Kafka groups that nobody has used for an hour, with their members. Their offsets
// stay. If there is none, it sends one read.
func (f *Fenced) CleanKafkaGroups(ctx context.Context) (rows int64, more bool, err error) {
	if !f.db.HasStep(migration.Kafka) {
		return 0, false, nil
	}

	abandoned, err := ReadValue[bool](ctx, f.db, statement("kafka_any_abandoned"), kafkaAbandonedAfter.Seconds())
	if err != nil || !abandoned {
		return 0, false, err
	}
	return f.clean(ctx, "kafka_delete_abandoned", kafkaAbandonedAfter)
}

// kafkaGroupsExist reports whether the schema has Kafka groups. A cached schema version could be out of date.
func kafkaGroupsExist(ctx context.Context, tx pgx.Tx) (exist bool, err error) {
	err = tx.QueryRow(ctx, statement("kafka_tables_exist")).Scan(&exist)
	return exist, err
}

// evictKafkaGroup removes the members of a Kafka group, so that none can commit over cursors that the transaction
// moves. It must come before any other lock. It reports whether the schema has Kafka groups. A group whose members
// subscribe only to other queues is spared.
func evictKafkaGroup(ctx context.Context, tx pgx.Tx, queue QueueName, group string) (exist bool, err error) {
	exist, err = kafkaGroupsExist(ctx, tx)
	if err != nil || !exist {
		return false, err
	}
	return true, evictKafkaMembers(ctx, tx, queue.Tenant, queue.Name, []string{group})
}

// forgetPendingOffsets keeps open Kafka transactions from committing over a group's cursors. partition may be nil.
func forgetPendingOffsets(ctx context.Context, tx pgx.Tx, queue int64, group string, partition *string) error {
	var exist bool
	if err := tx.QueryRow(ctx, statement("kafka_transactions_exist")).Scan(&exist); err != nil || !exist {
		return err
	}
	_, err := tx.Exec(ctx, statement("kafka_forget_pending"), queue, group, partition)
	return err
}

// evictKafkaConsumers is evictKafkaGroup for every group of a queue.
func evictKafkaConsumers(ctx context.Context, tx pgx.Tx, queue int64) error {
	exist, err := kafkaGroupsExist(ctx, tx)
	if err != nil || !exist {
		return err
	}

	var tenant [16]byte
	var name string
	var groups []string
	into := []any{&tenant, &name, &groups}
	err = forEach(ctx, tx, "kafka_groups_of_queue", []any{queue}, into, func() error { return nil })
	if err != nil || len(groups) == 0 {
		return err
	}
	return evictKafkaMembers(ctx, tx, tenant, name, groups)
}

// evictAllKafkaMembers sends every Kafka group back to its committed offsets, and returns how many had members. It
// takes no turns, which could fill the server's lock table. Few commits compete with it: they wait for the new epoch.
func evictAllKafkaMembers(ctx context.Context, tx pgx.Tx) (evicted int, err error) {
	exist, err := kafkaGroupsExist(ctx, tx)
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
