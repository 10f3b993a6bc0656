package why

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/lib/readable"
)

// Reason is one answer to why messages are not delivered. Name is stable; Text and Remedy are for people.
type Reason struct {
	Name   string `json:"reason"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
	// Messages counts those that it concerns, Partition is the one with most of them; empty and 0 where that means nothing.
	Messages  int64  `json:"messages,omitempty"`
	Partition string `json:"partition,omitempty"`
	// Until is when it ends by itself.
	Until *time.Time `json:"until,omitempty"`
}

// Facts is all that the reasons are made from.
type Facts struct {
	asked client.DeliveryQuery
	// connection holds the flags that lead a suggested command to the same cluster and tenant.
	connection []string
	// missing says that there is no such queue or partition; delivery is nil then.
	missing string
	// away are the asked brokers that have lost their database, when none could say more; delivery is nil then.
	away []string
	// starting are those that have not begun to serve, with the reason that they give.
	starting []client.Health
	// names are those that there are of what is missing, or of the queue's groups where the asked one has never popped.
	names []string
	// queues are the others that there are, where the asked one is empty: a pop of a misspelt name makes a queue.
	queues   []string
	delivery *client.Delivery
	mesh     []client.MeshMember
	// consumers says that another broker has pops of the group; unasked are the brokers that could not be asked.
	consumers bool
	unasked   []string
	// parked counts the group's waiting long polls on all brokers that were asked.
	parked int
	// archive is set if the group belongs to an s3 destination.
	archive *client.Connector
	// size is set if the queue has a limit or completed retention.
	size *client.QueueSize
	// kafka is set if the group has no pops, and belongs to Kafka clients.
	kafka *client.KafkaMembership
	// filters is set if the group has a filter.
	filters client.WorkerFilters
	// tasks is set for the group of an app, and onlyTask if all messages that were asked for belong to one task.
	tasks    []task
	onlyTask string
	// job is the status of the message that was asked for, if that belongs to an app.
	job *client.JobStatus
}

// Delivery returns the group's state. It is nil if the queue or partition does not exist, or no broker is ready.
func (f *Facts) Delivery() *client.Delivery { return f.delivery }

const (
	missingQueue     = "queue"
	missingPartition = "partition"

	// slowDatabase is where the smallest of reads is slow; a commit takes longer.
	slowDatabase = 100.0
)

// Explain turns facts into reasons, the most likely first. There is always one.
func Explain(f *Facts) []Reason {
	d := f.delivery
	var reasons []Reason
	if f.away != nil {
		reasons = append(reasons, Reason{
			Name: "database_away", Text: strings.Join(f.away, ", ") + " cannot reach the database, which stores all messages: nothing can be delivered until it is available again.",
			Remedy: "Run `" + f.doctorCommand() + "` to diagnose the database.",
		})
	}
	for _, h := range f.starting {
		reasons = append(reasons, Reason{
			Name: "broker_starting", Text: h.URL + " is not ready: " + h.Reason + ".",
			Remedy: "Check the broker log for what it is waiting on, and run `waggle explain " + h.Code + "` for the remedy.",
		})
	}
	if reasons != nil {
		return reasons
	}
	if d == nil {
		return []Reason{f.missingName()}
	}
	if d.PopsPaused {
		reasons = append(reasons, Reason{
			Name: "pops_paused", Text: "pop maintenance is enabled: every pop in the cluster returns no messages.",
			Remedy: `An administrator can disable it with POST /api/v1/system/maintenance/pop {"enabled":false}.`,
		})
	}
	if f.queuePaused() {
		reasons = append(reasons, Reason{
			Name: "queue_paused", Messages: d.Pending, Text: "the queue is paused: pops return no messages.",
			Remedy: "Run `" + f.queueCommand("queue resume") + "`.",
		})
	}
	if d.Settings.Paused {
		reasons = append(reasons, f.groupPaused())
	}
	reasons = append(reasons, f.filterConflict()...)
	if f.job != nil && f.job.State == client.JobSuspended {
		return append(reasons, f.suspendedJob(d.Queue, f.job)...)
	}
	waits := d.Pending > 0
	if d.PendingReplays > 0 && f.asked.TransactionID != "" {
		return append(reasons, f.replayedMessage()...)
	}
	if d.PendingReplays > 0 {
		reasons = append(reasons, f.replayed())
	}
	switch {
	case f.asked.TransactionID != "":
		var fate []Reason
		fate, waits = f.message()
		reasons = append(reasons, fate...)
	case d.Subscription == nil && !f.isEmpty():
		return append(reasons, f.unknownGroup())
	case !waits:
		reasons = slices.Concat(reasons, f.suspendedJobs(), f.nothingWaits())
	}
	if waits {
		unreadable := f.heldByObjects()
		reasons = append(reasons, unreadable...)
		if unreadable == nil || !f.onlyObjectsHold() {
			reasons = append(reasons, f.held()...)
		}
		reasons = append(reasons, f.unlimitedDeliveries()...)
		if d.DeadLetters.Newest != nil && f.asked.TransactionID == "" {
			reasons = append(reasons, f.deadLettered())
		}
		reasons = slices.Concat(reasons, f.late(), f.suspendedJobs())
	}
	return f.withFilter(append(reasons, f.cancelledUnread()...))
}

func (f *Facts) missingName() Reason {
	r := Reason{
		Name: "no_such_queue", Text: fmt.Sprintf("queue %q does not exist.", f.asked.Queue),
		Remedy: "Run `" + f.command("queue list", nil) + "` to list the queues of a tenant.",
	}
	name := f.asked.Queue
	if f.missing == missingPartition {
		name = f.asked.Partition
		r = Reason{
			Name: "no_such_partition", Text: fmt.Sprintf("queue %s has no partition %q: nothing has been pushed to it.", f.asked.Queue, name),
			Remedy: "Run `" + f.queueCommand("queue describe") + "` to list the partitions.",
		}
	}
	r.Text += nearIt(name, f.names)
	return r
}

// nearIt is a sentence, or nothing.
func nearIt(name string, names []string) string {
	near := show.Alike(name, names)
	if len(near) == 0 {
		return ""
	}
	return " Similar names: " + strings.Join(near, ", ") + "."
}

func (f *Facts) unknownGroup() Reason {
	d := f.delivery
	r := Reason{
		Name: "no_such_group", Messages: d.Pending,
		Text: fmt.Sprintf("%s has never popped from %s.", show.Group(d.Group), d.Queue),
		Remedy: "Start a consumer, such as `" + f.command("pop", []string{d.Queue}, f.groupFlag(), "--from all") +
			"`. A group's first pop sets its start position.",
	}
	others := slices.DeleteFunc(slices.Clone(f.names), func(name string) bool { return name == client.QueueModeGroup })
	if d.Group != client.QueueModeGroup {
		r.Text += nearIt(d.Group, others)
	} else {
		r.Text = fmt.Sprintf("no consumer has ever popped from %s without a group.", d.Queue)
		r.Remedy = "The first pop starts at the oldest stored message."
		if len(others) > 0 {
			r.Remedy = "The queue's groups are " + strings.Join(others[:min(len(others), 10)], ", ") + ": run the command again with --group."
		}
	}
	return r
}

// message says what became of the message that was asked for, and whether it still waits.
func (f *Facts) message() (reasons []Reason, waits bool) {
	d, m, name := f.delivery, f.delivery.Message, fmt.Sprintf("message %q", f.asked.TransactionID)
	if d.DeadLetters.Newest != nil {
		reasons = append(reasons, f.deadLettered())
	}
	if m == nil {
		if reasons == nil {
			reasons = append(reasons, Reason{
				Name: "no_such_message", Text: fmt.Sprintf("partition %s has no record of %s.", f.asked.Partition, name),
				Remedy: "It was never stored in this partition, or retention has also deleted its ID. Check the push response.",
			})
		}
		return reasons, false
	}
	at, subscription := &d.Partitions[0], d.Subscription
	switch {
	case m.Cancelled:
		return append(reasons, f.cancelledMessage(name)), false
	case m.Compacted:
		return append(reasons, f.compacted(name, m.PushedAt)), false
	case m.Removed:
		return append(reasons, f.removed(fmt.Sprintf("retention or a purge deleted %s, which was pushed at %s.",
			name, show.Time(m.PushedAt)))), false
	case subscription == nil:
		return append(reasons, f.unknownGroup()), false
	case d.Open != nil && (m.Open != nil || m.Offset >= at.NextUnread):
		return reasons, true
	case d.Open == nil && m.Offset >= at.Next:
		if ahead := m.Offset - at.Next; ahead > 0 && (at.Lease == nil || m.Offset >= at.Lease.To) {
			reasons = append(reasons, Reason{
				Name: "behind", Messages: ahead, Partition: at.Partition,
				Text: fmt.Sprintf("it is behind %s in partition %s, which is delivered in order.",
					show.Messages(ahead), at.Partition),
				Remedy: "It cannot be delivered until the earlier messages are.",
			})
		}
		return reasons, true
	case reasons != nil:
		return reasons, false
	case subscription.From != nil && m.PushedAt.Before(*subscription.From):
		return []Reason{f.beforeStart(fmt.Sprintf("%s was pushed at %s", name, show.Time(m.PushedAt)))}, false
	case subscription.Mode == "" && !at.Given && f.kafka == nil:
		return []Reason{f.beforeFirstPop(at)}, false
	case subscription.Conflation:
		return []Reason{{
			Name: "conflated", Partition: at.Partition,
			Text:   fmt.Sprintf("the group uses conflation: it receives only the newest message of each partition, and its cursor is past %s.", name),
			Remedy: "To receive every message, start a group without conflation.",
		}}, false
	}
	return []Reason{f.consumed(fmt.Sprintf("%s has consumed %s.", show.Group(d.Group), name))}, false
}

// nothingWaits says where the messages are when the group has none before it.
func (f *Facts) nothingWaits() (reasons []Reason) {
	d := f.delivery
	var taken int64
	skipped := d.Subscription != nil && d.Subscription.From != nil && len(d.Partitions) > 0
	var newest time.Time
	for i := range d.Partitions {
		p := &d.Partitions[i]
		taken += p.Start
		if p.NewestAt == nil {
			continue
		}
		skipped = skipped && p.NewestAt.Before(*d.Subscription.From)
		if p.NewestAt.After(newest) {
			newest = *p.NewestAt
		}
	}
	if d.DeadLetters.Newest != nil {
		reasons = append(reasons, f.deadLettered())
	}
	switch {
	case f.isEmpty() && taken == 0:
		return append(reasons, Reason{
			Name: "empty", Text: "no messages have been pushed." + nearIt(d.Queue, f.queues), Remedy: "Check the producers' push responses, and which queue, partition and tenant they use.",
		})
	case f.isEmpty():
		return append(reasons, f.removed("retention or a purge deleted everything ("+show.Messages(taken)+
			"); the newest message was pushed at "+show.Time(newest)+"."))
	case f.cancelledUnread() != nil:
		return reasons
	case skipped:
		return append(reasons, f.beforeStart("the newest message was pushed at "+show.Time(newest)))
	case d.Subscription.Mode == "" && f.kafka == nil:
		for i := range d.Partitions {
			if p := &d.Partitions[i]; p.End > p.Start && !p.Given {
				return append(reasons, f.beforeFirstPop(p))
			}
		}
	}
	return append(reasons, f.consumed(fmt.Sprintf("%s has consumed all messages; the newest was pushed at %s.",
		show.Group(d.Group), show.Time(newest))))
}

// isEmpty tells whether nothing is stored, as far as all partitions are known.
func (f *Facts) isEmpty() bool {
	return int64(len(f.delivery.Partitions)) == f.delivery.PartitionCount &&
		!slices.ContainsFunc(f.delivery.Partitions, func(p client.DeliveryPartition) bool { return p.End > p.Start })
}

func (f *Facts) deadLettered() Reason {
	d := f.delivery
	newest := d.DeadLetters.Newest
	replay := f.replayCommand()
	return Reason{
		Name: "dead_lettered", Messages: d.DeadLetters.Count, Partition: newest.Partition,
		Text: fmt.Sprintf("%s dead-lettered %s, most recently %s in partition %s at %s after %d retries: %s",
			show.Group(d.Group), show.Messages(d.DeadLetters.Count), newest.TransactionID, newest.Partition,
			show.Time(newest.FailedAt), newest.RetryCount, show.OrDash(readable.Headline(newest.Error))),
		Remedy: "Run `" + f.command("dlq list", []string{d.Queue}, f.groupFlag()) + "` to list them. " +
			"Once the cause is fixed, `" + replay + "` delivers them again to this group only." +
			f.restartHint(),
	}
}

func (f *Facts) removed(text string) Reason {
	if f.size != nil && f.size.Policy.Drops() {
		text += " The queue also drops its oldest messages at maxBytes."
	}
	return Reason{
		Name: "removed", Text: text,
		Remedy: fmt.Sprintf("retentionSeconds is %d, completedRetentionSeconds %d, maxWaitTimeSeconds %d; "+
			"change them with `%s`.", f.option("retentionSeconds"), f.option("completedRetentionSeconds"),
			f.option("maxWaitTimeSeconds"), f.queueCommand("queue configure")),
	}
}

func (f *Facts) compacted(name string, pushedAt time.Time) Reason {
	return Reason{
		Name: "compacted",
		Text: fmt.Sprintf("compaction removed %s, which was pushed at %s: a later message had its key, "+
			"or it was an expired tombstone.", name, show.Time(pushedAt)),
		Remedy: fmt.Sprintf("Read the key's latest message with `%s`. "+
			"compactionDelaySeconds is %d; raise it to give consumers more time.",
			f.queueCommand("queue get", "KEY"), f.option("compactionDelaySeconds")),
	}
}

func (f *Facts) beforeStart(what string) Reason {
	d := f.delivery
	return Reason{
		Name: "before_start",
		Text: fmt.Sprintf("%s, but %s starts at %s (subscription mode %s).",
			what, show.Group(d.Group), show.Time(*d.Subscription.From), d.Subscription.Mode),
		Remedy: "`" + f.seek("beginning") + "` moves the group to the oldest retained message; " +
			"messages it has already consumed are redelivered." + f.seekWarning(),
	}
}

// beforeFirstPop is for groups that only pop single partitions.
func (f *Facts) beforeFirstPop(p *client.DeliveryPartition) Reason {
	return Reason{
		Name: "before_start", Partition: p.Partition,
		Text: fmt.Sprintf("%s only pops named partitions, so its first pop from each sets its start position there. It has received nothing from %s: "+
			"it has not popped that partition yet, or first did so after the messages were pushed.",
			show.Group(f.delivery.Group), p.Partition),
		Remedy: "`" + f.seekIn(p.Partition, "beginning") + "` delivers all stored messages, " +
			"as does a first pop with subscriptionMode=all." + f.seekWarning(),
	}
}

func (f *Facts) consumed(text string) Reason {
	if f.archive != nil {
		return Reason{Name: "consumed", Text: text, Remedy: archivedRemedy}
	}
	causes := "An ack, a pop with autoAck or a seek advanced the cursor; which one is not recorded."
	if f.delivery.Open != nil {
		causes = "An ack, a pop with autoAck, a cancellation or a seek settles a message."
	}
	return Reason{
		Name: "consumed", Text: text,
		Remedy: causes + " `" + f.seek("10m") +
			"` redelivers all messages from the last ten minutes." + f.seekWarning(),
	}
}

// hold is a reason with what it concerns, while partitions are added to it.
type hold struct {
	partitions int
	messages   int64
	// worst is the partition with most messages; they come in that order.
	worst *client.DeliveryPartition
	until time.Time
}

// holdsOf sorts partitions with something before the group by what holds them.
func (f *Facts) holdsOf(partitions []client.DeliveryPartition) []Reason {
	holds := map[string]*hold{}
	for i := range partitions {
		p := &partitions[i]
		if p.Next >= p.End {
			continue
		}
		name, until := f.holdOf(p)
		if name == "ready" && (f.paused() || p.Unreadable != nil) {
			continue
		}
		h := holds[name]
		if h == nil {
			h = &hold{worst: p, until: until}
			holds[name] = h
		}
		h.partitions++
		h.messages += p.End - p.Next
	}
	var reasons []Reason
	for name, h := range holds {
		reason := f.describe(name, h)
		if name == "ready" || name == "no_consumer" {
			reason = f.throttle(reason)
		}
		reasons = append(reasons, reason)
	}
	slices.SortFunc(reasons, func(a, b Reason) int {
		return cmp.Or(cmp.Compare(b.Messages, a.Messages), strings.Compare(a.Name, b.Name))
	})
	return reasons
}

// held says what holds the messages that the group has before it.
func (f *Facts) held() []Reason {
	d := f.delivery
	if f.archive != nil {
		return f.heldForArchive()
	}
	if f.kafka != nil && !f.hasConsumers() {
		return f.heldForKafka()
	}
	if d.Open != nil {
		return f.heldOpen()
	}

	reasons := f.holdsOf(d.Partitions)
	for i := range d.Partitions {
		if p := &d.Partitions[i]; p.Next < p.End && p.Deliveries > 1 {
			reasons = append(reasons, Reason{
				Name: "retried", Partition: p.Partition,
				Text: fmt.Sprintf("the next message in partition %s was delivered %d times and not acknowledged; %d of %d retries used.",
					p.Partition, p.Deliveries, p.Retries, f.option("retryLimit")),
				Remedy: "Check the consumer's errors. " + f.afterExpiry(),
			})
			break // one shows how it is
		}
	}
	return append(reasons, f.idleConsumers()...)
}

func (f *Facts) queuePaused() bool { return f.delivery.Options["paused"] == true }

func (f *Facts) paused() bool { return f.queuePaused() || f.delivery.Settings.Paused }

// afterExpiry explains what the queue does with a message whose lease expires.
func (f *Facts) afterExpiry() string {
	if limit := f.option("deliveryLimit"); limit > 0 {
		return fmt.Sprintf("After a lease expires, its messages are redelivered one at a time; one that expires alone is dead-lettered at deliveryLimit (%d).", limit)
	}
	return "A lease that expires without an ack does not count as a retry, so such a message is redelivered indefinitely unless deliveryLimit is set."
}

// holdOf says what keeps a partition, and until when.
func (f *Facts) holdOf(p *client.DeliveryPartition) (name string, until time.Time) {
	after := func(at *time.Time, option string) bool {
		if seconds := f.option(option); seconds > 0 && at != nil {
			until = at.Add(time.Duration(seconds) * time.Second)
		}
		return until.After(f.delivery.At)
	}
	switch {
	case p.Lease != nil:
		return "leased", p.Lease.ExpiresAt
	case p.RetryAt != nil:
		return "retry_backoff", *p.RetryAt
	case after(p.NewestAt, "windowBuffer"):
		return "buffered", until
	case after(p.OldestAt, "delayedProcessing"):
		return "delayed", until
	case p.Closed != "":
		return "no_key", time.Time{}
	case f.hasConsumers():
		return "ready", time.Time{}
	}
	return "no_consumer", time.Time{}
}

func (f *Facts) hasConsumers() bool {
	c := &f.delivery.Consumers
	return f.consumers || c.ParkedHere > 0 || c.PoppedHere
}

// leasedToUnknown is the partition whose lease is described, while it is not known who has that.
func (f *Facts) leasedToUnknown() *client.DeliveryPartition {
	at := slices.IndexFunc(f.delivery.Partitions, func(p client.DeliveryPartition) bool { return p.Lease != nil && p.Next < p.End })
	if at < 0 || f.delivery.Partitions[at].Lease.Consumer != nil {
		return nil
	}
	return &f.delivery.Partitions[at]
}

// consumerOf says who has a lease, and why that is not known.
func (f *Facts) consumerOf(lease *client.DeliveryLease) string {
	c := lease.Consumer
	switch {
	case c != nil:
	case len(f.unasked) > 0:
		return "an unknown consumer (these brokers could not be queried: " + strings.Join(f.unasked, ", ") + ")"
	default:
		return "an unknown consumer (the broker that granted the lease has stopped or no longer has a record of it)"
	}
	var more []string
	for _, detail := range [][2]string{{"forwarded for ", c.ForwardedFor}, {"token subject ", c.Subject}, {"user agent ", c.UserAgent}} {
		if detail[1] != "" {
			more = append(more, detail[0]+detail[1])
		}
	}
	if more == nil {
		return "the consumer at " + c.Address
	}
	return "the consumer at " + c.Address + " (" + strings.Join(more, ", ") + ")"
}

func (f *Facts) describe(name string, h *hold) Reason {
	d, p := f.delivery, h.worst
	r := Reason{Name: name, Messages: h.messages, Partition: p.Partition}
	where := "partition " + p.Partition
	if h.partitions > 1 {
		where = fmt.Sprintf("%d partitions", h.partitions)
	}
	waiting := show.Messages(h.messages) + " in " + where
	ends := ""
	if !h.until.IsZero() {
		r.Until = &h.until
		ends = fmt.Sprintf("%s (in %s)", show.Time(h.until), readable.Seconds(h.until.Sub(d.At)))
	}
	switch name {
	case "leased":
		r.Text = fmt.Sprintf("%s: %s holds the first %d in %s until %s, with lease %s; later messages in that partition are blocked.",
			waiting, f.consumerOf(p.Lease), p.Lease.To-p.Next, p.Partition, ends, p.Lease.ID)
		if p.Lease.To <= p.Next {
			r.Text = fmt.Sprintf("%s: %s holds a replayed dead letter in %s until %s, which blocks that partition.",
				waiting, f.consumerOf(p.Lease), p.Partition, ends)
		}
		r.Remedy = "Acknowledging all leased messages unblocks the partition immediately; " +
			"otherwise they are redelivered when the lease expires." + f.leaseLength(p.Lease)
		if f.isDestination() {
			r.Remedy = "A destination keeps its lease while it sends and retries. `" +
				f.command("connector list", nil) + "` shows its last error on one broker."
		}
	case "retry_backoff":
		r.Text = fmt.Sprintf("%s: a consumer failed or postponed the next message; back-off withholds %s until %s.", waiting, p.Partition, ends)
		r.Remedy = "Check the consumer's errors. The delay comes from retryBackoffMs or the ack's delayMs, and later " +
			"messages wait to keep their order. A new value does not shorten a delay that has begun."
	case "buffered":
		r.Text = fmt.Sprintf("%s: a partition is delivered only after windowBuffer (%d s) passes without a push; %s becomes available at %s.", waiting, f.option("windowBuffer"), p.Partition, ends)
		r.Remedy = "Each push restarts the window. `" + f.queueCommand("queue configure", "windowBuffer=0") +
			"` disables buffering."
	case "delayed":
		r.Text = fmt.Sprintf("%s: delayedProcessing delays each message for %d s after its push; the next one in %s becomes available at %s.", waiting, f.option("delayedProcessing"), p.Partition, ends)
		r.Remedy = "`" + f.queueCommand("queue configure", "delayedProcessing=0") + "` disables the delay."
	case "no_key":
		r.Text = fmt.Sprintf("%s: the responding broker cannot decrypt the next message in %s: %s.", waiting, p.Partition, p.Closed)
		r.Remedy = "Give every broker the same --encryption-keys-file, including the old keys. " +
			"If the key is lost or the message was modified, `" + f.seekIn(p.Partition, "TIME") +
			"` skips all messages before that time." + f.seekWarning()
	case "no_consumer":
		last := "no pop from the queue has been recorded in the last week"
		if at := d.Consumers.LastPopAt; at != nil {
			last = "the last pop from the queue, by any group, was at about " + show.Time(*at)
		}
		r.Text = fmt.Sprintf("%s: ready for delivery, but %s has not popped in the last minute; %s.",
			waiting, show.Group(d.Group), last)
		if len(f.unasked) > 0 {
			r.Text = fmt.Sprintf("%s: ready for delivery. It is unknown whether %s has active consumers, because these brokers could not be queried: %s; %s.", waiting,
				show.Group(d.Group), strings.Join(f.unasked, ", "), last)
		}
		r.Remedy = "Check that the consumers are running and use this queue, group and tenant."
		if f.isDestination() {
			r.Remedy = "The group belongs to a destination: run `" + f.command("connector list", nil) +
				"`. One of type s3 never pops."
		}
	case "ready":
		r.Text = fmt.Sprintf("%s: ready for delivery, and %s has popped in the last minute. "+
			"Delivery continues with its next pop.", waiting, show.Group(d.Group))
		r.Remedy = "If the backlog persists, consumers are slower than producers or only pop other partitions."
		if wait := f.option("minPopWaitTime"); wait > 0 && d.Open == nil {
			r.Remedy += fmt.Sprintf(" A long poll waits up to minPopWaitTime (%d ms) to fill its batch.", wait)
		}
	}
	return r
}

// late are reasons for messages that come, but not at once.
func (f *Facts) late() (reasons []Reason) {
	var unheard []string
	for _, m := range f.mesh {
		if !m.Self && m.Registered && m.State != "alive" && m.State != "left" || m.State == "off" && len(f.mesh) > 1 {
			unheard = append(unheard, m.Name+" ("+m.State+")")
		}
	}
	if len(unheard) > 0 {
		reasons = append(reasons, Reason{
			Name: "mesh_cut",
			Text: "the mesh does not reach every broker: " + strings.Join(unheard, ", ") + ". Unless those brokers have just stopped, messages pushed to one " +
				"broker reach long polls on another up to a second late.",
			Remedy: "Run `" + f.command("mesh members", nil) + "` for details.",
		})
	}
	if took := f.delivery.DatabaseMillis; took >= slowDatabase {
		reasons = append(reasons, Reason{
			Name: "database_slow", Text: fmt.Sprintf("a minimal database read took %.0f ms; this latency affects every push, pop and ack.", took),
			Remedy: "Check the database's load, disks and network connection.",
		})
	}
	return reasons
}

// option is a number among the queue's options, 0 where there is none.
func (f *Facts) option(name string) int64 {
	value, _ := f.delivery.Options[name].(float64)
	return int64(value)
}
