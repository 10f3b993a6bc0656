package contract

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
	// Namespace and Task select the queues of a Discovery. Nil matches any.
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
	// Wait makes a pop that finds nothing wait for up to Timeout.
	Wait    bool
	Timeout time.Duration
	// AutoAck completes the messages on delivery, without a lease.
	AutoAck bool
	// LeaseSeconds overrides the queue's lease time when positive.
	LeaseSeconds int
	// SubscriptionMode is where a new group starts: "new" or "all". Empty means the broker's default.
	SubscriptionMode string
	// SubscriptionFrom overrides it with "now" or an ISO 8601 time.
	SubscriptionFrom string
	// Conflation asks for only the newest message of each partition. The group's first pop stores the choice, and later
	// pops cannot change it.
	Conflation *bool
	// BatchDefault and PartitionsDefault say that the request did not name the number: Batch and Partitions hold the
	// defaults, and the group's policy may put others in their place.
	BatchDefault      bool
	PartitionsDefault bool
	// Autopilot lets the broker choose what the request did not name.
	Autopilot bool
	// Consumer is cached with the lease, for LeasedTo.
	Consumer Consumer
	// Delivery must be the group's mode, and sets it on the group's first pop. Empty means PerPartition.
	Delivery Delivery
	// PerKey is how many consecutive messages of one key a PerKey lease may hold; below 1 counts as 1.
	PerKey int
	// Tasks limits a pop of an app's group to the jobs of some tasks. It has the first 6 characters of the base64url
	// SHA-256 of each name, sorted and joined. Empty means all. A Pinned pop ignores it.
	Tasks string
}

// Consumer identifies the sender of a pop.
type Consumer struct {
	// Address is the remote address of the connection, which may be a proxy's.
	Address string
	// ForwardedFor is the origin that a proxy or the client reports.
	ForwardedFor string
	// UserAgent names the client library.
	UserAgent string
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

// ValidDelivery reports whether d is one of the three modes.
func ValidDelivery(d Delivery) bool { return d == PerPartition || d == PerKey || d == PerMessage }

// SQSGroup is the consumer group of SQS consumers.
const SQSGroup = "sqs"

// DestinationGroup begins the name of a destination's consumer group.
const DestinationGroup = "destination:"

// WorkerOf returns the consumer as the group statistics identify it.
func WorkerOf(c *Consumer) tally.Worker {
	host := tally.Host(c.Address, c.ForwardedFor)
	return tally.Worker{Name: c.Name, Host: host, Client: c.UserAgent, Subject: c.Subject}
}
