package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
)

// KafkaGroup is the membership of a group that Kafka clients use. It is the same in all of the group's topics.
type KafkaGroup struct {
	// State is PreparingRebalance, CompletingRebalance, Reconciling or Stable.
	State string
	// Members counts the members whose sessions have not ended.
	Members int64
	// Protocol is the group.protocol of its members: classic or consumer.
	Protocol string
}

func (r *Reader) addKafkaGroup(ctx context.Context, tenant uuid.UUID, group string, queues []GroupQueue) error {
	memberships, err := store.KafkaMemberships(ctx, r.db, tenant, group)
	if err != nil {
		return failed("describe Kafka group", err)
	}

	byQueue := map[string]*KafkaGroup{}
	for _, membership := range memberships {
		byQueue[membership.Queue] = &KafkaGroup{
			State: membership.State, Members: membership.Members, Protocol: membership.Protocol,
		}
	}
	for i := range queues {
		queues[i].Kafka = byQueue[queues[i].Queue]
	}
	return nil
}
