package admin

import (
	"context"
	"encoding/binary"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// maxKafkaMembers bounds the members of one response.
const maxKafkaMembers = 100

// KafkaMembership is a Kafka group as seen from one of its topics.
type KafkaMembership struct {
	// State is Empty, PreparingRebalance, CompletingRebalance, Reconciling or Stable.
	State string `json:"state"`
	// MemberCount counts the members whose sessions have not ended.
	MemberCount int64 `json:"memberCount"`
	// Members are the oldest 100 of them.
	Members []KafkaMember `json:"members"`
	// Protocol is the group.protocol of its members: classic or consumer.
	Protocol string `json:"protocol"`
}

// KafkaMember is a Kafka client in a group.
type KafkaMember struct {
	// ID is its member ID.
	ID string `json:"id"`
	// InstanceID is its group.instance.id, or empty.
	InstanceID string `json:"instanceId"`
	// ClientID is its client.id.
	ClientID string `json:"clientId"`
	// Host is the address from which it joined.
	Host string `json:"host"`
	// SeenAt is the time of its last recorded heartbeat.
	SeenAt Moment `json:"seenAt"`
	// Partitions are those of the topic that are assigned to it. They are nil if its assignment cannot be read.
	Partitions []int32 `json:"partitions"`
}

// KafkaMembership returns nil unless a Kafka group of that name reads the queue.
func (r *Reader) KafkaMembership(ctx context.Context, tenant uuid.UUID, queue, group string) (*KafkaMembership, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	rows, err := store.KafkaMembers(ctx, r.db, pg.QueueName{Tenant: tenant, Name: queue}, storable(group),
		maxKafkaMembers)
	if err != nil {
		return nil, failed("list Kafka members", err)
	}
	if len(rows) == 0 {
		return nil, nil
	}

	// The stored phase outlasts the sessions until the next request of the group.
	membership := &KafkaMembership{
		State: "Empty", MemberCount: rows[0].Members, Members: []KafkaMember{}, Protocol: rows[0].Protocol,
	}
	for _, row := range rows {
		if row.ID == nil {
			continue
		}
		membership.State = row.State
		membership.Members = append(membership.Members, KafkaMember{
			ID: *row.ID, InstanceID: row.InstanceID, ClientID: row.ClientID, Host: row.Host,
			SeenAt: moment(row.SeenAt), Partitions: assignedPartitions(row.Assignment, queue),
		})
	}
	return membership, nil
}

// assignedPartitions reads one topic from a ConsumerProtocolAssignment: a version, and an array of topics with their
// partitions. Clients choose these bytes, so it returns nil for anything else.
func assignedPartitions(assignment []byte, topic string) []int32 {
	const versionSize, nameSize, intSize = 2, 2, 4
	if len(assignment) < versionSize+intSize {
		return nil
	}
	topics := binary.BigEndian.Uint32(assignment[versionSize:])
	rest := assignment[versionSize+intSize:]

	partitions := []int32{}
	for range topics {
		if len(rest) < nameSize {
			return nil
		}
		nameEnd := nameSize + int(binary.BigEndian.Uint16(rest))
		if len(rest) < nameEnd+intSize {
			return nil
		}
		name, count := string(rest[nameSize:nameEnd]), binary.BigEndian.Uint32(rest[nameEnd:])
		rest = rest[nameEnd+intSize:]
		if int64(count) > int64(len(rest)/intSize) {
			return nil
		}

		for range count {
			if name == topic {
				partitions = append(partitions, int32(binary.BigEndian.Uint32(rest)))
			}
			rest = rest[intSize:]
		}
	}
	return partitions
}
