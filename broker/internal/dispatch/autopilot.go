package dispatch

import (
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch/readyset"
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

// usesAutopilot reports whether the call leaves a choice to the autopilot.
func (m *partitionMode) usesAutopilot(c *Call) bool {
	return m.d.partitions.autopilot != AutopilotOff && c.req.Autopilot && !c.req.Pinned && !c.req.Discovery &&
		c.req.Group != contract.QueueMode
}

// steer lets the autopilot choose for the call, just before its claim is made.
func (m *partitionMode) steer(c *Call) {
	if !m.usesAutopilot(c) {
		return
	}

	s := m.set
	c.partition.piloted = nil
	choice := &Piloted{Partitions: m.partitionLimit(c), Batch: c.req.Batch}
	if c.req.BatchDefault {
		choice.Batch = pilotBatch
	}
	if c.req.PartitionsDefault && !s.group.Conflation {
		choice.Partitions = max(m.partitionsToFill(choice.Batch, m.fairShare()), 1)
	}
	if c.req.Wait && choice.Batch > 1 {
		choice.FillWait = time.Duration(s.queue.Options.MinPopWaitTime) * time.Millisecond
	}

	setting := m.d.partitions.autopilot
	if setting == AutopilotOn {
		c.partition.piloted = choice
	} else {
		m.d.log.Debug("autopilot would choose", zap.String("queue", s.queue.Name), zap.String("group", s.name),
			zap.Int("partitions", choice.Partitions), zap.Int("batch", choice.Batch))
	}
	m.d.metrics.pilots[string(setting)].Inc()
	m.d.metrics.pilotWidth.Observe(float64(choice.Partitions))
}

// fairShare divides the partitions that are offered or taken among the consumers that wait or hold a lease. Those of
// other brokers are known only by the partitions that they hold.
func (m *partitionMode) fairShare() int {
	partitions := m.set.partitions
	leased := partitions.Count(readyset.Leased)
	ownLeases, ownLeased := partitions.OwnLeases()
	peerLeases := int(float64(leased-ownLeased)/m.pace.Width() + 0.5)
	consumers := m.pace.Peak(max(m.set.waiters.unpinned.Len()+ownLeases+peerLeases, 1), time.Now())

	active := partitions.Offers() + leased + partitions.Count(readyset.Claiming)
	return min(max(active/consumers, 1), maxCandidates)
}

// partitionsToFill estimates how many of the first offers fill the batch, up to the limit.
func (m *partitionMode) partitionsToFill(batch, limit int) (count int) {
	source := readyset.Ready
	if m.set.partitions.Count(source) == 0 {
		source = readyset.Suspect
	}

	filled := 0.0
	for e := range m.set.partitions.In(source) {
		if count == limit || filled >= float64(batch) {
			break
		}

		count++
		switch {
		case m.set.group.Conflation: // each partition gives one message
			filled++
		case e.Backlog() > 0:
			filled += float64(e.Backlog())
		default:
			filled += m.pace.Backlog()
		}
	}
	return count
}
