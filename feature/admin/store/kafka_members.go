package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// maxListedAssignment is the size in bytes of the largest assignment that KafkaMembers returns.
const maxListedAssignment = 64 << 10

// KafkaMember is a live member of a Kafka group, with the state of that group.
type KafkaMember struct {
	// State is the name that Kafka gives the group's phase.
	State string
	// Members counts the group's live members.
	Members int64
	// ID is nil in the single row of a group without members.
	ID *string
	// InstanceID, ClientID and Host are those of the member's last join.
	InstanceID, ClientID, Host string
	// SeenAt is the time of its last recorded heartbeat.
	SeenAt *time.Time
	// Assignment is what the group's leader sent for it. It is nil if it is too large to list.
	Assignment []byte
	// Protocol is the group.protocol of the group's members: classic or consumer.
	Protocol string
}

// KafkaMembers returns up to limit members, or nothing unless a Kafka group of that name reads the queue.
func KafkaMembers(ctx context.Context, db *pg.DB, queue pg.QueueName, group string, limit int) ([]KafkaMember, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[KafkaMember], sql("kafka_member_list"),
		[16]byte(queue.Tenant), queue.Name, group, limit, maxListedAssignment)
}

// KafkaMembership is the state of a Kafka group, repeated for one of its topics.
type KafkaMembership struct {
	// Queue is the topic.
	Queue string
	// State is the name that Kafka gives it.
	State string
	// Members counts the members whose sessions have not ended.
	Members int64
	// Protocol is the group.protocol of its members: classic or consumer.
	Protocol string
}

// KafkaMemberships returns an entry for each topic in which a group has a row, if the group has live members.
func KafkaMemberships(ctx context.Context, db *pg.DB, tenant uuid.UUID, group string) ([]KafkaMembership, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[KafkaMembership], sql("kafka_memberships"),
		[16]byte(tenant), group)
}
