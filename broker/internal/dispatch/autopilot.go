package dispatch

import (
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
)

// The autopilot chooses how many partitions a pop of a named group takes, where the request did not say. Many sparse
// partitions are taken at once, because each pop and each ack costs a trip; of dense ones only as many as fill the
// batch, because what a pop cannot fill it only keeps from others. Consumers that wait, or are at work under leases,
// share the partitions, so that no pop leaves the others without any.

// AutopilotMode says what becomes of the autopilot's choices.
type AutopilotMode string

// The modes: choices are applied, only counted and logged, or not made.
const (
	AutopilotOn     AutopilotMode = "on"
	AutopilotShadow AutopilotMode = "shadow"
	AutopilotOff    AutopilotMode = "off"
)

// Piloted has the limits that the autopilot chose for a pop. FillWait is how long the pop could wait for a full batch.
type Piloted struct {
	Partitions int
	Batch      int
	FillWait   time.Duration
}

// pilotBatch is the batch of the autopilot's choice; partitions are what it varies.
const pilotBatch = 200

// hold notes that the entry is leased to the claim; become ends that.
func (e *readyEntry) hold(j *Claim) {
	e.holder = j
	e.set.held++
	if j.held++; j.held == 1 {
		e.set.holders++
	}
}

func (e *readyEntry) letGo() {
	if j := e.holder; j != nil {
		e.holder = nil
		e.set.held--
		if j.held--; j.held == 0 {
			e.set.holders--
		}
	}
}

// share is how many partitions one of the set's consumers may take now: everything that is ready or at work, divided
// by those who wait and those who are at work. Of the latter, those that other brokers serve are known only by what
// they hold.
func (s *ReadySet) share() int {
	taken := len(s.leased) + len(s.claiming)
	foreign := len(s.leased) - s.held
	consumers := s.parked.Len() + s.holders + int(float64(foreign)/s.pace.Width()+0.5)
	consumers = s.pace.Peak(max(consumers, 1), time.Now())
	return min(max((s.ready.Len()+s.suspects.Len()+taken)/consumers, 1), maxCandidates)
}

// pilot returns the choice for a pop of the set: as many partitions as fill the batch, within the consumer's share.
// Called with Dispatcher.mu held.
func (s *ReadySet) pilot(batch int) (partitions int) { return max(s.filling(batch, s.share()), 1) }

// filling is how many of the partitions that come first fill the batch, by what is known of them, and no more than
// most.
func (s *ReadySet) filling(batch, most int) (partitions int) {
	filled := 0.0
	source := s.ready
	if source.Len() == 0 {
		source = s.suspects
	}
	for el := source.Front(); el != nil && partitions < most && filled < float64(batch); el = el.Next() {
		switch e := el.Value.(*readyEntry); {
		case s.group.Conflation: // each gives one, however much it has
			filled++
		case e.next >= 0 && e.newest >= e.next:
			filled += float64(e.newest - e.next + 1)
		default:
			filled += s.pace.Backlog()
		}
		partitions++
	}
	return partitions
}

// asksPilot says that the call leaves something to the autopilot, in a mode in which it has a say.
func (c *Call) asksPilot(mode AutopilotMode) bool {
	return mode != AutopilotOff && c.req.Autopilot && !c.req.Pinned && !c.req.Discovery &&
		c.req.Group != contract.QueueMode
}

// steer lets the autopilot choose for the call, right before its claim is made; called with mu held.
func (d *Dispatcher) steer(s *ReadySet, c *Call) {
	mode := d.autopilot
	if !c.asksPilot(mode) {
		return
	}
	c.piloted = nil
	choice := &Piloted{Partitions: c.partitions(s), Batch: c.req.Batch}
	if c.req.BatchDefault {
		choice.Batch = pilotBatch
	}
	if c.req.PartitionsDefault && !s.group.Conflation {
		choice.Partitions = s.pilot(choice.Batch)
	}
	if c.req.Wait && choice.Batch > 1 {
		choice.FillWait = time.Duration(s.queue.Options.MinPopWaitTime) * time.Millisecond
	}
	if mode == AutopilotOn {
		c.piloted = choice
	} else {
		d.log.Debug("autopilot would choose", zap.String("queue", s.queue.Name), zap.String("group", s.name),
			zap.Int("partitions", choice.Partitions), zap.Int("batch", choice.Batch))
	}
	d.metrics.piloted(mode, choice)
}

// batch is how many messages one claim may give the call.
func (c *Call) batch() int {
	batch := c.req.Batch
	if c.piloted != nil {
		batch = c.piloted.Batch
	}
	if c.allowance > 0 {
		return min(batch, c.allowance)
	}
	return batch
}

func (m *metrics) piloted(mode AutopilotMode, choice *Piloted) {
	m.pilots[string(mode)].Inc()
	m.pilotWidth.Observe(float64(choice.Partitions))
}
