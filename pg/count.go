package pg

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
)

// sent is what Statements returns.
var sent atomic.Int64

// Statements is how many SQL statements this process has sent to servers, without transaction control and settings.
func Statements() int64 { return sent.Load() }

// counter counts what connections send through pgx; flushes, which speak the protocol themselves, count their own.
// It also binds a context from OneHistory to the history of its first statement.
type counter struct{}

// TraceQueryStart implements pgx.QueryTracer.
func (counter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceQueryStartData) context.Context {
	if !isControl(data.SQL) {
		sent.Add(1)
	}
	return ctx
}

// TraceQueryEnd implements pgx.QueryTracer.
func (counter) TraceQueryEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceQueryEndData) {
	noteHistory(ctx, conn, data.Err)
}

// TraceBatchStart implements pgx.BatchTracer.
func (counter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

// TraceBatchQuery implements pgx.BatchTracer.
func (counter) TraceBatchQuery(_ context.Context, _ *pgx.Conn, data pgx.TraceBatchQueryData) {
	if !isControl(data.SQL) {
		sent.Add(1)
	}
}

// TraceBatchEnd implements pgx.BatchTracer.
func (counter) TraceBatchEnd(ctx context.Context, conn *pgx.Conn, data pgx.TraceBatchEndData) {
	noteHistory(ctx, conn, data.Err)
}

// isControl tells transaction control and settings from statements that do something.
func isControl(sql string) bool {
	for strings.HasPrefix(sql, "--") {
		_, sql, _ = strings.Cut(sql, "\n")
	}
	if strings.HasPrefix(sql, "select set_config(") && !strings.Contains(sql, "from") {
		return true // as set does, with parameters
	}
	word, _, _ := strings.Cut(strings.TrimSpace(sql), " ")
	switch strings.ToLower(strings.TrimRight(word, ";")) {
	case "begin", "commit", "rollback", "set", "reset", "savepoint", "release":
		return true
	}
	return false
}
