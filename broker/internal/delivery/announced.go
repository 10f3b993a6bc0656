package delivery

import (
	"fmt"
	"time"

	"waggle/broker/internal/tail"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// The wake for a push of one message says what a claim has to know of it. A peer can then claim it without a look, and
// read its body in the same trip. The database confirms that the segment is the one which the wake describes, so a
// wake that is late, repeated or from before a restore takes nothing wrongly.

// Announcement is what a peer needs to claim a message without reading it first.
type Announcement struct {
	// Offset is its position in the partition, and Micros its append time in Unix microseconds.
	Offset, Micros int64
	// Key and ID are the hashes of its key and its transaction ID, as open messages store them.
	Key, ID uint64
	// Size is that of its payload and metadata.
	Size int64
}

// Announce describes the only message of a segment that this broker has committed.
func Announce(message Content, offset int64) Announcement {
	record := newRecord(0, offset, message)
	return Announcement{
		Offset: offset, Micros: message.CreatedAt.UnixMicro(), Key: record.key, ID: record.id,
		Size: int64(record.size()),
	}
}

// announcedRecord returns a record without content, or nil if a claim would need that. It is called with stateMu held.
// In a routed group, the record is taken to be of its partition's task until it has been read.
func (g *Group) announcedRecord(p *unreadPartition) *Record {
	announced := p.announced
	if announced == nil || g.filter != nil || g.policy.LacksKey || g.state.routed && p.owner == "" {
		return nil
	}

	record := &Record{Partition: p.id, Offset: announced.Offset, key: announced.Key, id: announced.ID}
	record.announced = announced
	if g.state.routed {
		record.route = route{Known: true, Task: p.owner}
	}
	return record
}

// segmentTime returns what the database must confirm of an announced record, and nil for any other.
func (r *Record) segmentTime() *time.Time {
	if r.announced == nil {
		return nil
	}
	return new(time.UnixMicro(r.announced.Micros))
}

// readAnnounced gives the announced records their content. It reports false if this broker cannot read one.
func (d *directRound) readAnnounced() bool {
	bodies := d.write.Bodies
	for i, record := range d.records {
		if record.announced == nil {
			continue
		}

		read := d.tx.group.recordAt(d.decode(record.Partition, &bodies[0]), record.Partition, record.Offset)
		if read == nil || read.key != record.key || read.id != record.id {
			return false
		}
		if record.route.Known && taskinfo.TaskOf(read.Metadata.Headers()) != record.route.Task {
			return false
		}
		d.records[i], bodies = read, bodies[1:]
	}
	return true
}

// decode returns nil if the segment is gone, tiered or unreadable.
func (d *directRound) decode(partitionID int64, stored *pg.Segment) *tail.Entry {
	if stored.Body == nil || objectref.Is(stored.Body) {
		return nil
	}

	g := d.tx.group
	entry, err := g.engine.config.Decode(g.History, g.Queue, partitionID, stored)
	if err != nil {
		return nil // an ordinary round reports it
	}
	return entry
}

// giveBack returns a request that ends the lease, for the ordinary round that follows. If that fails, the claim's
// caller learns that the lease may exist.
func (d *directRound) giveBack() *request {
	done := d.taker.done
	d.taker.done = func(err error) {
		if err != nil {
			err = fmt.Errorf("%w: %w", pg.ErrUnknownOutcome, err)
		}
		done(err)
	}
	return newRelease(d.taker.claim.Lease)
}
