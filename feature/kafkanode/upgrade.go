package kafkanode

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/internal/storage/migration"
	"waggle/pg"
)

// upgradedStep is known to the builds that have assigned IDs and the consumer protocol. It need not be applied.
const upgradedStep = migration.JobEndings

// Upgrade tracks the brokers of earlier releases that have a Kafka listener, including those that are draining.
//
// An outage, a failover or a step of the database's clock can hide a running broker from one read of the registry. A
// broker therefore counts until it has left, or has been silent for pg.LiveWithin while the registry was readable.
// An Upgrade is not safe for concurrent use.
type Upgrade struct {
	hasLeft func(ctx context.Context, startID uuid.UUID) (bool, error)
	// silentSince has the earlier brokers by start ID, with times of the local clock.
	silentSince map[uuid.UUID]time.Time
	observedAt  time.Time
}

// outageGap is the time between two observations that is taken for an outage.
const outageGap = pg.LiveWithin / 3

// NewUpgrade takes the function that tells whether a broker has shut down.
func NewUpgrade(hasLeft func(ctx context.Context, startID uuid.UUID) (bool, error)) *Upgrade {
	return &Upgrade{hasLeft: hasLeft, silentSince: map[uuid.UUID]time.Time{}}
}

// Observe takes the live rows of the registry every few seconds, and reports whether no earlier broker remains.
func (u *Upgrade) Observe(ctx context.Context, live []pg.Broker, now time.Time) (bool, error) {
	if now.Sub(u.observedAt) > outageGap {
		for id := range u.silentSince {
			u.silentSince[id] = now
		}
	}
	u.observedAt = now

	listed := map[uuid.UUID]bool{}
	for _, broker := range live {
		listed[broker.StartID] = true
		u.note(broker, now)
	}

	for id, since := range u.silentSince {
		if listed[id] {
			continue
		}
		left, err := u.hasLeft(ctx, id)
		if err != nil {
			return false, err
		}
		if left || now.Sub(since) > pg.LiveWithin {
			delete(u.silentSince, id)
		}
	}
	return len(u.silentSince) == 0, nil
}

// note records the heartbeat of an earlier broker. A row that was deleted comes back without its address at first.
func (u *Upgrade) note(broker pg.Broker, now time.Time) {
	since, known := u.silentSince[broker.StartID]
	earlier := known || broker.Kafka != "" && broker.Build.Knows < upgradedStep
	heard := now.Add(-max(broker.SeenAgo, 0))
	if earlier && heard.After(since) {
		u.silentSince[broker.StartID] = heard
	}
}
