// Package store holds the SQL that writes and deletes idle periods. It needs schema step 27.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/tally"
	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// State is what stays the same during a period: a queue's waiting pops, or a worker in a group.
type State struct {
	// Group has no name for waiting pops.
	Group tally.Group
	// Parked counts those pops.
	Parked int64
	// Worker is set if the group has a name.
	Worker tally.Worker
}

// Period is one that begins.
type Period struct {
	State
	// Number is unique within the run.
	Number int64
	// EmptyPerMinute is the expected rate of empty pops.
	EmptyPerMinute float64
}

// Update is one write of a run.
type Update struct {
	// Run is its ID, and IsFirst says that it has no row yet.
	Run     uuid.UUID
	IsFirst bool
	// Broker is the writer's name.
	Broker string
	// Lifetime is the time within which the next write must follow.
	Lifetime time.Duration
	// Begun are the new periods.
	Begun []Period
	// Ended has the numbers of those that are over, and EmptyPops the total of each.
	Ended, EmptyPops []int64
}

// Write stores the update in one transaction. It stores nothing if the run cannot go on.
func Write(ctx context.Context, db *pg.DB, u Update) (stored bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		err := tx.QueryRow(ctx, sql("hold_run"), u.Run, u.IsFirst).Scan(&stored)
		if err != nil || !stored {
			return err
		}

		batch := &pgx.Batch{}
		if len(u.Ended) > 0 {
			batch.Queue(sql("end_periods"), u.Run, u.Ended, u.EmptyPops)
		}
		if len(u.Begun) > 0 {
			queueBegun(batch, u)
		}
		batch.Queue(sql("renew_run"), u.Run, u.Lifetime.Seconds())
		return tx.SendBatch(ctx, batch).Close()
	})
	return stored && err == nil, err
}

func queueBegun(batch *pgx.Batch, u Update) {
	var numbers, queues, parked []int64
	var rates []float64
	var groups, names, hosts, clients, subjects []string
	for _, p := range u.Begun {
		numbers = append(numbers, p.Number)
		queues = append(queues, p.Group.Queue)
		parked = append(parked, p.Parked)
		rates = append(rates, p.EmptyPerMinute)
		groups = append(groups, p.Group.Name)
		names = append(names, p.Worker.Name)
		hosts = append(hosts, p.Worker.Host)
		clients = append(clients, p.Worker.Client)
		subjects = append(subjects, p.Worker.Subject)
	}
	batch.Queue(sql("begin_periods"), u.Run, u.Broker, numbers, queues, parked, rates,
		groups, names, hosts, clients, subjects)
}

// Expire ends some periods of runs that have expired, or else deletes some that are older than their kind is kept.
func Expire(ctx context.Context, fenced *pg.Fenced, brief, long time.Duration) (rows int64, more bool, err error) {
	const batch = 2000
	rows, err = fenced.Exec(ctx, sql("end_runs"), batch)
	if err != nil || rows > 0 {
		return rows, err == nil, err
	}
	return sweep.Run(ctx, fenced, sql("expire_periods"), batch, brief.Seconds(), long.Seconds())
}
