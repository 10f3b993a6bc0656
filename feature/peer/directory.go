package peer

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/internal/lib/retry"
	pgcluster "waggle/pg/cluster"
)

const (
	// refreshEvery limits the readings that requests can cause.
	refreshEvery = 100 * time.Millisecond
	// forgetAfter is how long a trusted broker may be missing from the registry.
	forgetAfter = 30 * time.Second
	// outageAfter is the time between two readings that counts as an outage. Brokers read every 5 s.
	outageAfter = 15 * time.Second
)

// Registry is what a Directory reads. cluster.Listing implements it.
type Registry interface {
	ListedBrokers(ctx context.Context) ([]pgcluster.ListedBroker, error)
	PrimarySince(ctx context.Context, self uuid.UUID) (time.Time, error)
}

// Directory tracks which brokers use this broker's database. It reads the registry only when it is asked to, and is
// safe for concurrent use.
type Directory struct {
	registry      Registry
	cluster, self uuid.UUID
	// entries is replaced by each reading.
	entries atomic.Pointer[entries]

	reading     chan struct{} // a lock that guards what follows
	attemptedAt time.Time     // when the last reading began
	healthyAt   time.Time     // when a reading last listed this broker
}

type entries map[uuid.UUID]entry

// entry is the last row of a broker, and what follows from its rows so far.
type entry struct {
	pgcluster.ListedBroker
	trusted bool
	// primarySince identifies the server on which a pending row was read.
	primarySince time.Time
	// changedAt is when a reading last showed a new heartbeat, and expires is when a missing broker is forgotten.
	// Both are by this broker's clock.
	changedAt, expires time.Time
}

// NewDirectory returns an empty directory for the broker with the start ID self.
func NewDirectory(registry Registry, cluster, self uuid.UUID) *Directory {
	d := &Directory{registry: registry, cluster: cluster, self: self, reading: make(chan struct{}, 1)}
	d.entries.Store(&entries{})
	return d
}

// Trusts reports whether the broker is known to use this database. It does not block.
func (d *Directory) Trusts(startID uuid.UUID) bool { return d.current()[startID].trusted }

// Read reads the registry, and returns the rows of trusted brokers.
func (d *Directory) Read(ctx context.Context) ([]pgcluster.ListedBroker, error) {
	if err := d.lock(ctx); err != nil {
		return nil, err
	}
	defer d.unlock()

	return d.read(ctx)
}

// Refresh waits for a reading that begins after the call. Concurrent calls share one. If it fails, the directory stays
// as it was.
func (d *Directory) Refresh(ctx context.Context) {
	called := time.Now()
	if d.lock(ctx) != nil {
		return
	}
	defer d.unlock()

	if d.attemptedAt.After(called) {
		return
	}
	if retry.Sleep(ctx, max(0, refreshEvery-time.Since(d.attemptedAt))) != nil {
		return
	}

	// Other calls rely on this reading, so it outlasts its caller.
	shared, cancel := context.WithTimeout(context.WithoutCancel(ctx), senderTimeout)
	defer cancel()
	_, _ = d.read(shared) // the heartbeat reports outages
}

func (d *Directory) current() entries { return *d.entries.Load() }

func (d *Directory) lock(ctx context.Context) error {
	select {
	case d.reading <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *Directory) unlock() { <-d.reading }

func (d *Directory) read(ctx context.Context) ([]pgcluster.ListedBroker, error) {
	d.attemptedAt = time.Now()
	rows, err := d.registry.ListedBrokers(ctx)
	if err != nil {
		return nil, err
	}

	now, before := time.Now(), d.current()
	next := make(entries, len(rows))
	var trusted []pgcluster.ListedBroker
	var primarySince time.Time
	for _, row := range rows {
		e := before[row.StartID]
		e.trusted = e.trusted || row.StartID == d.self
		if !e.trusted {
			if row.Left {
				continue
			}
			if primarySince.IsZero() {
				if primarySince, err = d.registry.PrimarySince(ctx, d.self); err != nil {
					return nil, err
				}
			}
			e.trusted = e.writtenHere(row, primarySince)
			e.primarySince = primarySince
		}

		if !row.SeenAt.Equal(e.SeenAt) {
			e.changedAt = now
		}
		e.ListedBroker, e.expires = row, now.Add(forgetAfter)
		next[row.StartID] = e
		if e.trusted {
			trusted = append(trusted, row)
		}
	}

	d.keepMissing(before, next, now)
	d.entries.Store(&next)
	return trusted, nil
}

// writtenHere judges the latest row of a broker that is not trusted yet.
func (e *entry) writtenHere(row pgcluster.ListedBroker, primarySince time.Time) bool {
	if e.primarySince.Equal(primarySince) {
		// A mere change is not enough: the leader moves heartbeats back that lie in the future.
		return row.SeenAt.After(e.SeenAt)
	}
	return row.SeenAt.After(primarySince) && row.SeenAgo >= 0
}

// keepMissing adds the trusted brokers that a reading lacks, unless they have expired. After an outage all heartbeats
// are old, so each broker gets the full time again.
func (d *Directory) keepMissing(before, next entries, now time.Time) {
	outage := now.Sub(d.healthyAt) > outageAfter
	if _, listed := next[d.self]; listed {
		d.healthyAt = now
	}

	for startID, e := range before {
		if _, listed := next[startID]; listed || !e.trusted {
			continue
		}
		if outage {
			e.expires = now.Add(forgetAfter)
		}
		if now.Before(e.expires) {
			next[startID] = e
		}
	}
}

// at returns the trusted broker at a base URL. After a restart there are two, and the later heartbeat decides.
func (d *Directory) at(url string) (latest entry, found bool) {
	for _, e := range d.current() {
		if !e.trusted || e.HTTP != url {
			continue
		}
		sameReading := e.changedAt.Equal(latest.changedAt)
		if e.changedAt.After(latest.changedAt) || sameReading && e.SeenAt.After(latest.SeenAt) {
			latest, found = e, true
		}
	}
	return latest, found
}
