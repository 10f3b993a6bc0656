package delivery

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/download"
)

// claimAfterDownloads repeats a claim whose result has awaitsBodies. The group's rounds go on meanwhile.
func (g *Group) claimAfterDownloads(claim *Claim, last Claimed, done func(Claimed, error)) {
	end := func(claimed Claimed, err error) {
		claim.wait.Close()
		done(claimed, err)
	}
	if time.Now().After(claim.Deadline) {
		end(last, nil)
		return
	}
	if claim.WaitsOnce && claim.wait.HasWaited() {
		end(Claimed{Incomplete: true}, nil)
		return
	}

	spawned := g.engine.config.Spawn(func() {
		if claim.wait.Await() {
			g.submitClaim(claim, done)
		} else {
			end(last, nil)
		}
	})
	if !spawned {
		end(Claimed{}, g.engine.config.ErrClosed)
	}
}

// ackAfterDownloads repeats the acks whose bodies were on their way, and replaces their results. It returns the error
// of a round only if that concerns all acks.
func (g *Group) ackAfterDownloads(acks []Ack, results []Acked, wait *download.Wait) error {
	for {
		var indexes []int
		var again []Ack
		for i := range results {
			if results[i].Outcome == Unreadable && download.IsPending(results[i].Err) {
				indexes = append(indexes, i)
				again = append(again, acks[i])
			}
		}
		if len(again) == 0 || !wait.Await() {
			return nil
		}

		repeated, err := g.ackOnce(again, nil, wait)
		if err != nil && len(again) == len(acks) {
			return err
		}
		for k, i := range indexes {
			if err != nil {
				results[i] = Acked{Outcome: RoundFailed, Err: err}
			} else {
				results[i] = repeated[k]
			}
		}
		shareReleases(acks, results)
	}
}

// shareReleases tells the acks of earlier rounds that a later one has emptied their lease.
func shareReleases(acks []Ack, results []Acked) {
	released := map[uuid.UUID]bool{}
	for i := range results {
		if results[i].LeaseReleased {
			released[acks[i].Lease] = true
		}
	}
	for i := range results {
		results[i].LeaseReleased = results[i].Outcome == Applied && released[acks[i].Lease]
	}
}
