package kafkaepoch

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"
)

// Config connects a Keeper to the rest of the database layer.
type Config struct {
	// Gate is the version check that begins every write transaction.
	Gate func(context.Context, pgx.Tx) error
	// Evict removes the members of all Kafka groups, and returns the number of groups that had any. It is called once
	// for each new history, before any broker uses that.
	Evict func(context.Context, pgx.Tx) (groups int, err error)
	// Logger gets a line when this broker evicts members.
	Logger *zap.Logger
}

// Keeper begins the epochs for one broker. It is safe for concurrent use.
type Keeper struct {
	config Config
	// turn admits one connection at a time to the table, and guards highest.
	turn chan struct{}
	// highest is the highest epoch that this broker has seen. A restore may have removed its row.
	highest int32
	// last is the server that was entered last, or nil.
	last atomic.Pointer[visit]
}

// visit is a server that a broker has reached.
type visit struct {
	Server
	// recorded says that the broker can use the table there.
	recorded bool
}

// New returns a Keeper that has entered no server.
func New(config Config) *Keeper {
	return &Keeper{config: config, turn: make(chan struct{}, 1)}
}

// Entered reports whether Enter has nothing left to do on a server.
func (k *Keeper) Entered(identity Identity) bool {
	last := k.last.Load()
	return last != nil && last.Identity == identity && last.recorded
}

// Enter returns once the server behind an idle connection has an epoch for its history, and no Kafka group has a member
// from an earlier one. It sends nothing if that is already known. It may be repeated after any error.
func (k *Keeper) Enter(ctx context.Context, conn *pgx.Conn, identity Identity) error {
	if k.Entered(identity) {
		return nil
	}

	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if k.Entered(identity) {
		return nil
	}

	reached, err := locate(ctx, conn, identity)
	if err != nil {
		return fmt.Errorf("find the table of Kafka epochs: %w", err)
	}
	if reached.recorded {
		err = k.record(ctx, conn, reached.Server)
	} else if k.leaves(reached.Server) {
		err = k.evictWithoutTable(ctx, conn)
	}
	if err != nil {
		return fmt.Errorf("begin a Kafka epoch: %w", err)
	}

	k.last.Store(reached)
	return nil
}

// leaves reports whether a server has another history than the last one that this broker entered.
func (k *Keeper) leaves(reached Server) bool {
	last := k.last.Load()
	return last != nil && !reached.continues(last.Server)
}

// record makes the table's last row describe the server. It takes no lock if the row already does.
func (k *Keeper) record(ctx context.Context, conn *pgx.Conn, reached Server) error {
	current, err := readCurrent(ctx, conn)
	if err != nil {
		return err
	}
	if current != nil && reached.continues(current.Server) && !reached.refines(current.Server) {
		k.highest = max(k.highest, current.Epoch)
		return nil
	}

	var done change
	err = k.write(ctx, conn, func(tx pgx.Tx) (err error) {
		done, err = k.advance(ctx, tx, reached)
		return err
	})
	if err != nil {
		return err
	}

	k.highest = max(k.highest, done.epoch)
	k.log(done)
	return nil
}

// change is what a transaction has done.
type change struct {
	// epoch is the current one, or zero without the table.
	epoch int32
	// groups is the number of groups whose members were evicted.
	groups int
}

// advance decides under the table's lock, so that only one of several brokers finds a history new.
func (k *Keeper) advance(ctx context.Context, tx pgx.Tx, reached Server) (change, error) {
	if _, err := tx.Exec(ctx, sql("lock")); err != nil {
		return change{}, err
	}
	current, err := readCurrent(ctx, tx)
	if err != nil {
		return change{}, err
	}
	if current != nil && reached.continues(current.Server) {
		return change{epoch: current.Epoch}, refine(ctx, tx, current, reached)
	}

	epoch, err := add(ctx, tx, reached, k.highest)
	if err != nil {
		return change{}, err
	}
	if current == nil && !k.leaves(reached) {
		return change{epoch: epoch}, nil
	}

	groups, err := k.config.Evict(ctx, tx)
	return change{epoch: epoch, groups: groups}, err
}

func (k *Keeper) evictWithoutTable(ctx context.Context, conn *pgx.Conn) error {
	var done change
	err := k.write(ctx, conn, func(tx pgx.Tx) (err error) {
		done.groups, err = k.config.Evict(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}

	k.log(done)
	return nil
}

func (k *Keeper) write(ctx context.Context, conn *pgx.Conn, run func(pgx.Tx) error) error {
	return pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if _, err := tx.Exec(ctx, sql("settings")); err != nil {
			return err
		}
		if err := k.config.Gate(ctx, tx); err != nil {
			return err
		}
		return run(tx)
	})
}

func (k *Keeper) log(done change) {
	if done.groups == 0 {
		return
	}
	k.config.Logger.Warn("database history changed, Kafka group members evicted", zap.String("code", "WG0922"),
		zap.Int32("epoch", done.epoch), zap.Int("groups", done.groups))
}
