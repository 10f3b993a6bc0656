package outbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature/outbox/store"
	"waggle/feature/relay"
)

type routed = relay.Row[*store.Row]

// outcome is the next state of a row that was not stored.
type outcome struct{ state, message string }

var postponed = outcome{state: "pending"}

// move appends the rows' messages and returns what became of those that were not stored.
func (r *run) move(
	ctx context.Context, rows []*store.Row, take relay.Take[*store.Row],
) (map[*store.Row]outcome, error) {
	left, all := map[*store.Row]outcome{}, make([]routed, 0, len(rows))
	for _, row := range rows {
		messages, err := r.messagesOf(row)
		if err != nil {
			left[row] = outcome{"dead", err.Error()}
		}
		for _, m := range messages {
			all = append(all, routed{Source: row, Message: broker.Accepted{PushItem: m, Tenant: cmp.Or(r.Config.Tenant, broker.DefaultTenant)}})
		}
	}
	hold := r.newHold(left)
	mover := relay.Mover[*store.Row]{
		Broker:  r.Env.Broker,
		Take:    take,
		Ordered: true,
		Full:    hold.apply,
		Moved:   func([]routed) {},
		Failed:  func(rows []routed, cause fault.Cause) { r.recordFailure(left, rows, cause) },
	}
	return left, mover.Move(ctx, hold.apply(nil, all))
}

// recordFailure sets the outcome of rows that were not stored.
func (r *run) recordFailure(left map[*store.Row]outcome, rows []routed, cause fault.Cause) {
	isRetryable := fault.Retryable(cause.Reason)
	if isRetryable && cause.Reason != fault.Contention {
		r.refusal = fmt.Errorf(
			"rows for queue %q cannot be stored and will be retried: %w",
			rows[0].Message.Queue,
			cause,
		)
	}

	for i := range rows {
		row := rows[i].Source
		if !isRetryable {
			left[row] = cmp.Or(left[row], outcome{"dead", cause.Error()})
			continue
		}

		left[row] = postponed
		// With routes, another topic could overtake it in the same queue.
		if len(r.patterns) == 0 && !slices.Contains(r.locked.Topics, row.Topic) {
			r.locked.Topics = append(r.locked.Topics, row.Topic)
		}
	}
}

func (r *run) moveBuiltIn(ctx context.Context, rows []*store.Row) (int, error) {
	left, err := r.move(ctx, rows, takeBuiltIn)
	if err != nil {
		return 0, err
	}
	failed := map[string][]int64{}
	var waiting []*store.Row
	for row, o := range left {
		if o == postponed {
			waiting = append(waiting, row)
		} else {
			failed[o.message] = append(failed[o.message], row.Sequence)
		}
	}
	err = r.holdBackLocked(ctx, waiting)
	for message, sequences := range failed {
		err = cmp.Or(err, r.Table.Fail(ctx, sequences, message))
	}
	return len(rows) - len(left), err
}

func (r *run) holdBackLocked(ctx context.Context, rows []*store.Row) error {
	if len(rows) == 0 {
		return nil
	}
	sequences := make([]int64, len(rows))
	for i, row := range rows {
		sequences[i] = row.Sequence
	}
	free, err := r.Table.Unlocked(ctx, sequences)
	if err == nil {
		r.holdBack(rows, free)
	}
	return err
}

// takeBuiltIn stops at a row that has been updated since it was read. The next poll reads it and the later ones again.
func takeBuiltIn(batch *pgx.Batch, rows []routed) func() ([]int, error) {
	sequences := make([]int64, len(rows))
	for i := range rows {
		sequences[i] = rows[i].Source.Sequence
	}
	taken := store.QueueTake(batch, sequences)

	return func() (indexes []int, _ error) {
		for i, sequence := range sequences {
			if version, found := taken[sequence]; found && version != rows[i].Source.Version {
				break
			} else if found {
				indexes = append(indexes, i)
			}
		}
		return indexes, nil
	}
}

// moveOwn stops at a row that another relay has claimed, which keeps the order.
func (r *run) moveOwn(ctx context.Context, rows []*store.Row) (int, error) {
	var ids []string
	var sequences []int64
	var versions []uint32
	for len(ids) < len(rows) && !rows[len(ids)].Claimed {
		versions = append(versions, rows[len(ids)].Version)
		sequences = append(sequences, rows[len(ids)].Sequence)
		ids = append(ids, rows[len(ids)].ID)
	}
	claim := store.Claim{Table: r.Table.Own, IDType: r.column("id").Type, Token: uuid.New()}
	claimed, err := claim.Acquire(ctx, ids, sequences, slices.Compact(versions))
	var left map[*store.Row]outcome
	if rows = rows[:len(ids)]; err == nil && len(claimed) == len(ids) {
		left, err = r.move(ctx, rows, nil)
	} else if err == nil {
		r.holdBack(rows, claimed)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second) // a stopping leader still finishes its claim
	defer cancel()
	if left == nil || err != nil {
		return 0, errors.Join(err, claim.Finish(ctx, ids, postponed.state, ""))
	}
	sent, byOutcome := outcome{state: "sent"}, map[outcome][]string{}
	if r.Config.After == "delete" {
		sent.state = ""
	}
	for _, row := range rows {
		o := cmp.Or(left[row], sent)
		byOutcome[o] = append(byOutcome[o], row.ID)
	}
	for o, ids := range byOutcome {
		err = cmp.Or(err, claim.Finish(ctx, ids, o.state, r.column("last_error").Fit(o.message)))
	}
	return len(rows) - len(left), err
}
