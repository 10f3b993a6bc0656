package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
)

// Delivery is what a consumer group's leases hold.
type Delivery string

// The delivery modes.
const (
	// PerPartition leases whole partitions. An ack applies to everything up to its message.
	PerPartition Delivery = "partition"
	// PerKey leases single messages, and keeps each key in order and in one lease at a time.
	PerKey Delivery = "key"
	// PerMessage leases single messages in no particular order.
	PerMessage Delivery = "message"
)

// Limits of group settings.
const (
	// MaxOpenMessages is how many messages of a group can be leased, waiting for a retry or waiting behind their key.
	MaxOpenMessages = 150_000
	// MaxReadAhead is the number of open messages from which a partition is no longer read past a busy key.
	MaxReadAhead = 125_000
	// MaxRatePerSecond is the highest rate limit.
	MaxRatePerSecond = 1e9
)

// GroupSettings are the settings of one consumer group on one queue.
type GroupSettings struct {
	// Delivery is the group's mode.
	Delivery Delivery
	// MaxInFlight limits the leased messages over all consumers and brokers. Zero means no limit.
	MaxInFlight int
	// RatePerSecond limits deliveries over all brokers. Zero means no limit.
	RatePerSecond float64
	// Paused keeps the group's pops empty.
	Paused bool
}

// ConfigureGroupRequest changes the settings that are not nil.
type ConfigureGroupRequest struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is created if it does not exist.
	Queue string
	// Group is created if it does not exist. It is empty for queue mode.
	Group string
	// SubscriptionMode selects where a new group starts, as in a pop.
	SubscriptionMode string
	// SubscriptionFrom is the time from which a new group starts, as in a pop.
	SubscriptionFrom string

	// Delivery sets or changes the mode.
	Delivery *Delivery
	// MaxInFlight needs key or message delivery.
	MaxInFlight *int
	// RatePerSecond may be a fraction.
	RatePerSecond *float64
	// Paused pauses or resumes the group.
	Paused *bool
}

// DeliveryMismatchError refuses a request that does not fit the group's delivery mode.
type DeliveryMismatchError struct {
	// Queue and Group name the consumer group.
	Queue, Group string
	// Stored is the group's mode, and Requested that of the request.
	Stored, Requested Delivery
}

func (e *DeliveryMismatchError) Error() string {
	return fmt.Sprintf("consumer group %q of queue %q uses %s delivery, not %s delivery: "+
		"pop with delivery=%s, or change the mode with `waggle group configure`",
		e.Group, e.Queue, e.Stored, e.Requested, e.Stored)
}

// ErrDeliveryChange is wrapped by errors that refuse a change of mode because it would skip or repeat a message.
var ErrDeliveryChange = errors.New("the delivery mode cannot change now")

// ErrMessageLeased refuses to retry an open message while a consumer holds it.
var ErrMessageLeased = errors.New("the message is leased: wait for its ack or for the lease to expire")

// OpenMessageRef names an open message of a group with key or message delivery.
type OpenMessageRef struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Partition are names. Group is empty for queue mode.
	Queue, Partition, Group string
	// Offset is the message's position in the partition.
	Offset int64
}

// ConfigureGroup merges the settings and returns all of them.
func (b *Broker) ConfigureGroup(context.Context, ConfigureGroupRequest) (GroupSettings, error) {
	return GroupSettings{}, errors.ErrUnsupported
}

// GroupSettings returns ErrNotFound if the queue or the group does not exist.
func (b *Broker) GroupSettings(_ context.Context, _ uuid.UUID, _, _ string) (GroupSettings, error) {
	return GroupSettings{}, errors.ErrUnsupported
}

// RetryOpenMessage ends the message's retry delay.
func (b *Broker) RetryOpenMessage(context.Context, OpenMessageRef) error {
	return errors.ErrUnsupported
}

// DeadLetterOpenMessage dead-letters the message.
func (b *Broker) DeadLetterOpenMessage(context.Context, OpenMessageRef) error {
	return errors.ErrUnsupported
}
