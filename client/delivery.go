package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// DeliveryQuery asks what keeps a group from the messages of a queue. Only the queue is needed; a transaction id needs the
// partition.
type DeliveryQuery struct {
	Queue         string
	Group         string
	Partition     string
	TransactionID string
	// Brief leaves out the backlog, the partitions and the dead letters, whose cost grows with the queue. It cannot be
	// combined with Partition.
	Brief bool
	// CheckObjects also reads the next tiered messages of each partition, which can take some seconds.
	CheckObjects bool
}

// Delivery is all that decides whether the group is given messages. Times are by the database's clock.
type Delivery struct {
	Queue string    `json:"queue"`
	Group string    `json:"group"`
	At    time.Time `json:"at"`
	// DatabaseMillis is how long the smallest of reads took.
	DatabaseMillis float64        `json:"databaseMillis"`
	PopsPaused     bool           `json:"popsPaused"`
	Options        map[string]any `json:"options"`
	// Subscription is nil for a group that has never popped from the queue.
	Subscription *Subscription `json:"subscription"`
	Consumers    struct {
		// ParkedHere counts the pops of the group that wait on the broker that answered.
		ParkedHere int `json:"parkedHere"`
		// PoppedHere says that the group popped from the queue there in the last minute.
		PoppedHere bool `json:"poppedHere"`
		// LastPopAt is the minute or hour in which any broker last had a pop of the queue.
		LastPopAt *time.Time `json:"lastPopAt"`
	} `json:"consumers"`
	Pending        int64 `json:"pending"`
	Processing     int64 `json:"processing"`
	PartitionCount int64 `json:"partitionCount"`
	// Partitions are up to a hundred, those with most before the group.
	Partitions  []DeliveryPartition `json:"partitions"`
	DeadLetters struct {
		Count  int64           `json:"count"`
		Newest *DeliveryLetter `json:"newest"`
	} `json:"deadLetters"`
	// Message is nil unless one was asked for and its place is known.
	Message *DeliveryMessage `json:"message"`
	// Settings are the group's.
	Settings GroupSettings `json:"settings"`
	// RateBalance is how many deliveries the rate limit allows now. It is nil without a limit.
	RateBalance *float64 `json:"rateBalance,omitempty"`
	// Open is nil unless the group uses key or message delivery.
	Open *DeliveryOpen `json:"open,omitempty"`
	// PendingReplays counts the replayed dead letters among Pending, or those of the message that was asked for.
	PendingReplays int64 `json:"pendingReplays,omitempty"`
	// ReplayLagSeconds is the time since the oldest pending replay was requested.
	ReplayLagSeconds float64 `json:"replayLagSeconds,omitempty"`
	// SuspendedJobs counts the group's suspended jobs in all partitions, up to a thousand. They are not among Pending.
	SuspendedJobs int64 `json:"suspendedJobs,omitempty"`
}

// Subscription is how a group began. Mode is all, new or timestamp, or empty for one that only popped single partitions.
type Subscription struct {
	Mode       string     `json:"mode"`
	From       *time.Time `json:"from"`
	Conflation bool       `json:"conflation"`
}

// DeliveryPartition is where a group stands: it is given the offset Next next, End follows the newest message, and Start
// is the first one that retention has left.
type DeliveryPartition struct {
	Partition   string     `json:"partition"`
	PartitionID string     `json:"partitionId"`
	Next        int64      `json:"next"`
	End         int64      `json:"end"`
	Start       int64      `json:"start"`
	OldestAt    *time.Time `json:"oldestAt"`
	NewestAt    *time.Time `json:"newestAt"`
	// Lease is nil unless it is live.
	Lease      *DeliveryLease `json:"lease"`
	Deliveries int            `json:"deliveries"`
	Retries    int            `json:"retries"`
	// RetryAt is set while a retry delay withholds the partition from the group.
	RetryAt *time.Time `json:"retryAt,omitempty"`
	// Given says that the group was handed something of the partition since it began there or was moved.
	Given bool `json:"given"`
	// Closed says why the broker cannot read what comes next.
	Closed string `json:"closed"`
	// Pending counts the unfinished messages.
	Pending int64 `json:"pending"`
	// Processing counts those of them that are leased.
	Processing int64 `json:"processing"`
	// NextUnread is Next with partition delivery. Otherwise Next is the oldest unfinished message, and NextUnread
	// follows the open ones.
	NextUnread int64 `json:"nextUnread"`
	// UnreadAt is when the message at NextUnread was pushed.
	UnreadAt *time.Time `json:"unreadAt"`
	// Ready counts the open messages that wait for a pop.
	Ready int64 `json:"ready,omitempty"`
	// Cancelled counts the cancelled messages from NextUnread on. They are not part of Pending.
	Cancelled int64 `json:"cancelled,omitempty"`
	// Stopped says that maxOpen keeps the group from reading the unread messages.
	Stopped bool `json:"stopped,omitempty"`
	// Unreadable is set if CheckObjects has found that the next messages cannot be read.
	Unreadable *UnreadableRange `json:"unreadable,omitempty"`
}

// UnreadableRange is a range of tiered messages that a group needs next, and that the responding broker cannot read.
type UnreadableRange struct {
	// Reason is fault.ObjectDamaged or fault.ObjectStoreUnavailable.
	Reason string `json:"reason"`
	// Detail describes it for people.
	Detail string `json:"detail"`
	// Object is the object's name, without the store's prefix.
	Object string `json:"object"`
	// First is the first offset.
	First int64 `json:"first"`
	// End follows the last offset. Later messages may be unreadable too.
	End int64 `json:"end"`
}

// DeliveryLease holds what lies before the offset To.
type DeliveryLease struct {
	ID        string    `json:"id"`
	ExpiresAt time.Time `json:"expiresAt"`
	To        int64     `json:"to"`
	// GrantedAt is by the clock of the broker that granted the lease.
	GrantedAt time.Time `json:"grantedAt,omitzero"`
	// Consumer is nil unless the broker that answered gave the lease.
	Consumer *LeaseConsumer `json:"consumer"`
}

// LeaseConsumer is who has a lease, as its pop said. Address is the other end of the connection, a proxy's where one stands in
// between; nobody has verified ForwardedFor.
type LeaseConsumer struct {
	Address      string `json:"address"`
	ForwardedFor string `json:"forwardedFor"`
	UserAgent    string `json:"userAgent"`
	Subject      string `json:"subject"`
}

// DeliveryLetter is the newest dead letter of the group.
type DeliveryLetter struct {
	Partition     string    `json:"partition"`
	TransactionID string    `json:"transactionId"`
	Error         string    `json:"error"`
	RetryCount    int       `json:"retryCount"`
	FailedAt      time.Time `json:"failedAt"`
}

// DeliveryMessage is the place of a message; Removed says that retention has taken it.
type DeliveryMessage struct {
	Offset   int64     `json:"offset"`
	PushedAt time.Time `json:"pushedAt"`
	Removed  bool      `json:"removed"`
	// Compacted says that compaction has removed it. Removed is then set too.
	Compacted bool `json:"compacted,omitempty"`
	// Cancelled says that the group has cancelled it. Once the group has passed it, only its history records that.
	Cancelled bool `json:"cancelled,omitempty"`
	// Suspended says that it is a job that sleeps or waits. Its group has passed it, but will get it again.
	Suspended bool `json:"suspended,omitempty"`
	// Open is nil unless it is one of the group's open messages.
	Open *OpenMessage `json:"open,omitempty"`
	// Blocker is the earliest open message of its key, if it waits behind that.
	Blocker *OpenMessage `json:"blocker,omitempty"`
}

// DeliveryOpen describes the open messages of a group with key or message delivery.
type DeliveryOpen struct {
	// Total counts the group's open messages in all partitions, except replays and woken jobs.
	Total int64 `json:"total"`
	// InFlight counts those that are leased, which maxInFlight limits.
	InFlight int64 `json:"inFlight"`
	// Limit is the group's maxOpen, or HighestLimit if that is lower.
	Limit int64 `json:"limit"`
	// ReadAheadLimit is the Total from which only partitions with few waiting messages are read.
	ReadAheadLimit int64 `json:"readAheadLimit"`
	// HighestLimit is the highest maxOpen that fits in the broker's memory.
	HighestLimit int64 `json:"highestLimit,omitempty"`
	// Counts, like the remaining fields, cover the partitions that were asked for.
	Counts OpenCounts `json:"counts"`
	// Unread counts the messages that follow the open ones.
	Unread int64 `json:"unread"`
	// NextExpiry is the leased message whose lease ends first, or nil.
	NextExpiry *OpenMessage `json:"nextExpiry"`
	// NextRetry is the message whose retry delay ends first, or nil.
	NextRetry *OpenMessage `json:"nextRetry"`
	// Blocker is the message with the most others behind it, or nil.
	Blocker *OpenMessage `json:"blocker"`
	// Redelivered is the message with the most deliveries that ended without a failed ack, or nil.
	Redelivered *OpenMessage `json:"redelivered,omitempty"`
	// Cancelled counts the unread messages that are cancelled. They are not part of Unread.
	Cancelled int64 `json:"cancelled,omitempty"`
	// Stop describes the first of the listed partitions that Limit has stopped, or is nil.
	Stop *DeliveryStop `json:"stop,omitempty"`
}

// DeliveryStop is a partition that maxOpen keeps its group from reading.
type DeliveryStop struct {
	// Partition is its name.
	Partition string `json:"partition"`
	// Counts are its open messages.
	Counts OpenCounts `json:"counts"`
	// Blocker is the one with the most others behind it, or nil.
	Blocker *OpenMessage `json:"blocker,omitempty"`
}

// Delivery asks one broker. A queue or partition that there is not is an *Error with status 404 and the code
// queue_not_found or partition_not_found.
func (c *Client) Delivery(ctx context.Context, q DeliveryQuery) (*Delivery, error) {
	values := url.Values{"queue": {q.Queue}}
	for name, value := range map[string]string{"group": q.Group, "partition": q.Partition, "transactionId": q.TransactionID} {
		if value != "" {
			values.Set(name, value)
		}
	}
	if q.CheckObjects {
		values.Set("checkObjects", "true")
	}
	if q.Brief {
		values.Set("brief", "true")
	}

	got := new(Delivery)
	_, err := c.doJSON(ctx, call{method: http.MethodGet, path: "/api/v1/status/delivery?" + values.Encode(), key: q.Queue}, got)
	if err != nil {
		return nil, err
	}
	return got, nil
}
