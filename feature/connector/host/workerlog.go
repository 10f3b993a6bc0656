package host

import (
	"context"
	"fmt"
	"log/slog"
	"time"
)

// workerErrorTTL exceeds the time between two failed pops.
const workerErrorTTL = 30 * time.Second

// workerLog shows in the status what a destination's worker logs and retries, such as a pop that lacks an encryption
// key.
type workerLog struct{ failure *failure }

// Enabled implements slog.Handler.
func (workerLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle implements slog.Handler. It skips a failed delivery, which deliver has reported.
func (l workerLog) Handle(_ context.Context, record slog.Record) error {
	values := map[string]any{}
	for attr := range record.Attrs {
		values[attr.Key] = attr.Value.Any()
	}

	err, failed := values["error"].(error)
	if failed && values["attempt"] == nil {
		l.failure.set(fmt.Errorf("%s: %w", record.Message, err))
		l.failure.clearAfter(workerErrorTTL)
	}
	return nil
}

// WithAttrs implements slog.Handler.
func (l workerLog) WithAttrs([]slog.Attr) slog.Handler { return l }

// WithGroup implements slog.Handler.
func (l workerLog) WithGroup(string) slog.Handler { return l }
