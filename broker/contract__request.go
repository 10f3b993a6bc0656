package broker

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/internal/domain/tally"
)

// DefaultTenant owns every request that names no tenant.
var DefaultTenant = uuid.MustParse("00000000-0000-0000-0000-000000000001")

const (
	// QueueMode is the consumer group of pops that name none.
	QueueMode = "__QUEUE_MODE__"
	// DefaultPartition takes the pushes that name no partition, unless their queue's defaultPartition replaces it.
	DefaultPartition = options.DefaultPartition
)

// PopRequest asks for messages of one partition (Pinned), of one queue, or of all queues with the given
// namespace and task (Discovery).
type PopRequest struct {
	Tenant    uuid.UUID
	Queue     string
	Partition string
	Pinned    bool

	Discovery bool
	Namespace *string
	Task      *string

	// Group is empty for queue mode.
	Group string
	// Batch caps the messages of the whole answer; below 1 counts as 1.
	Batch int
	// Partitions caps how many partitions one answer may claim; 0 and below mean no cap.
	Partitions int
	// MaxBytes lowers the size limit of the answer when positive. It counts whole segments, and a pop always gets one.
	MaxBytes int
	Wait     bool
	Timeout  time.Duration
	AutoAck  bool
	// LeaseSeconds overrides the queue's lease time when positive.
	LeaseSeconds     int
	SubscriptionMode string
	SubscriptionFrom string
	// Conflation is what the request says of the group's policy, nil for nothing: the stored policy counts. At the
	// first registration it is stored.
	Conflation *bool
	// BatchDefault and PartitionsDefault say that the request did not name the number: Batch and Partitions hold the
	// defaults, and the group's policy may put others in their place.
	BatchDefault      bool
	PartitionsDefault bool
	// Autopilot lets the broker choose what the request did not name.
	Autopilot bool
	// Consumer is remembered with the lease, for whoever asks who has the messages.
	Consumer Consumer
	// Delivery must be the group's mode, and sets it on the group's first pop. Empty means PerPartition.
	Delivery Delivery
	// PerKey is how many consecutive messages of one key a PerKey lease may hold; below 1 counts as 1.
	PerKey int
}

// Consumer is who pops, in texts that its request has anyway: remembering them costs a pop nothing.
type Consumer struct {
	// Address is the other end of the connection, a proxy's where one stands in between.
	Address string
	// ForwardedFor is whom a proxy, or the client itself, says that the request comes from.
	ForwardedFor string
	UserAgent    string
	// Subject is that of the token.
	Subject string
	// Name is what the process calls itself, if it says so.
	Name string
}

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

func validDelivery(d Delivery) bool { return d == PerPartition || d == PerKey || d == PerMessage }

// SQSGroup is the consumer group of SQS consumers.
const SQSGroup = "sqs"

// DestinationGroup begins the name of a destination's consumer group.
const DestinationGroup = "destination:"

func workerOf(c *Consumer) tally.Worker {
	host := tally.Host(c.Address, c.ForwardedFor)
	return tally.Worker{Name: c.Name, Host: host, Client: c.UserAgent, Subject: c.Subject}
}
