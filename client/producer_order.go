package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/compact"
)

const (
	maxSpooledBytes = 64 << 20
	// spooledTTL drops the copies of an idle stream. A much later resend could fall outside the deduplication window.
	spooledTTL = 10 * time.Minute
	// brokerTries is how often a load balancer may pick another broker before the stream moves.
	brokerTries = 12
)

// ErrOrderLost means that a Stream lost the broker that spooled its messages, and no longer has copies to resend. They are safe, but later
// sends can overtake them.
var ErrOrderLost = errors.New("the broker that spooled earlier messages is gone; later sends may overtake them until its spool is replayed")

// spooled holds the messages that a broker has buffered and may not have replayed. The stream stays with that broker. If it has to move,
// it sends them again first: whichever copy is stored second is a duplicate, and the order holds.
type spooled struct {
	at       origin
	requests [][]Item
	bytes    int
	updated  time.Time
	// incomplete is set once the copies have been given up.
	incomplete bool
}

// origin is a broker process and the name of the link through which it responded. The zero value means any broker.
type origin struct{ instance, base string }

func (p *producer) pushInOrder(items []Item) ([]PushResult, error) {
	if p.delayed { // never spooled, so any broker will do
		results, _, err := p.pushTo(origin{}, items)
		return results, err
	}
	if direct := p.client.config.Direct; direct != nil {
		return direct.Push(context.Background(), items, p.needsIDs)
	}
	s := &p.spooled
	if s.bytes > 0 && time.Since(s.updated) > spooledTTL {
		s.requests, s.incomplete = nil, true
	}
	results, from, err := p.pushTo(s.at, items)
	if isOtherBroker(err) {
		if err := p.move(); err != nil {
			return nil, errors.Join(err, ErrOutcomeUnknown)
		}
		results, from, err = p.pushTo(s.at, items)
	}
	if err == nil {
		s.note(from, items, results)
	}
	return results, err
}

func isOtherBroker(err error) bool {
	var refused *Error
	return errors.As(err, &refused) && refused.Status == http.StatusMisdirectedRequest
}

func (s *spooled) note(from origin, items []Item, results []PushResult) {
	var buffered []Item
	for i := range results {
		switch results[i].Status {
		case Buffered:
			item := items[i]
			item.detach()
			buffered = append(buffered, item)
		case Queued, Duplicate: // the broker has replayed the queue
			*s = spooled{}
		}
	}
	if len(buffered) == 0 {
		return
	}
	*s = spooled{from, append(s.requests, buffered), s.bytes + sizeOf(buffered), time.Now(), s.incomplete}
	if s.incomplete || s.bytes > maxSpooledBytes {
		s.requests, s.incomplete = nil, true
	}
}

func (p *producer) move() error {
	if p.spooled.incomplete {
		p.spooled = spooled{}
		return ErrOrderLost
	}
	var moved spooled
	for rest := p.spooled.requests; len(rest) > 0; {
		var items []Item
		for size := 0; len(rest) > 0 && size < batchBytes; rest = rest[1:] {
			items, size = append(items, rest[0]...), size+sizeOf(rest[0])
		}
		results, from, err := p.pushTo(moved.at, items)
		if err = cmp.Or(err, notStored(results)); err != nil {
			return err
		}
		moved.note(from, items, results)
	}
	p.spooled = moved
	return nil
}

// pushTo fills in only the status, cause and timer key of each result, and its message ID if that is needed.
func (p *producer) pushTo(to origin, items []Item) ([]PushResult, origin, error) {
	k := call{key: p.queue, first: to.base, ifBroker: to.instance, compact: true, itemsLock: &p.reading}
	got, err := p.client.sendPush(context.Background(), k, items)
	for try := 1; try < brokerTries && isOtherBroker(err); try++ {
		got, err = p.client.sendPush(context.Background(), k, items)
	}
	if err != nil {
		return nil, to, err
	}
	results, err := readPush(got, len(items), p.needsIDs)
	if err == nil && errors.Is(notStored(results), ErrUnavailable) && to.instance == "" {
		p.client.router.Failed(got.from, true, reasonNotStored)
	}
	return results, origin{got.instance, got.from.Name}, err
}

func readCompactPush(body []byte, items int, withIDs bool) ([]PushResult, error) {
	r, results := compact.Reader{Rest: body}, make([]PushResult, items)
	for i := range results {
		if status := r.Field(); string(status) == string(Queued) {
			results[i].Status = Queued
		} else {
			results[i].Status = PushStatus(status)
		}
		id := r.ID()
		if withIDs {
			results[i].MessageID = uuid.UUID(id).String()
		}
		if results[i].Status == Scheduled {
			results[i].TimerKey = string(r.Field())
		}
	}
	return results, r.Err
}
