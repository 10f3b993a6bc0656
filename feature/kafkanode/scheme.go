package kafkanode

import (
	"context"
	"time"

	"waggle/feature/kafkanode/store"
	"waggle/pg"
)

// quietPeriod separates the shutdown of the last earlier broker from the switch to assigned IDs. Clients finish moving
// away from that broker meanwhile, and if it only restarts, the IDs do not change at all.
const quietPeriod = 10 * time.Second

// Scheme says which IDs a broker uses.
type Scheme struct {
	// Assigned selects the IDs of Assign instead of those of Hashed.
	Assigned bool
	// AgreedAt is when no broker uses the other IDs any more. Metadata responses wait until then.
	AgreedAt time.Time
}

// FirstScheme returns the scheme of a broker that starts. upgraded is the result of Upgrade.Observe.
func FirstScheme(ctx context.Context, db *pg.DB, upgraded bool) (Scheme, error) {
	if !upgraded {
		return Scheme{}, nil
	}

	quiet, err := store.SinceEarlierLeft(ctx, db, upgradedStep, quietPeriod+Spread)
	if err != nil || quiet < quietPeriod {
		return Scheme{}, err
	}
	return Scheme{Assigned: true, AgreedAt: time.Now().Add(quietPeriod + Spread - quiet)}, nil
}

// Next returns the scheme after another read of the registry. It uses the database only while a switch is pending.
func (s Scheme) Next(ctx context.Context, db *pg.DB, upgraded bool) (Scheme, error) {
	if s.Assigned == upgraded {
		return s, nil
	}

	next, err := FirstScheme(ctx, db, upgraded)
	if err != nil || next.Assigned == s.Assigned {
		return s, err
	}
	next.AgreedAt = time.Now().Add(Spread)
	return next, nil
}
