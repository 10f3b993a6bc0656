package audittrail

import (
	"cmp"
	"context"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"waggle/feature/audittrail/store"
	"waggle/internal/domain/audit"
)

// LogMessage is the message of every entry in the log.
const LogMessage = "audit"

// recorder is the audit.Trail of brokers and commands.
type recorder struct {
	logger *zap.Logger
	// save stores an entry in a transaction of its own, and logs a failure.
	save func(store.Entry)
}

// Record implements audit.Trail. It does not use the request's context, whose client may have left.
func (r *recorder) Record(_ context.Context, actor audit.Actor, change audit.Change) {
	if entry, changed := newEntry(actor, change); changed {
		r.log(entry)
		r.save(entry)
	}
}

// Insert implements audit.Trail.
func (r *recorder) Insert(ctx context.Context, tx audit.Tx, actor audit.Actor, changes []audit.Change,
) (func(audit.Outcome), error) {
	var entries []store.Entry
	for _, change := range changes {
		if entry, changed := newEntry(actor, change); changed {
			entries = append(entries, entry)
		}
	}
	if len(entries) == 0 {
		return nil, nil
	}

	ended := func(outcome audit.Outcome) {
		for _, entry := range entries {
			entry.Outcome = cmp.Or(string(outcome), entry.Outcome)
			r.log(entry)
		}
	}
	return ended, store.Insert(ctx, tx, entries...)
}

func (r *recorder) log(entry store.Entry) {
	if checked := r.logger.Check(zap.InfoLevel, LogMessage); checked != nil {
		checked.Write(logFields(entry)...)
		return
	}

	// The logger of an application may sample, which Check does and Write does not.
	if core := r.logger.Core(); core.Enabled(zap.InfoLevel) {
		line := zapcore.Entry{Level: zap.InfoLevel, Time: entry.Time, LoggerName: r.logger.Name(), Message: LogMessage}
		_ = core.Write(line, logFields(entry)) // the log is the only place to report this failure
	}
}

// logLost repeats the whole entry, because the log's level may be above info.
func (r *recorder) logLost(entry store.Entry, err error) {
	r.logger.With(logFields(entry)...).Error("audit entry not stored", zap.String("code", "WG0543"), zap.Error(err))
}

func logFields(e store.Entry) []zap.Field {
	var tenant string
	if e.Tenant != nil {
		tenant = e.Tenant.String()
	}

	return []zap.Field{
		zap.String("action", e.Action), zap.String("target", e.Target), zap.String("queue", e.Queue),
		zap.String("subject", e.Subject), zap.String("tenant", tenant), zap.String("address", e.Address),
		zap.String("forwarded_for", e.ForwardedFor), zap.String("via", e.Via), zap.String("outcome", e.Outcome),
		zap.Reflect("old", e.Old), zap.Reflect("new", e.New), zap.Reflect("details", e.Details),
		zap.Stringer("id", e.ID),
	}
}
