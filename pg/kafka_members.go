package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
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
func (d *DB) KafkaMembers(ctx context.Context, queue QueueName, group string, limit int) ([]KafkaMember, error) {
	return collect(ctx, d.pool, "kafka_member_list", pgx.RowToStructByPos[KafkaMember],
		[16]byte(queue.Tenant), queue.Name, group, limit, maxListedAssignment)
}
