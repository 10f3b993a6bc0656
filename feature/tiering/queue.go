package tiering

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

const minLinger, maxLinger = 2 * time.Second, 5 * time.Minute

// retentionGrace is how long an expired body is left to retention. After that, something is holding it, and it moves.
const retentionGrace = time.Hour

// rules are the options that decide which bodies move. Their numbers are seconds.
type rules struct {
	Storage            string  `json:"storage"`
	TierAfter          float64 `json:"tierAfterSeconds"`
	RetentionEnabled   bool    `json:"retentionEnabled"`
	Retention          float64 `json:"retentionSeconds"`
	CompletedRetention float64 `json:"completedRetentionSeconds"`
	MaxWait            float64 `json:"maxWaitTimeSeconds"`
}

type queue struct {
	store.Queue
	rules
	// invalid is set if the options could not be decoded. No body moves then.
	invalid error
}

func readQueues(ctx context.Context, db *pg.DB) ([]queue, error) {
	rows, err := store.Queues(ctx, db)
	if err != nil {
		return nil, fmt.Errorf("list tiered queues: %w", err)
	}

	queues := make([]queue, len(rows))
	for i, row := range rows {
		queues[i].Queue = row
		queues[i].invalid = json.Unmarshal(row.Options, &queues[i].rules)
	}
	return queues, nil
}

func (r rules) isTiered() bool { return objectref.UsesStore(r.Storage) }

// age returns the age at which a body may move.
func (r rules) age() time.Duration {
	const century = 100 * 365 * 24 * 3600
	if r.TierAfter < 1 {
		return objectref.DefaultTierAfterSeconds * time.Second
	}
	return time.Duration(min(r.TierAfter, century)) * time.Second
}

// expiresSoon reports whether retention will remove a segment within that age from now.
func (r rules) expiresSoon(c store.Candidate) bool {
	reaches := func(limit float64) bool {
		remaining := limit - c.Age.Seconds()
		return limit > 0 && remaining <= r.age().Seconds() && remaining > -retentionGrace.Seconds()
	}
	switch {
	case r.RetentionEnabled && reaches(r.Retention):
		return true
	case c.Consumed:
		return r.RetentionEnabled && reaches(r.CompletedRetention)
	default:
		return reaches(r.MaxWait)
	}
}

// lag returns how long the oldest body is overdue. It lingers beyond its age first, so that a steady stream gives few
// objects with long runs.
func (q queue) lag() time.Duration {
	if !q.isTiered() {
		return 0
	}

	linger := min(max(q.age()/10, minLinger), maxLinger)
	return max(q.Waiting-q.age()-linger, 0)
}
