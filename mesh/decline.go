package mesh

import (
	"encoding/binary"
	"sync"

	"github.com/google/uuid"
)

// A wake does nothing on a peer that has only the groups for which its sender claims. The peer then declines that
// combination of queue and groups, for one generation of its interest. New interest in the queue begins another
// generation, which ends all its declines. A lost decline only costs another wake.

const (
	// maxDeclines bounds what a broker declines in one generation, and what it keeps for one peer.
	maxDeclines = 16 << 10
	// declinesPerFrame fit within FrameLimit.
	declinesPerFrame = 64
)

// Decliner is an optional part of Interests.
type Decliner interface {
	// Needs reports whether a wake that leaves out the claimed groups does anything here. Whatever makes that true
	// must call Mesh.Interested afterwards, or while it keeps Needs waiting.
	Needs(tenant uuid.UUID, queue string, claimed []int64) bool
}

// declines is the body that an interest frame may have beside its acknowledgement.
type declines struct {
	// generation is that of the origin's interest.
	generation uint64
	keys       []uint64
}

// isDeclinable reports whether a wake has claimed groups, and no trace that its receiver would continue.
func isDeclinable(w *Wake) bool {
	return w.TenantKnown && !w.QueueWide && w.Claimed[0] != 0 && w.Trace == nil
}

// declineKey is the hash of a wake's groups and queue. It is part of the wire format.
func declineKey(w *Wake) uint64 {
	var name []byte
	for _, group := range w.Claimed {
		name = binary.BigEndian.AppendUint64(name, uint64(group))
	}
	return interestHash(w.Tenant, string(name)+w.Queue)
}

// decline tells a peer which of its wakes were needless.
func (a *announcer) decline(origin uuid.UUID, wakes []Wake) {
	if a == nil {
		return
	}
	decliner, ok := a.interests.(Decliner)
	s := a.m.routes.Load().byStart[origin].sender
	if !ok || s == nil || s.interest.theirs.Load() == nil {
		return
	}

	for i := range wakes {
		w := &wakes[i]
		if !isDeclinable(w) || decliner.Needs(w.Tenant, w.Queue, listed(&w.Claimed)) {
			continue
		}
		// Interest that arises from now on ends the generation. The second question covers the moment before.
		generation := a.noteDecline(interestHash(w.Tenant, w.Queue))
		if generation != 0 && !decliner.Needs(w.Tenant, w.Queue, listed(&w.Claimed)) {
			s.decline(generation, declineKey(w))
		}
	}
}

// noteDecline returns the generation for which wakes of a queue may be declined, or 0.
func (a *announcer) noteDecline(queue uint64) (generation uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.declined) == maxDeclines {
		return 0
	}
	a.declined[queue] = true
	return a.current.Load().generation
}

// decline adds a key to an acknowledgement, which is all that earlier builds read of the frame.
func (s *sender) decline(generation, key uint64) {
	s.add(func(p *pending) int {
		p.holds = new(s.interest.theirs.Load().generation)
		if p.declines.generation != generation {
			p.declines = declines{generation: generation}
		}
		if len(p.declines.keys) < declinesPerFrame {
			p.declines.keys = append(p.declines.keys, key)
		}
		return 0
	})
}

// peerDeclines are the keys that a peer has declined in its newest generation that has any.
type peerDeclines struct {
	mu         sync.Mutex // guards the rest
	generation uint64
	keys       map[uint64]bool
}

func (d *peerDeclines) add(heard declines) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if heard.generation == 0 || heard.generation < d.generation {
		return
	}
	if heard.generation > d.generation {
		d.generation, d.keys = heard.generation, map[uint64]bool{}
	}
	for _, key := range heard.keys {
		if len(d.keys) < maxDeclines {
			d.keys[key] = true
		}
	}
}

// has reports whether the wake is declined in the generation.
func (d *peerDeclines) has(w *Wake, generation uint64) bool {
	if !isDeclinable(w) {
		return false
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	return d.generation == generation && d.keys[declineKey(w)]
}

func (e *encoder) declines(d declines) {
	e.array(1 + len(d.keys))
	e.uint(d.generation)
	for _, key := range d.keys {
		e.uint(key)
	}
}

// declines returns the zero value for a list without keys.
func (c *cursor) declines() (declines, error) {
	count, err := c.array()
	if err != nil {
		return declines{}, err
	}

	var numbers []uint64
	for range count {
		number, err := c.uint()
		if err != nil {
			return declines{}, err
		}
		numbers = append(numbers, number)
	}
	if len(numbers) < 2 {
		return declines{}, nil
	}
	return declines{generation: numbers[0], keys: numbers[1:]}, nil
}
