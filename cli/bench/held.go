package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// heldParts is into how many parts the time of the row held is cut: the last is compared with the first.
const heldParts = 6

// live100Shape is what live100 does, and what held does at half the rate.
func live100Shape() liveShape {
	return liveShape{
		connections: connections100, batch: batch100, partitions: partitions, consumers: consumers100, backlog: backlog100,
		ask: askBatch(batch100),
	}
}

// maximum is the rate of a closed loop of live100, as measured in this run.
func (r *runner) maximum(ctx context.Context) (float64, error) {
	if got := r.samples[sideLive100]; len(got) > 0 {
		return got[len(got)-1].rate, nil
	}
	got, err := r.liveSide(ctx, sideLive100, live100Shape())
	if err != nil {
		return 0, err
	}
	r.samples[sideLive100] = append(r.samples[sideLive100], got)
	return got.rate, nil
}

// heldSide runs live100 at half its maximum, open loop. Latencies run from the planned push to the acknowledgement.
func (r *runner) heldSide(ctx context.Context, side string) (*sample, error) {
	most, err := r.maximum(ctx)
	if err != nil {
		return nil, err
	}
	shape := live100Shape()
	shape.rate, shape.lasting = most/2, r.config.Held
	if side != sideHeld || r.db == nil {
		return r.liveSide(ctx, side, shape)
	}
	release, err := r.db.hold(ctx)
	if err != nil {
		return nil, err
	}
	got, err := r.liveSide(ctx, side, shape)
	return got, errors.Join(err, release())
}

// hold keeps a snapshot on a connection of its own until it is released.
func (d *database) hold(ctx context.Context) (release func() error, err error) {
	return d.keepOpen(ctx, "hold a snapshot", sqlText("hold_snapshot"), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
}

// keepOpen runs sql in a transaction on a connection of its own, and returns the function that ends both.
func (d *database) keepOpen(ctx context.Context, doing, sql string, options pgx.TxOptions) (func() error, error) {
	conn, err := pg.Connect(ctx, d.url, applicationName)
	if err != nil {
		return nil, err
	}
	closing := context.WithoutCancel(ctx)
	tx, err := conn.BeginTx(ctx, options)
	if err == nil {
		_, err = tx.Exec(ctx, sql)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", doing, err), conn.Close(closing))
	}
	return func() error { return errors.Join(tx.Rollback(closing), conn.Close(closing)) }, nil
}

// partOf is the number of the part of the span that the moment lies in.
func (s span) partOf(t time.Time) int {
	return min(max(int(t.Sub(s.begin)*heldParts/s.end.Sub(s.begin)), 0), heldParts-1)
}
