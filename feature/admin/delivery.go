package admin

import (
	"context"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/broker/wireid"
	"waggle/feature/admin/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// DeliveryQuestion asks why a group is not given something. Partition and TransactionID are nil where any is meant; a
// transaction id is looked for in the partition only.
type DeliveryQuestion struct {
	Queue         string
	Group         string
	Partition     *string
	TransactionID *string
	// Brief leaves out the backlog, the partitions and the dead letters, whose cost grows with the queue.
	Brief bool
	// CheckObjects also reads the next tiered messages of each partition, which can take some seconds.
	CheckObjects bool
	// HighestMaxOpen is the highest maxOpen that fits in the broker's memory, or 0 if any does.
	HighestMaxOpen int
}

// Delivery is all that decides whether a group is given the messages of a queue. Times are by the database's clock.
type Delivery struct {
	Queue string `json:"queue"`
	Group string `json:"group"`
	At    Moment `json:"at"`
	// DatabaseMillis is how long the smallest of reads took.
	DatabaseMillis float64         `json:"databaseMillis"`
	PopsPaused     bool            `json:"popsPaused"`
	Options        json.RawMessage `json:"options"`
	// Subscription is nil for a group that has never popped from the queue.
	Subscription *Subscription     `json:"subscription"`
	Consumers    DeliveryConsumers `json:"consumers"`
	// Pending is what the group has before it, Processing the part inside live leases, both over PartitionCount partitions.
	// Partitions are those of them with most before the group.
	Pending        int64               `json:"pending"`
	Processing     int64               `json:"processing"`
	PartitionCount int64               `json:"partitionCount"`
	Partitions     []DeliveryPartition `json:"partitions"`
	DeadLetters    DeliveryLetters     `json:"deadLetters"`
	// Message is nil unless one was asked for and its place is known.
	Message *DeliveryMessage `json:"message"`
	// Settings are the defaults for a group that does not exist.
	Settings GroupSettings `json:"settings"`
	// RateBalance is how many deliveries the rate limit allows now. It is nil without a limit.
	RateBalance *float64 `json:"rateBalance,omitempty"`
	// Open is nil with partition delivery, and in a brief response.
	Open *DeliveryOpen `json:"open,omitempty"`
	// PendingReplays counts the replayed dead letters among Pending, or those of the message that was asked for.
	PendingReplays int64 `json:"pendingReplays,omitempty"`
	// ReplayLagSeconds is the time since the oldest pending replay was requested.
	ReplayLagSeconds float64 `json:"replayLagSeconds,omitempty"`
	// SuspendedJobs counts the group's suspended jobs in all partitions, up to a thousand. They are not among Pending.
	SuspendedJobs int64 `json:"suspendedJobs,omitempty"`
}

// Subscription is how a group began.
type Subscription struct {
	// Mode is all, new or timestamp; empty for a group that only popped single partitions.
	Mode       string `json:"mode"`
	From       Moment `json:"from"`
	Conflation bool   `json:"conflation"`
}

// DeliveryConsumers is who asks for messages.
type DeliveryConsumers struct {
	// ParkedHere counts the pops of the group that wait on the broker that answers.
	ParkedHere int `json:"parkedHere"`
	// PoppedHere says that the group popped from the queue there in the last minute.
	PoppedHere bool `json:"poppedHere"`
	// LastPopAt is the minute, or further back the hour, in which some broker last had a pop of the queue, by any group.
	// Brokers report each minute.
	LastPopAt Moment `json:"lastPopAt"`
}

// DeliveryPartition is where a group stands in a partition.
type DeliveryPartition struct {
	Partition   string    `json:"partition"`
	PartitionID uuid.UUID `json:"partitionId"`
	// Next is the offset that the group is given next, End the one after the newest message, Start the first that retention
	// has left.
	Next  int64 `json:"next"`
	End   int64 `json:"end"`
	Start int64 `json:"start"`
	// OldestAt is when what comes next was pushed, NewestAt when the last message was.
	OldestAt Moment `json:"oldestAt"`
	NewestAt Moment `json:"newestAt"`
	// Lease is nil unless a live one is there: until it ends the group is given nothing else of the partition.
	Lease *DeliveryLease `json:"lease"`
	// RetryAt is set while a retry delay withholds the partition from the group.
	RetryAt *Moment `json:"retryAt,omitempty"`
	// Deliveries counts how often what comes next was handed out, Retries the failures that were charged for it.
	Deliveries int `json:"deliveries"`
	Retries    int `json:"retries"`
	// Given says that the group was handed something of the partition since it began there or was moved.
	Given bool `json:"given"`
	// Closed says why the broker that answers cannot read what comes next; empty where it can, or was not tried.
	Closed string `json:"closed"`
	// Pending counts the unfinished messages.
	Pending int64 `json:"pending"`
	// Processing counts those of them that are leased.
	Processing int64 `json:"processing"`
	// NextUnread is Next with partition delivery. Otherwise Next is the oldest unfinished message, and NextUnread
	// follows the open ones.
	NextUnread int64 `json:"nextUnread"`
	// UnreadAt is when the message at NextUnread was pushed.
	UnreadAt Moment `json:"unreadAt"`
	// Ready counts the open messages that wait for a pop.
	Ready int64 `json:"ready,omitempty"`
	// Cancelled counts the cancelled messages from NextUnread on. They are not part of Pending.
	Cancelled int64 `json:"cancelled,omitempty"`
	// Stopped says that maxOpen keeps the group from reading the unread messages.
	Stopped bool `json:"stopped,omitempty"`
	// Unreadable is set if CheckObjects has found that the next messages cannot be read.
	Unreadable *UnreadableRange `json:"unreadable,omitempty"`
}

// DeliveryLease holds the messages from Next up to To, which it leaves out.
type DeliveryLease struct {
	ID        uuid.UUID `json:"id"`
	ExpiresAt Moment    `json:"expiresAt"`
	To        int64     `json:"to"`
	// GrantedAt is by the clock of the broker that granted the lease. An extension does not change it.
	GrantedAt Moment `json:"grantedAt"`
	// Consumer is nil unless the broker that answers gave the lease.
	Consumer *LeaseConsumer `json:"consumer"`
}

// LeaseConsumer is who has a lease, as its pop said. Texts are empty where it did not.
type LeaseConsumer struct {
	// Address is the other end of the connection, a proxy's where one stands in between; ForwardedFor is whom that names.
	Address      string `json:"address"`
	ForwardedFor string `json:"forwardedFor"`
	UserAgent    string `json:"userAgent"`
	// Subject is that of the token.
	Subject string `json:"subject"`
}

// DeliveryLetters are the dead letters of the group among what was asked for, counted up to a thousand.
type DeliveryLetters struct {
	Count  int64           `json:"count"`
	Newest *DeliveryLetter `json:"newest"`
}

// DeliveryLetter is a dead letter without its payload.
type DeliveryLetter struct {
	Partition     string `json:"partition"`
	TransactionID string `json:"transactionId"`
	Error         string `json:"error"`
	RetryCount    int    `json:"retryCount"`
	FailedAt      Moment `json:"failedAt"`
}

// DeliveryMessage is the place of a message. Removed says that retention has taken it.
type DeliveryMessage struct {
	Offset   int64  `json:"offset"`
	PushedAt Moment `json:"pushedAt"`
	Removed  bool   `json:"removed"`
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

const (
	// maxDeliveries bounds the partitions of an answer, maxOpened those whose next message is opened to see if it can be.
	maxDeliveries = 100
	maxOpened     = 10
)

// Delivery gathers the facts; nil when the tenant has no such queue. An answer without partitions says that the queue has
// none, or none of the name that was asked for.
func (r *Reader) Delivery(ctx context.Context, tenant uuid.UUID, q DeliveryQuestion) (*Delivery, error) {
	return r.delivery(ctx, tenant, q, false)
}

// delivery reads more partitions for a backlog, and leaves out what only explains why a message waits.
func (r *Reader) delivery(ctx context.Context, tenant uuid.UUID, q DeliveryQuestion, forBacklog bool,
) (*Delivery, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	d, group := &Delivery{Queue: q.Queue, Group: q.Group, Partitions: []DeliveryPartition{}}, storable(q.Group)
	row, err := store.FindDeliveryQueue(ctx, r.db, pg.QueueName{Tenant: tenant, Name: q.Queue}, group)
	if err != nil {
		return nil, failed("find queue", err)
	}
	if row == nil {
		return nil, nil
	}
	began := time.Now() // the connection is there by now
	if d.PopsPaused, err = r.db.PopMaintenance(ctx); err != nil {
		return nil, failed("read maintenance", err)
	}
	d.DatabaseMillis = float64(time.Since(began).Microseconds()) / 1000
	if d.Options, _, err = r.resolve(row.Options); err != nil {
		return nil, failed("read options", err)
	}
	d.At, d.Consumers.LastPopAt = Moment(row.Now), moment(row.LastPop)
	d.Settings, d.RateBalance = GroupSettings(row.ListedSettings), rateBalance(row)
	if row.Known {
		d.Subscription = &Subscription{Conflation: row.Conflation}
		if row.Registered {
			d.Subscription.Mode = startModes[row.StartMode]
		}
		if row.Registered && row.StartMode != pg.StartAll {
			d.Subscription.From = moment(row.StartAt)
		}
	}
	if q.Brief {
		d.PartitionCount, err = store.CountPartitions(ctx, r.db, row.ID)
		return d, failedOrNil("count partitions", err)
	}
	limit := maxDeliveries
	if forBacklog {
		limit = maxBacklogPartitions
	}
	partitions, err := store.DeliveryPartitions(ctx, r.db, row.ID, group, q.Partition, limit)
	if err != nil {
		return nil, failed("read cursors", err)
	}
	for i := range partitions {
		d.add(r.ids, &partitions[i])
	}
	if err := r.addDeliveryReplays(ctx, tenant, q, d); err != nil {
		return nil, err
	}
	if !forBacklog {
		if err := r.addCauses(ctx, tenant, q, d, row, partitions); err != nil {
			return nil, err
		}
	}

	if row.GroupID < 0 {
		viewed := &store.ViewedGroup{Queue: row.ID, ID: row.GroupID, Delivery: row.Delivery, Now: row.Now}
		if q.Partition != nil && len(partitions) == 1 {
			viewed.Partition = partitions[0].ID
		}
		d.Open = openLimits(row.MaxOpen, q.HighestMaxOpen)
		if err := r.subtractDeliveryCancelled(ctx, tenant, q, d); err != nil {
			return nil, err
		}
		if err := r.addOpen(ctx, tenant, d, viewed, partitions); err != nil {
			return nil, failed("read open messages", err)
		}
	}
	return d, nil
}

// addCauses adds the unreadable messages, the dead letters, and the message that was asked for.
func (r *Reader) addCauses(
	ctx context.Context, tenant uuid.UUID, q DeliveryQuestion, d *Delivery, row *store.DeliveryQueue,
	partitions []store.DeliveryPartition,
) error {
	if err := r.tryToOpen(ctx, d, row, partitions); err != nil {
		return failed("read messages", err)
	}
	if q.CheckObjects {
		if err := r.checkObjects(ctx, d, row, partitions); err != nil {
			return failed("check objects", err)
		}
	}
	letters, err := store.FindDeliveryLetters(ctx, r.db, row.ID, storable(q.Group), q.Partition,
		storableOrNil(q.TransactionID))
	if err != nil {
		return failed("count dead letters", err)
	}
	if letters != nil {
		d.DeadLetters = DeliveryLetters{letters.Count, &DeliveryLetter{
			Partition: letters.Partition, TransactionID: letters.TransactionID,
			Error:      r.keys.ShowError(row.ID, letters.Error),
			RetryCount: letters.RetryCount, FailedAt: Moment(letters.FailedAt),
		}}
	}
	if q.Partition != nil && q.TransactionID != nil && len(partitions) == 1 {
		if d.Message, err = r.locate(ctx, tenant, &partitions[0], *q.TransactionID); err != nil {
			return failed("find message", err)
		}
		if err := r.markCompacted(ctx, row.ID, partitions[0].ID, d.Message); err != nil {
			return failed("find message", err)
		}
	}
	return failedOrNil("find suspended jobs", r.addDeliverySuspended(ctx, d, row, partitions))
}

func (d *Delivery) add(ids *wireid.Codec, p *store.DeliveryPartition) {
	d.PartitionCount, d.Pending, d.Processing = p.Partitions, p.Pending, p.Processing
	at := DeliveryPartition{
		Partition: p.Name, PartitionID: ids.Partition(p.ID), Next: p.Next, End: p.End, Start: p.Start,
		OldestAt: moment(p.Oldest), NewestAt: moment(p.Newest), Deliveries: p.Attempt, Retries: p.Retry, Given: p.Given,
		Pending: p.PartitionPending, Processing: p.PartitionProcessing,
		NextUnread: p.NextUnread, UnreadAt: moment(p.UnreadAt),
	}
	if p.Lease != nil && *p.Lease == uuid.Nil {
		at.RetryAt = new(moment(p.LeaseExpires))
	} else if p.Lease != nil {
		at.Lease = &DeliveryLease{ID: *p.Lease, ExpiresAt: moment(p.LeaseExpires), To: p.LeasedTo}
		if granted, ok := wireid.LeaseTime(*p.Lease); ok {
			at.Lease.GrantedAt = Moment(granted)
		}
	}
	d.Partitions = append(d.Partitions, at)
}

// tryToOpen finds out whether this broker can read what comes next in the first partitions.
func (r *Reader) tryToOpen(
	ctx context.Context, d *Delivery, queue *store.DeliveryQueue, partitions []store.DeliveryPartition,
) error {
	for i := range partitions[:min(len(partitions), maxOpened)] {
		p := &partitions[i]
		if p.NextUnread >= p.End {
			continue
		}
		stored, found, err := store.SegmentAt(ctx, r.db, p.ID, p.NextUnread)
		if err != nil {
			return err
		}
		if !found || !segment.IsSealed(stored.Body) || objectref.Is(stored.Body) { // see checkObjects
			continue
		}
		if _, err := r.openRecord(queue.ID, p.ID, &stored, int(p.NextUnread-stored.Base)); err != nil {
			d.Partitions[i].Closed = err.Error()
		}
	}
	return nil
}

// locate finds a message by its transaction or message id; nil when the log does not know it, or no longer.
func (r *Reader) locate(
	ctx context.Context, tenant uuid.UUID, p *store.DeliveryPartition, transactionID string,
) (*DeliveryMessage, error) {
	hash := segment.HashOf(transactionID)
	found, err := r.db.FindIDs(ctx, []pg.IDQuery{{Partition: p.ID, Low: 0, High: wireid.MaxOffset, Hash: hash[:]}}, allAges)
	if err != nil {
		return nil, err
	}
	if len(found) > 0 {
		return &DeliveryMessage{Offset: found[0].Offset, PushedAt: Moment(found[0].CreatedAt), Removed: found[0].Offset < p.Start}, nil
	}
	id, err := uuid.Parse(transactionID)
	if err != nil {
		return nil, nil
	}
	place, ok := wireid.ParseMessage(id)
	if !ok || place.Partition != p.ID || place.Offset >= p.End {
		return r.locateRecorded(ctx, tenant, p, id)
	}

	// After a restore, another message can have taken the place.
	stored, isStored, err := store.SegmentAt(ctx, r.db, p.ID, place.Offset)
	hasExactTime := isStored && (stored.Body != nil || len(stored.IDs) > 0)
	if err != nil || hasExactTime && stored.CreatedAt.UnixMilli() != place.Millis {
		return nil, err
	}
	return &DeliveryMessage{Offset: place.Offset, PushedAt: Moment(time.UnixMilli(place.Millis)), Removed: place.Offset < p.Start}, nil
}

// locateRecorded is locate for a message ID that encodes no position.
func (r *Reader) locateRecorded(
	ctx context.Context, tenant uuid.UUID, p *store.DeliveryPartition, id uuid.UUID,
) (*DeliveryMessage, error) {
	offset, err := r.recordedOffset(ctx, tenant, p.ID, id)
	if offset < 0 {
		return nil, err
	}

	stored, _, err := store.SegmentAt(ctx, r.db, p.ID, offset)
	if err != nil {
		return nil, err
	}
	return &DeliveryMessage{Offset: offset, PushedAt: Moment(stored.CreatedAt), Removed: offset < p.Start}, nil
}

func storableOrNil(text *string) *string {
	if text == nil {
		return nil
	}
	kept := storable(*text)
	return &kept
}
