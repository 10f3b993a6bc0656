package delivery

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/internal/storage/objectread"
)

// ErrModeChanged refuses a claim that names another mode than the group's.
var ErrModeChanged = errors.New("the group's delivery mode has changed")

// ErrOptionsChanged refuses a claim that was made for another version of the queue's options.
var ErrOptionsChanged = errors.New("the queue's options have changed")

// request is work for a round. Its functions may run once for every attempt.
type request struct {
	// items is its weight against roundItems.
	items int
	apply func(*rules) error
	// wait is set if the request can wait for tiered bodies.
	wait *download.Wait
	// partition, if not 0, is one whose position apply needs.
	partition int64
	// inspects are the places whose state apply reads.
	inspects []store.Place
	// holds are the places of leased jobs whose undos apply may read.
	holds []store.Place
	// claim is set for claims, which run after the other requests.
	claim   *Claim
	claimed Claimed
	// completes is set if a direct round may serve the request instead of apply. It returns the leased messages that
	// the request completes, or nil if it does anything else. completed then sets the results.
	completes func(*rules) []completion
	completed func(hasHistory bool, released func(lease uuid.UUID) bool)
	// join, if set, submits requests that should share the round. joined is closed when it has returned.
	join   func()
	joined chan struct{}
	done   func(error)
}

// Ack applies the acks of one request in the group's next round.
func (g *Group) Ack(acks []Ack) ([]Acked, error) { return g.AckWith(acks, nil) }

// AckWith is Ack, but first calls submit, whose requests then share the round or follow it.
func (g *Group) AckWith(acks []Ack, submit func()) ([]Acked, error) {
	wait := g.engine.config.Downloads.NewWait(time.Now(), objectread.Random)
	defer wait.Close()

	results, err := g.ackOnce(acks, submit, wait)
	if err != nil {
		return nil, err
	}
	if err := g.ackAfterDownloads(acks, results, wait); err != nil {
		return nil, err
	}
	return results, nil
}

func (g *Group) ackOnce(acks []Ack, submit func(), wait *download.Wait) (results []Acked, err error) {
	pending := newAckRequest(acks, &results)
	pending.join, pending.wait = submit, wait
	if err := g.await(pending); err != nil {
		return nil, err
	}
	return results, nil
}

// newAckRequest returns a request that sets the results.
func newAckRequest(acks []Ack, results *[]Acked) *request {
	items := len(acks)
	for i := range acks {
		items += len(acks[i].Result) / bytesPerItem
	}

	return &request{
		items: items,
		apply: func(r *rules) (err error) {
			*results, err = r.ack(acks)
			return err
		},
		completes: func(r *rules) []completion { return r.completedByAcks(acks) },
		completed: func(hasHistory bool, released func(uuid.UUID) bool) {
			for i := range acks {
				*results = append(*results, Acked{
					Outcome: Applied, LeaseReleased: released(acks[i].Lease),
					ResultStored: hasHistory && acks[i].Result != "",
				})
			}
		},
	}
}

// Extend renews the messages that a lease still holds, and records their progress.
func (g *Group) Extend(lease uuid.UUID, leaseTime time.Duration, progress ...Progress) (result Extended, err error) {
	items := 1
	for _, reported := range progress {
		items += 1 + len(reported.Value)/bytesPerItem
	}

	err = g.await(&request{items: items, apply: func(r *rules) error {
		result = r.extend(lease, leaseTime)
		result.ProgressDropped = len(progress) > 0 && !r.report(lease, progress)
		return nil
	}})
	if err != nil {
		return Extended{}, err
	}
	return result, nil
}

// Release ends a lease as if its messages had not been delivered.
func (g *Group) Release(lease uuid.UUID) error { return g.await(newRelease(lease)) }

// newRelease returns a request that nobody has to wait for.
func newRelease(lease uuid.UUID) *request {
	release := func(r *rules) error { return r.release(lease) }
	return &request{items: 1, apply: release, done: func(error) {}}
}

// Claim runs in the group's next round and then calls done, never on the caller's goroutine unless the broker is
// closed. After pg.ErrUnknownOutcome the lease may exist. A claim that needs tiered bodies takes several rounds.
func (g *Group) Claim(claim *Claim, done func(Claimed, error)) {
	claim.wait = g.engine.config.Downloads.NewWait(claim.Arrived, objectread.Sequential)
	g.submitClaim(claim, done)
}

func (g *Group) submitClaim(claim *Claim, done func(Claimed, error)) {
	var refusal error
	pending := &request{items: claim.Batch, claim: claim, wait: claim.wait}
	pending.apply = func(r *rules) (err error) {
		pending.claimed = Claimed{}
		refusal = g.refusal(claim)
		if refusal == nil {
			pending.claimed, err = r.claim(claim)
		}
		return err
	}
	pending.done = func(err error) {
		if err == nil {
			err = refusal
		}
		if err != nil {
			pending.claimed = Claimed{}
		}
		if pending.claimed.awaitsBodies {
			g.claimAfterDownloads(claim, pending.claimed, done)
			return
		}

		claim.wait.Close()
		done(pending.claimed, err)
	}
	g.submit(pending)
}

// refusal returns why the group cannot serve the claim, or nil. It is called with stateMu held.
func (g *Group) refusal(claim *Claim) error {
	switch {
	case claim.Keyed != g.state.keyed:
		return ErrModeChanged
	case claim.QueueVersion != 0 && claim.QueueVersion != g.queueVersion:
		return ErrOptionsChanged
	case g.filterErr != nil:
		return &UnreadableError{Cause: fmt.Errorf("stored filter of group %q: %w", g.Name, g.filterErr)}
	default:
		return nil
	}
}
