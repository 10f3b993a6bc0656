package client

import (
	"context"
	"fmt"
)

// replayTask is ReplayDeadLetters with a Task. A response counts only the part that its request has scanned, so a dry
// run comes first. It gives the total for Progress and Remaining.
func (c *Client) replayTask(ctx context.Context, r ReplayManyRequest) (ReplayCounts, error) {
	if !r.DryRun && r.Progress == nil && r.Limit <= 0 { // the complete scan gives the total too
		counts, err := c.scanTask(ctx, r, func(ReplayCounts, bool) {})
		if err == nil && counts.Remaining > 0 {
			err = notReplayable(counts.Remaining)
		}
		return counts, err
	}

	report := r.Progress
	if report == nil {
		report = func(ReplayCounts) {}
	}

	dryRun := r
	dryRun.DryRun = true
	total, err := c.scanTask(ctx, dryRun, func(ReplayCounts, bool) {})
	if err != nil {
		return total, err
	}
	matching := total.Remaining
	if r.DryRun || matching == 0 {
		report(total)
		return total, nil
	}

	r.To = total.To
	scanned, err := c.scanTask(ctx, r, func(sum ReplayCounts, complete bool) {
		total.Replayed = sum.Replayed
		total.Remaining = max(matching-sum.Replayed, 0)
		if complete {
			total = sum
		}
		report(total)
	})

	reachedLimit := r.Limit > 0 && total.Replayed >= r.Limit
	if err == nil && scanned.Remaining > 0 && !reachedLimit {
		err = notReplayable(scanned.Remaining)
	}
	return total, err
}

func notReplayable(letters int) error {
	return fmt.Errorf("%w: %d dead letters cannot be replayed for their group, because it was deleted or they "+
		"never entered the queue; replay them with the scope queue", ErrConflict, letters)
}

// scanTask sends requests until the scan is complete or the limit is reached, and adds up their counts.
func (c *Client) scanTask(
	ctx context.Context, r ReplayManyRequest, progress func(sum ReplayCounts, complete bool),
) (sum ReplayCounts, _ error) {
	request := struct {
		ReplayManyRequest
		After string `json:"after,omitempty"`
	}{ReplayManyRequest: r}

	for {
		var part struct {
			ReplayCounts
			NextAfter string `json:"nextAfter"`
		}
		if err := c.sendJSON(ctx, r.call(), request, &part); err != nil {
			return sum, explainMissingRoute("replay by task", err)
		}

		sum.Replayed += part.Replayed
		sum.Remaining += part.Remaining
		sum.Unreadable += part.Unreadable
		sum.Scope, sum.To = part.Scope, part.To
		progress(sum, part.NextAfter == "")
		if part.NextAfter == "" || r.Limit > 0 && sum.Replayed >= r.Limit {
			return sum, nil
		}

		request.After = part.NextAfter
		request.To = part.To
		request.Limit = max(r.Limit-sum.Replayed, 0)
	}
}
