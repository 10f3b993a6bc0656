package outbox

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5/pgconn"
	"go.uber.org/zap"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/outbox/store"
	tables "waggle/internal/storage/usertable/store"
)

// replayLimits bound the work of one request.
type replayLimits struct {
	// listed is the number of rows that one scan of the table returns, and batch the number in one transaction.
	listed, batch int
	// writing is the time after which no further batch begins.
	writing time.Duration
}

var defaultReplayLimits = replayLimits{listed: 100_000, batch: 1000, writing: 10 * time.Second}

// replayTimeout ends a request before the client gives up on it.
const replayTimeout = 4 * time.Minute

// Replay makes sent rows pending again, in sequence order, and writes the replay's ID into each. That gives their
// messages new transaction IDs, which stay the same however often a relay repeats them.
//
// One call does a bounded part, and returns a cursor if more remains. The cursor only moves forward, and ends at the
// last row that was selected at the start. Any broker may run it, and a repeated call takes no row twice.
func (r *Relay) Replay(ctx context.Context, request client.OutboxReplay) (client.OutboxReplayResult, error) {
	return r.replayWithin(ctx, request, defaultReplayLimits)
}

func (r *Relay) replayWithin(
	ctx context.Context, request client.OutboxReplay, limits replayLimits,
) (client.OutboxReplayResult, error) {
	if err := r.checkReplay(request); err != nil {
		return client.OutboxReplayResult{}, err
	}

	// The table has two connections, and the relay needs one.
	if !r.replaying.CompareAndSwap(false, true) {
		const detail = "this broker is running another replay of the outbox; retry when it has ended"
		return client.OutboxReplayResult{}, feature.Refuse(http.StatusTooManyRequests, "rate_limited", detail)
	}
	defer r.replaying.Store(false)

	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	result, err := r.replayPart(ctx, request, limits)
	if result.Replayed > 0 {
		r.Env.Logger.Info("outbox rows replayed", zap.String("outbox", r.Name), zap.Int64("rows", result.Replayed),
			zap.Stringer("replay_id", request.ReplayID), zap.String("topic", request.Topic),
			zap.Time("since", request.Since), zap.Time("until", request.Until), zap.Int("ids", len(request.IDs)))
	}
	return result, explainReplay(err)
}

func (r *Relay) replayPart(
	ctx context.Context, request client.OutboxReplay, limits replayLimits,
) (client.OutboxReplayResult, error) {
	result := client.OutboxReplayResult{ReplayID: request.ReplayID}
	layout, err := r.Table.Own.Layout(ctx)
	if err != nil {
		return result, err
	}
	replay := store.Replay{
		Table: r.Table.Own, Layout: layout, ID: request.ReplayID,
		RowIDs: request.IDs, Topic: topicExpression(request.Topic), Since: request.Since, Until: request.Until,
	}

	var span store.Span
	if request.Cursor != "" {
		span, err = parseCursor(request.Cursor)
		if err != nil {
			return result, err
		}
	} else {
		result.Matched, span, err = replay.Count(ctx)
		if err != nil || request.DryRun {
			return result, err
		}
	}

	if request.Cursor != "" || result.Matched > 0 {
		if err := resetSpan(ctx, replay, span, limits, &result); err != nil {
			return result, err
		}
	}
	return result, replay.Settle(ctx)
}

// resetSpan replays the first rows of a span. It sets the result's counts, and its cursor unless the span is done.
func resetSpan(
	ctx context.Context, replay store.Replay, span store.Span, limits replayLimits, result *client.OutboxReplayResult,
) error {
	keys, err := replay.List(ctx, span, limits.listed)
	if err != nil {
		return err
	}

	began := time.Now()
	done := 0
	for batch := range slices.Chunk(keys, limits.batch) {
		reset, skipped, err := replay.Reset(ctx, batch)
		if err != nil {
			return err
		}

		result.Replayed += int64(reset)
		result.Skipped += int64(skipped)
		done += len(batch)
		if time.Since(began) >= limits.writing {
			break
		}
	}

	mayRemain := done < len(keys) || len(keys) == limits.listed
	if mayRemain && keys[done-1].Sequence < span.Last {
		result.Cursor = formatCursor(store.Span{First: keys[done-1].Sequence + 1, Last: span.Last})
	}
	return nil
}

// explainReplay turns the failures that a retry cannot help into refusals.
func explainReplay(err error) error {
	const invalidText, outOfRange, noPrivilege = "22P02", "22003", "42501"

	if errors.As(err, new(*tables.MismatchError)) {
		return feature.Refuse(http.StatusConflict, "outbox_not_replayable", "%v", err)
	}
	refused, ok := errors.AsType[*pgconn.PgError](err)
	switch {
	case ok && (refused.Code == invalidText || refused.Code == outOfRange):
		return badReplay("an ID does not fit the table's id column: %.200s", refused.Message)
	case ok && (refused.Code == noPrivilege || strings.HasPrefix(refused.Code, "23")): // 23 is a constraint
		const format = "the table refuses to make a sent row pending: %.200s"
		return feature.Refuse(http.StatusConflict, "outbox_not_replayable", format, refused.Message)
	}
	return err
}

// applyReplay gives the message of a replayed row the transaction ID of that replay, and its original headers.
func (r *run) applyReplay(item *client.Item) {
	id, err := uuid.Parse(item.Headers[store.ReplayHeader])
	if err != nil || r.Table.Own == nil {
		return
	}

	item.TransactionID = fmt.Sprintf("%s:replay:%s", item.TransactionID, id)
	delete(item.Headers, store.ReplayHeader)
}

// pending reads the next batch. A replay makes rows pending below the scan's lower bound, and a poll may find a later
// batch of it first. So a batch with a replayed row is read without the bound.
func (s *scan) pending(ctx context.Context, table store.Table, skip store.Skip) ([]*store.Row, error) {
	rows, err := table.Pending(ctx, s.poll(s.from, skip))
	if err != nil || s.from <= 1 || !hasReplayed(rows) {
		return rows, err
	}
	return table.Pending(ctx, s.poll(0, skip))
}

func hasReplayed(rows []*store.Row) bool {
	return slices.ContainsFunc(rows, func(row *store.Row) bool {
		return strings.Contains(row.Headers, store.ReplayHeader)
	})
}
