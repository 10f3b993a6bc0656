package connshare

import (
	"cmp"
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/internal/lib/chans"
)

const (
	// refreshInterval is how soon a changed limit is noticed. Changes of the registry do not wait for it.
	refreshInterval = time.Minute
	retryInterval   = time.Second
	// increaseDelay is how long a larger share must persist. After an outage, peers look dead until their heartbeats.
	increaseDelay = 10 * time.Second
	censusTimeout = 5 * time.Second
)

// Database is what a Divider needs of a broker's pools.
type Database interface {
	// ConnectionCensus reads the server's limit and the registry.
	ConnectionCensus(context.Context) (Census, error)
	// SetConnectionShare limits the broker's connections. It does not wait.
	SetConnectionShare(connections int)
}

// Divider keeps one broker within its share. It is safe for concurrent use.
type Divider struct {
	db      Database
	logger  *zap.Logger
	changed chan struct{}

	// Only Refresh and Run use these. interval is the time until the next refresh.
	interval time.Duration
	failing  bool
	// largerSince is when a pending increase was first seen, or zero.
	largerSince time.Time

	mu     sync.Mutex // guards the rest
	census *Census    // nil before the first Refresh
	leads  bool
}

// NewDivider returns a Divider that sets no limit until its first Refresh.
func NewDivider(db Database, logger *zap.Logger) *Divider {
	return &Divider{db: db, logger: logger, changed: make(chan struct{}, 1)}
}

// Run follows the first Refresh, and repeats it until ctx ends.
func (d *Divider) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.changed:
		case <-time.After(d.interval):
		}
		d.Refresh(ctx)
	}
}

// PeersChanged makes Run refresh the share. It does not wait.
func (d *Divider) PeersChanged() { chans.Signal(d.changed) }

// Refresh reads a census and applies it. After a failure the last share stays in force. It must not be called beside
// Run.
func (d *Divider) Refresh(ctx context.Context) {
	reading, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()
	census, err := d.db.ConnectionCensus(reading)
	if err != nil && !d.failing && ctx.Err() == nil {
		d.logger.Warn("connection share not updated", zap.String("code", "WG0121"), zap.Error(err))
	}
	d.failing = err != nil
	if d.failing {
		d.interval = retryInterval
		d.largerSince = time.Time{}
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.census != nil && census.Share(false) > d.census.Share(false) {
		d.largerSince = cmp.Or(d.largerSince, time.Now())
		d.interval = increaseDelay - time.Since(d.largerSince)
		if d.interval > 0 {
			return
		}
	}

	d.interval = refreshInterval
	d.largerSince = time.Time{}
	d.reportFit(census)
	d.census = &census
	d.apply()
}

// SetLeader says whether this broker leads, which entitles it to more connections.
func (d *Divider) SetLeader(leads bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leads = leads
	d.apply()
}

// Share returns this broker's share, or zero if it has none.
func (d *Divider) Share() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.census == nil {
		return 0
	}
	return d.census.Share(d.leads)
}

func (d *Divider) apply() {
	if d.census == nil {
		return
	}

	share := d.census.Share(d.leads)
	if d.leads {
		share = max(share-1, Minimum) // the outbox listens outside the pools
	}
	d.db.SetConnectionShare(share)
}

// reportFit logs when the brokers cease to fit, and when they fit again.
func (d *Divider) reportFit(next Census) {
	fitted := d.census == nil || d.census.Fits()
	switch {
	case fitted && !next.Fits():
		d.logger.Warn("the database allows too few connections for all brokers", zap.String("code", "WG0120"),
			zap.Int("allowed", next.Allowed), zap.Int("required", AllowedFor(next.Needed())),
			zap.String("remedy", "raise the connection limit, run fewer brokers, or use a pooler"))
	case !fitted && next.Fits():
		d.logger.Info("the database allows enough connections again")
	}
}
