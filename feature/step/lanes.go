package step

import (
	"context"
	"maps"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// maxHints bounds the items of all lanes of one kind.
	maxHints = 100_000
	// maxRunningLanes bounds their transactions.
	maxRunningLanes = 4
	// turnPause follows a turn, so that the items of a busy lane share their transactions.
	turnPause = 10 * time.Millisecond
	// quickTurns in a row go without that pause, and after them one in each turnPause, for all keys together.
	quickTurns = 8
	// failurePause follows a turn that has failed.
	failurePause = time.Second
)

// lanes holds hints: named items, which are handled in batches by their key. Keys take their turns side by side, so
// that a locked group delays no other. A hint can be dropped at any time, because the leader's poll finds it again.
type lanes[K comparable, T any] struct {
	name   string
	logger *zap.Logger
	// batch bounds the items of one turn.
	batch int
	// handle runs a turn, and returns the items that need another.
	handle func(ctx context.Context, key K, items map[string]T) (left map[string]T, _ error)
	wake   chan struct{}
	quick  *rate.Limiter

	mu    sync.Mutex // guards what follows
	items map[K]map[string]T
	count int
	// turns has the keys with items that are not running, in order.
	turns   []K
	running int
}

func newLanes[K comparable, T any](
	name string, logger *zap.Logger, batch int, handle func(context.Context, K, map[string]T) (map[string]T, error),
) *lanes[K, T] {
	return &lanes[K, T]{
		name: name, logger: logger, batch: batch, handle: handle,
		wake: make(chan struct{}, 1), items: map[K]map[string]T{},
		quick: rate.NewLimiter(rate.Every(turnPause), quickTurns),
	}
}

// add ignores an item whose name is waiting or being handled.
func (l *lanes[K, T]) add(key K, name string, item T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, known := l.items[key][name]; known || l.count >= maxHints {
		return
	}

	if l.items[key] == nil {
		l.items[key] = map[string]T{}
		l.turns = append(l.turns, key)
		chans.Signal(l.wake)
	}
	l.items[key][name] = item
	l.count++
}

// run gives turns until the context ends.
func (l *lanes[K, T]) run(ctx context.Context) {
	var turns sync.WaitGroup
	defer turns.Wait()

	for ctx.Err() == nil {
		if key, items := l.begin(); items != nil {
			turns.Go(func() { l.runTurn(ctx, key, items) })
			continue
		}
		select {
		case <-l.wake:
		case <-ctx.Done():
		}
	}
}

func (l *lanes[K, T]) runTurn(ctx context.Context, key K, items map[string]T) {
	pause := turnPause
	if l.quick.Allow() {
		pause = 0
	}
	if err := l.turn(ctx, key, items); err != nil && ctx.Err() == nil {
		l.logger.Warn("background work failed and will be retried",
			zap.String("code", "WG0801"), zap.String("work", l.name), zap.Error(err))
		pause = failurePause
	}

	_ = retry.Sleep(ctx, pause) // run checks the context
	l.end(key)
}

// begin returns no items unless a key can have its turn. Otherwise turn and end must follow.
func (l *lanes[K, T]) begin() (key K, batch map[string]T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.turns) == 0 || l.running == maxRunningLanes {
		return key, nil
	}

	key, l.turns = l.turns[0], l.turns[1:]
	l.running++
	batch = map[string]T{}
	for name, item := range l.items[key] {
		if batch[name] = item; len(batch) == l.batch {
			break
		}
	}
	return key, batch
}

func (l *lanes[K, T]) turn(ctx context.Context, key K, batch map[string]T) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	left, err := l.handle(ctx, key, batch)

	l.mu.Lock()
	defer l.mu.Unlock()
	for name := range batch {
		delete(l.items[key], name)
	}
	maps.Copy(l.items[key], left)
	l.count -= len(batch) - len(left)
	l.running--
	chans.Signal(l.wake)
	return err
}

func (l *lanes[K, T]) end(key K) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.items[key]) == 0 {
		delete(l.items, key)
		return
	}
	l.turns = append(l.turns, key)
	chans.Signal(l.wake)
}
