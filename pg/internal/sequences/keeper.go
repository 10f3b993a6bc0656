package sequences

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
)

// patience bounds one check, which after a move reads some tables in full.
const patience = 10 * time.Minute

// ErrRestoring means that tables which were complete are not any more. Their rows may still be arriving.
var ErrRestoring = errors.New("a waggle table or its primary key is missing; wait for the restore to end, " +
	"or run `waggle migrate check`")

// Keeper checks the sequences for one broker. It is safe for concurrent use.
type Keeper struct {
	logger *zap.Logger
	// checked is the last history whose sequences were found or put in order, or zero.
	checked atomic.Int64
	// turn admits one connection at a time, and guards the fields below.
	turn chan struct{}
	// refusal is repeated until recheckAt, so that retries do not keep the database reading whole tables.
	refusal   *BehindError
	recheckAt time.Time
}

// NewKeeper returns a Keeper that has checked nothing.
func NewKeeper(logger *zap.Logger) *Keeper {
	return &Keeper{logger: logger, turn: make(chan struct{}, 1)}
}

// Checked reports whether Check has nothing left to do in a history.
func (k *Keeper) Checked(history int64) bool { return k.checked.Load() == history }

// Check is Advance, once for each history of the database. Histories are positive numbers. A database that has no
// schema yet passes, and is checked again by the next call.
func (k *Keeper) Check(ctx context.Context, conn *pgx.Conn, history int64) error {
	if k.Checked(history) {
		return nil
	}

	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if k.Checked(history) {
		return nil
	}

	state, err := k.advance(ctx, conn)
	if err != nil {
		return err
	}
	k.log(state)

	switch {
	case !state.Partial:
		k.checked.Store(history)
	case !state.Missing && k.checked.Load() != 0:
		return ErrRestoring
	}
	return nil
}

func (k *Keeper) advance(ctx context.Context, conn *pgx.Conn) (*State, error) {
	began := time.Now()
	if began.Before(k.recheckAt) {
		return nil, k.refusal
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	state, err := Advance(ctx, conn)
	if refusal, refused := errors.AsType[*BehindError](err); refused {
		k.refusal = refusal
		k.recheckAt = time.Now().Add(time.Since(began))
	}
	return state, err
}

func (k *Keeper) log(state *State) {
	if behind := state.Behind(); len(behind) > 0 {
		k.logger.Warn("sequences were behind the IDs in use and have been advanced", zap.String("code", "WG0061"),
			zap.Strings("sequences", behind))
	}
	if len(state.Unreadable) > 0 {
		k.logger.Warn("sequences not checked: this role may not read them", zap.String("code", "WG0062"),
			zap.Strings("sequences", state.Unreadable))
	}
}
