package flow

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"waggle/feature"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

const (
	// maxHints bounds the settled jobs that wait to be examined. The leader's poll finds the others.
	maxHints = 100_000
	// hintPause is the average time between batches of hints, so that those of a busy group share their statements.
	hintPause = 10 * time.Millisecond
	// hintBurst batches may follow each other at once, so that the stages of a lone flow do not wait.
	hintBurst = 8
)

// examiner records the outcomes of the jobs that have ended, and returns the others.
type examiner func(ctx context.Context, places []jobinfo.Place) (left []jobinfo.Place, _ error)

// hints holds the jobs that this broker has settled, and has them examined in batches.
type hints struct {
	examine examiner
	loop    *feature.Loop
	pace    *rate.Limiter

	mu     sync.Mutex // guards places
	places []jobinfo.Place
}

func newHints(logger *zap.Logger, examine examiner) *hints {
	loop := feature.NewLoop("flow outcomes", time.Hour, logger)
	loop.Slack = hintPause
	return &hints{examine: examine, loop: loop, pace: rate.NewLimiter(rate.Every(hintPause), hintBurst)}
}

func (h *hints) add(jobs []jobinfo.Place) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.places) < maxHints {
		h.places = append(h.places, jobs...)
	}
	h.loop.Wake()
}

// run follows the hints until the context ends.
func (h *hints) run(ctx context.Context) { h.loop.Run(ctx, h.follow) }

// follow does no harm with places from an earlier history, because examine trusts only the database.
func (h *hints) follow(ctx context.Context) (time.Duration, error) {
	h.mu.Lock()
	places := h.places
	h.places = nil
	h.mu.Unlock()

	if len(places) == 0 {
		return time.Hour, nil
	}
	_, err := h.examine(pg.OneHistory(ctx), places)
	return h.pace.Reserve().Delay(), err
}
