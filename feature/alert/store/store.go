// Package store holds the queries of alerts. Their state and the brokers' reports are JSON documents in waggle.setting.
package store

import (
	"context"
	"embed"
	"errors"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// ErrStateChanged means that another transaction has written the state since it was read.
var ErrStateChanged = errors.New("the state of the alerts has changed since it was read")

// ReadState returns the server's time and the stored state, which is nil before the first write.
func ReadState(ctx context.Context, db *pg.DB) (now time.Time, state []byte, err error) {
	type row struct {
		Now   time.Time
		State []byte
	}

	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[row], sql("state_read"))
	if err != nil {
		return time.Time{}, nil, err
	}
	return rows[0].Now, rows[0].State, nil
}

// WriteState replaces the state if its member "revision" still has the given value, or returns ErrStateChanged.
func WriteState(ctx context.Context, tx pg.Tx, state []byte, revision int64) error {
	written, err := tx.Exec(ctx, sql("state_write"), string(state), revision)
	if err != nil {
		return err
	}
	if written.RowsAffected() == 0 {
		return ErrStateChanged
	}
	return nil
}

// WriteReport stores a broker's report.
func WriteReport(ctx context.Context, db *pg.DB, startID uuid.UUID, report []byte) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		_, err := tx.Exec(ctx, sql("report_write"), startID.String(), string(report))
		return err
	})
}

// CleanReports deletes the reports of brokers that the registry has forgotten.
func CleanReports(ctx context.Context, fenced *pg.Fenced) error {
	_, err := fenced.Exec(ctx, sql("report_clean"))
	return err
}

// PeerSettings returns the member "settings" of the newest current report that has one, or nil.
func PeerSettings(ctx context.Context, db *pg.DB) ([]byte, error) {
	found, err := pg.Read(ctx, db, pgx.RowTo[[]byte], sql("peer_settings"))
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Broker is a row of the registry with the report of that process.
type Broker struct {
	StartID   uuid.UUID
	Name, URL string
	// Left is true after a clean shutdown.
	Left      bool
	StartedAt time.Time
	SeenAgo   time.Duration
	// Report is nil if the broker has written none.
	Report    []byte
	ReportAge time.Duration
}

// Brokers returns the most recently seen brokers, newest first.
func Brokers(ctx context.Context, db *pg.DB, limit int) ([]Broker, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Broker], sql("brokers"), limit)
}

// LetterCount is the number of a group's dead letters within one page.
type LetterCount struct {
	// Tenant and Queue are nil if the queue has been deleted.
	Tenant *uuid.UUID
	Queue  *string
	Group  string
	// Letters is the count, and LastID the highest ID among them.
	Letters, LastID int64
}

// DeadLetters counts a page of the dead letters of all tenants, in the order of their IDs.
func DeadLetters(ctx context.Context, db *pg.DB, afterID int64, limit int) ([]LetterCount, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[LetterCount], sql("dead_letters"), afterID, limit)
}

// Survey is the result of SurveyQueues.
type Survey struct {
	Queues []int64
	// Last precedes the next page, and is 0 after the last one.
	Last int64
}

// SurveyQueues returns the IDs of a page of queues, of those with unfinished messages, and of the named ones.
func SurveyQueues(ctx context.Context, db *pg.DB, afterID int64, limit int, named []pg.QueueName) (Survey, error) {
	tenants, names := make([]uuid.UUID, len(named)), make([]string, len(named))
	for i, queue := range named {
		tenants[i], names[i] = queue.Tenant, queue.Name
	}

	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Survey], sql("survey_queues"), afterID, limit, tenants, names)
	if err != nil {
		return Survey{}, err
	}
	return rows[0], nil
}

// TimerCount is the number of a queue's dead timers.
type TimerCount struct {
	Tenant uuid.UUID
	Queue  string
	Timers int64
}

// DeadTimers returns up to limit queues of all tenants that have dead timers. Each count stops at maxCount.
func DeadTimers(ctx context.Context, db *pg.DB, limit, maxCount int) ([]TimerCount, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[TimerCount], sql("dead_timers"), limit, maxCount)
}
