package dispatch

import (
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/pg"
)

// mode turns a ready set's offers into claims. There is one for partition delivery, and one for key and message
// delivery. All methods but name need Dispatcher.mu.
type mode interface {
	name() contract.Delivery
	// dispatch makes claims for the calls that wait without one.
	dispatch()
	// notice takes a change that may allow claims. The next dispatch acts on it.
	notice(what change)
	// appended takes offsets that this broker has committed. isClaimed says that a claim in the same commit has
	// taken them. The result says that this broker will claim them, so the peers need not.
	appended(p *catalog.Partition, offsets delivery.Span, isClaimed bool) (isReserved bool)
	// woken takes a peer's notice that the partition may have messages. The announcement may be zero.
	woken(p *catalog.Partition, message delivery.Announcement)
	// needsPoll reports whether messages may become available without a change of the queue.
	needsPoll() bool

	// consider makes the next dispatch look at a call.
	consider(c *Call)
	// timeUp is called for a call's first set, whenever the call checks whether it can end.
	timeUp(c *Call)
	// assess adds what the set may still have for a call that would otherwise end empty.
	assess(c *Call, o *outlook)
}

// change is an event that the modes treat differently.
type change uint8

const (
	// optionsLoaded says that the set has a new version of its queue.
	optionsLoaded change = iota
	// groupChanged says that the group's cursors or settings, or the queue's options, may have changed.
	groupChanged
	// leasesChanged says that a lease on a partition has ended, or may have.
	leasesChanged
	// dropped is the last change.
	dropped
)

// outlook is what a call whose time is over can still expect. The fields are in order of precedence.
type outlook struct {
	// mayHaveReplay restarts the pop.
	mayHaveReplay bool
	// isPending makes it wait for something that is about to be decided.
	isPending bool
	// failure is why messages cannot be read. It replaces an empty response.
	failure error
}

func modeOf(group pg.Group) contract.Delivery {
	if !pg.TracksMessages(group.ID) {
		return contract.PerPartition
	}
	return contract.Delivery(group.Settings.Delivery)
}

func newMode(s *ReadySet) mode {
	if pg.TracksMessages(s.key.group) {
		return newMessageMode(s)
	}
	return &partitionMode{d: s.dispatcher, set: s}
}
