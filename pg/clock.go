package pg

import (
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/migration"
	"waggle/internal/lib/stamps"
)

// Reading is what the server's clock showed at a moment of ours. The zero Reading says nothing.
type Reading struct {
	Server time.Time
	At     time.Time
}

// Now is what the server's clock shows now, unless it was set since.
func (r Reading) Now() time.Time { return r.Server.Add(time.Since(r.At)) }

// NoteClock stores a time that the server's clock has shown after an apparent step forward. If that time is later found
// to lie in the future, the leader knows that the clock was corrected, even if it saw neither step.
func (d *DB) NoteClock(ctx context.Context, shown time.Time) error {
	return d.exec(ctx, "clock_note", shown)
}

// ClockStep returns the size and age of the last step of the server's clock that a leader has recorded. The size is
// negative for a step back, and zero if there was none.
func (e *Examination) ClockStep(ctx context.Context) (size, ago time.Duration, err error) {
	err = e.conn.QueryRow(ctx, statement("examine_clock")).Scan(&size, &ago)
	return size, ago, err
}

// The statements that write a deadline, and its stamp if the schema has one.
var (
	withhold    = stamps.Parse(statement("withhold"))
	extendLease = stamps.Parse(statement("extend_lease"))
	replayLease = stamps.Parse(statement("replay_lease"))
	replayRetry = stamps.Parse(statement("replay_retry"))

	stampedClaims = []statementName{"flush_claim_recalled", "flush_claim_one", "flush_claim_each", "flush_claim"}
)

func (d *DB) stamped() bool { return d.HasStep(migration.Stamps) }

// The keys under which a connection keeps its flush statements with stamps, without and with producers.
const stampedKey, stampedProducersKey = "prepared with stamps", "prepared with stamps and producers"

// withStamps returns the statements of a flush with the claims replaced by those that write stamps, if the schema has
// them. It can change while a connection is open, so they are prepared when a flush first needs them.
func (f *Flush) withStamps(ctx context.Context, conn *pgconn.PgConn, plain preparedSet) (preparedSet, error) {
	if !f.stamped || len(f.Claims) == 0 {
		return plain, nil
	}
	key := stampedKey
	if f.hasProducers() {
		key = stampedProducersKey
	}
	if prepared, found := conn.CustomData()[key].(preparedSet); found {
		return prepared, nil
	}

	prepared := maps.Clone(plain)
	for _, name := range stampedClaims {
		text := stamps.Parse(statement(name)).Text(true)
		description, err := conn.Prepare(ctx, fmt.Sprintf("%s_stamped_%t", name, f.hasProducers()), text, nil)
		if err != nil {
			// Some of the names may be taken now, so a second attempt on this connection would fail for good.
			_ = conn.Close(ctx)
			return nil, fmt.Errorf("prepare %s: %w", name, err)
		}
		prepared[name] = description
	}
	conn.CustomData()[key] = prepared
	return prepared, nil
}
