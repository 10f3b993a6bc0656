// Package audittrail logs, stores, lists and expires the changes that package audit reports.
//
// Most entries are stored by the transaction of their change. The others are logged first and then stored. If that
// fails, they wait in memory for the database. docs/operate/audit.md lists the guarantee of each action.
package audittrail

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"waggle/feature/audittrail/store"
	"waggle/internal/domain/audit"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// DefaultRetention is that of --audit-retention.
	DefaultRetention = 90 * 24 * time.Hour

	// saveTimeout bounds one attempt to store an entry, and so the delay of a response.
	saveTimeout = 2 * time.Second
	// retryEvery spaces those attempts.
	retryEvery = time.Second
	// maxBacklog bounds the entries that wait for the database. Each has less than 64 KiB.
	maxBacklog = 256
)

var errBacklogFull = errors.New("too many entries are waiting for the database")

// Service is a broker's audit trail. It is safe for concurrent use.
type Service struct {
	recorder recorder
	db       *pg.DB
	backlog  chan store.Entry
}

// New returns a service. Call Run too.
func New(db *pg.DB, logger *zap.Logger) *Service {
	s := &Service{db: db, backlog: make(chan store.Entry, maxBacklog)}
	s.recorder = recorder{logger: logger, save: s.save}
	return s
}

// Trail returns what audit.WithActor takes. It is nil for a nil service.
func (s *Service) Trail() audit.Trail {
	if s == nil {
		return nil
	}
	return &s.recorder
}

// Run stores the entries that wait for the database. When ctx ends, it makes a last attempt.
func (s *Service) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			s.flush()
			return nil
		case entry := <-s.backlog:
			if s.persist(ctx, entry) != nil {
				s.flush(entry)
				return nil
			}
		}
	}
}

// Expire is one batch of the leader's job. A retention of zero keeps all entries.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced, retention time.Duration) (int64, bool, error) {
	if retention == 0 {
		return 0, false, nil
	}
	return store.Expire(ctx, fenced, retention)
}

// save does not make a request wait for a database that other entries are already waiting for.
func (s *Service) save(entry store.Entry) {
	if len(s.backlog) == 0 {
		err := s.insert(context.Background(), entry)
		if err == nil {
			return
		}
		s.recorder.logger.Warn("audit entry delayed", zap.String("code", "WG0542"), zap.Error(err))
	}

	select {
	case s.backlog <- entry:
	default:
		s.recorder.logLost(entry, errBacklogFull)
	}
}

// persist fails only when ctx ends. The entry's ID makes it safe to repeat a commit whose outcome is unknown.
func (s *Service) persist(ctx context.Context, entry store.Entry) error {
	for s.insert(ctx, entry) != nil {
		if err := retry.Sleep(ctx, retryEvery); err != nil {
			return err
		}
	}
	return nil
}

// flush stores the given entries and the backlog, or logs them as lost.
func (s *Service) flush(entries ...store.Entry) {
	for range len(s.backlog) {
		entries = append(entries, <-s.backlog)
	}
	if len(entries) == 0 {
		return
	}

	if err := s.insert(context.Background(), entries...); err != nil {
		for _, entry := range entries {
			s.recorder.logLost(entry, err)
		}
	}
}

func (s *Service) insert(ctx context.Context, entries ...store.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	return s.db.Write(ctx, func(tx pg.Tx) error { return store.Insert(ctx, tx, entries...) })
}
