package worker

import (
	"context"
	"time"
)

// hintAfter is how long messages must wait behind each other in a partition before the wait is worth a hint.
const hintAfter = time.Second

// hintAtConcurrency logs once that partition delivery leaves slots unused. It is called while a partition that began
// at the given time has unstarted messages.
func (w *worker) hintAtConcurrency(ctx context.Context, began time.Time) {
	if w.noHint.Load() || time.Since(began) < hintAfter || w.noHint.Swap(true) {
		return
	}

	w.Logger.InfoContext(ctx, "Concurrency is not reached because each partition runs one handler at a time; "+
		"set Config.Delivery to worker.PerKey or worker.PerMessage",
		"concurrency", w.Concurrency, "running", len(w.running))
}
