package engine

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

func newLogger(to *slog.Logger) *zap.Logger {
	if to == nil {
		return zap.New(slogCore{slog.Default(), zap.WarnLevel})
	}
	return zap.New(slogCore{to, zap.DebugLevel})
}

// slogCore passes the broker's log to slog.
type slogCore struct {
	to     *slog.Logger
	lowest zapcore.Level
}

// slogLevel relies on both scales having info at 0, with steps of 1 and 4.
func slogLevel(level zapcore.Level) slog.Level { return 4 * slog.Level(level) }

func attributes(fields []zapcore.Field) (list []slog.Attr) {
	encoder := zapcore.NewMapObjectEncoder()
	for _, field := range fields {
		field.AddTo(encoder)
	}
	for _, key := range slices.Sorted(maps.Keys(encoder.Fields)) {
		list = append(list, slog.Any(key, encoder.Fields[key]))
	}
	return list
}

func (c slogCore) Enabled(level zapcore.Level) bool {
	return level >= c.lowest && c.to.Enabled(context.Background(), slogLevel(level))
}

func (c slogCore) With(fields []zapcore.Field) zapcore.Core {
	return slogCore{slog.New(c.to.Handler().WithAttrs(attributes(fields))), c.lowest}
}

func (c slogCore) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(entry.Level) {
		return checked.AddCore(entry, c)
	}
	return checked
}

func (c slogCore) Write(entry zapcore.Entry, fields []zapcore.Field) error {
	c.to.LogAttrs(context.Background(), slogLevel(entry.Level), entry.Message, attributes(fields)...)
	return nil
}

func (slogCore) Sync() error { return nil }
