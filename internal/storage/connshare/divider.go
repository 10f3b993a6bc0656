package connshare

import (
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
	censusTimeout   = 5 * time.Second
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

	mu     sync.Mutex // guards the rest
	census *Census    // nil before the first Refresh
	leads  bool
}

// NewDivider returns a Divider that sets no limit until its first Refresh.
func NewDivider(db Database, logger *zap.Logger) *Divider {
	return &Divider{db: db, logger: logger, changed: make(chan struct{}, 1)}
}

// Run refreshes the share until ctx ends. The last share stays in force while the database is unavailable.
func (d *Divider) Run(ctx context.Context) error {
	interval := refreshInterval
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.changed:
		case <-time.After(interval):
		}

		interval = refreshInterval
		if err := d.Refresh(ctx); err != nil {
			d.logger.Debug("connection share not refreshed", zap.Error(err))
			interval = retryInterval
		}
	}
}

// PeersChanged makes Run refresh the share. It does not wait.
func (d *Divider) PeersChanged() { chans.Signal(d.changed) }

// Refresh reads a census and applies it. It must not be called beside Run.
func (d *Divider) Refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, censusTimeout)
	defer cancel()
	census, err := d.db.ConnectionCensus(ctx)
	if err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.reportFit(census)
	d.census = &census
	d.apply()
	return nil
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
