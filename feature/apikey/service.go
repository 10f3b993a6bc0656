package apikey

import (
	"context"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/feature/apikey/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/keyset"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	pollEvery = time.Second
	// pollGap is the shortest time between two polls. It keeps unknown keys from flooding the database.
	pollGap = 200 * time.Millisecond
	// maxPollWait is how long a request waits for a poll.
	maxPollWait = time.Second
	// markTimeout gives up on a connection that has stopped responding, and loadTimeout allows for the most keys.
	markTimeout = 2 * time.Second
	loadTimeout = 30 * time.Second
)

// Service keeps one broker's copy of the keys current. Call Load, and then Run and RecordUses.
type Service struct {
	db     *pg.DB
	logger *zap.Logger
	// tellPeers sends a hint about a new version.
	tellPeers func(version int64)

	keys keyset.Set
	// loaded is the mark of keys; nil before the first load.
	loaded atomic.Pointer[store.Mark]
	hurry  chan struct{}
	// nextPoll is closed when a poll that has not begun yet ends.
	nextPoll atomic.Pointer[chan struct{}]
	failing  atomic.Bool
}

// New returns a service whose keys are not loaded. tellPeers is called after each change and must not block.
func New(db *pg.DB, logger *zap.Logger, tellPeers func(version int64)) *Service {
	s := &Service{db: db, logger: logger, tellPeers: tellPeers, hurry: make(chan struct{}, 1)}
	s.keys.Refresh = s.awaitPoll
	s.nextPoll.Store(new(make(chan struct{})))
	return s
}

// Count returns the number of stored keys.
func Count(ctx context.Context, db *pg.DB) (int64, error) {
	mark, err := store.ReadMark(ctx, db)
	return mark.Keys, err
}

// Keys returns the copy that requests are checked against.
func (s *Service) Keys() *keyset.Set { return &s.keys }

// Admin returns an Admin whose changes are announced to the brokers.
func (s *Service) Admin(scope Scope) *Admin { return &Admin{db: s.db, scope: scope, service: s} }

// Hint brings the next poll forward, unless the broker has that version. Zero stands for an unknown version.
func (s *Service) Hint(version int64) {
	loaded := s.loaded.Load()
	if loaded == nil || version == 0 || version != loaded.Version {
		chans.Signal(s.hurry)
	}
}

func (s *Service) announce(version int64) {
	s.Hint(version)
	s.tellPeers(version)
}

// awaitPoll waits for a poll that begins after the call, except during an outage.
func (s *Service) awaitPoll(ctx context.Context) {
	if s.failing.Load() {
		return
	}

	polled := *s.nextPoll.Load()
	chans.Signal(s.hurry)
	select {
	case <-polled:
	case <-ctx.Done():
	case <-time.After(maxPollWait):
	}
}

// Run polls until the context ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-s.hurry:
		case <-time.After(pollEvery - pollGap):
		}

		polled := s.nextPoll.Swap(new(make(chan struct{})))
		s.report(ctx, s.poll(ctx))
		close(*polled)
		_ = retry.Sleep(ctx, pollGap) // the select notices the end
	}
}

// report logs the first of a series of failures.
func (s *Service) report(ctx context.Context, err error) {
	wasFailing := s.failing.Swap(err != nil)
	if err != nil && !wasFailing && ctx.Err() == nil {
		s.logger.Warn("API keys cannot be read; the last ones stay valid", zap.String("code", "WG0049"), zap.Error(err))
	}
}

func (s *Service) poll(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, markTimeout)
	defer cancel()
	mark, err := store.ReadMark(limited, s.db)
	if err != nil {
		return err
	}

	if loaded := s.loaded.Load(); loaded != nil && *loaded == mark {
		return nil
	}
	return s.Load(ctx)
}

// Load reads all keys. It must not be called while Run runs.
func (s *Service) Load(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), loadTimeout)
	defer cancel()

	// The mark is read first, so a change between the two statements causes another load.
	mark, err := store.ReadMark(ctx, s.db)
	if err != nil {
		return err
	}
	rows, err := store.All(ctx, s.db)
	if err != nil {
		return err
	}

	s.keys.Replace(secretsOf(rows))
	mark.Keys = int64(len(rows))
	before := s.loaded.Swap(&mark)
	if before != nil && mark.Version < before.Version {
		s.logger.Warn("API keys went back to an earlier state; revoked keys may be valid again",
			zap.String("code", "WG0051"), zap.Time("last_change", time.UnixMicro(mark.Version)))
	}
	return nil
}

func secretsOf(rows []*store.Key) map[keyset.Hash]keyset.Key {
	secrets := make(map[keyset.Hash]keyset.Key, len(rows))
	for _, row := range rows {
		grants, _ := grant.Parse(row.Grants) // those of a later release allow nothing here
		key := keyset.Key{ID: row.ID, Name: row.Name, Tenant: tenantOf(row), Role: row.Role, Grants: grants}

		newest := store.Retiring{Hash: row.Hash, Until: orZero(row.ExpiresAt)}
		for _, secret := range append(row.Retiring, newest) {
			var hash keyset.Hash
			copy(hash[:], secret.Hash)
			key.Until = secret.Until
			secrets[hash] = key
		}
	}
	return secrets
}
