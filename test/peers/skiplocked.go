package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// skipLocked is the queue that everybody writes first: a table, and consumers that skip what others have locked.
type skipLocked struct {
	postgres *postgres
	pool     *pgxpool.Pool
	// lease has messages taken for a time and deleted after the work, as pgmq does. Otherwise the transaction that deletes them stays
	// open during the work: cheaper, but it occupies a connection and holds back vacuum for as long as the work takes.
	lease bool
}

func (s *skipLocked) name() string {
	if s.lease {
		return "skip-locked-lease"
	}
	return "skip-locked"
}

func (s *skipLocked) settings() string {
	if s.lease {
		return "the same, but rows are claimed with a visibility timeout as in pgmq and deleted after processing; pages have space for a second version of each row"
	}
	return fmt.Sprintf("a table; one insert per batch; deletes the rows from select for update skip locked limit %d, in a transaction held open during processing; "+
		"a consumer sleeps for %d ms after a partial batch; keys are hashed into a column, with one value per consumer; PostgreSQL: %s",
		fetch, rest.Milliseconds(), postgresSettings)
}

func (s *skipLocked) start(ctx context.Context, _ string) (err error) {
	s.pool, err = s.postgres.database(ctx, "skiplocked")
	return err
}

func (s *skipLocked) stop() {
	s.pool.Close()
	s.postgres.drop("skiplocked")
}

func (s *skipLocked) pids() []int { return []int{s.postgres.pid} }

func (s *skipLocked) consumers(w work) int {
	switch {
	case w.keys == 0:
		return 2 // more of them spend their time skipping
	case s.lease:
		return 0 // what follows a message whose consumer has died is given to others
	}
	return w.queues()
}

func (s *skipLocked) topic(ctx context.Context, w work) (topic, error) {
	columns, fillfactor := "queue int not null, id bigserial, payload bytea not null, primary key (queue, id)", 100
	if s.lease {
		// An index on the time would be written with each lease. Without one the new version of a row needs only a place on its page.
		columns, fillfactor = columns+", visible_at timestamptz not null default now(), attempts int not null default 0", 50
	}
	_, err := s.pool.Exec(ctx, fmt.Sprintf("drop table if exists jobs; create table jobs (%s) with (fillfactor = %d)", columns, fillfactor))
	return &skipLockedTopic{s.pool, s.lease, w.queues()}, err
}

type skipLockedTopic struct {
	pool   *pgxpool.Pool
	lease  bool
	queues int
}

func (t *skipLockedTopic) producer(context.Context) (func(context.Context, []message) error, error) {
	return func(ctx context.Context, batch []message) error {
		queues, payloads := make([]int, len(batch)), make([][]byte, len(batch))
		for i, m := range batch {
			queues[i], payloads[i] = m.key%t.queues, m.payload
		}
		_, err := t.pool.Exec(ctx, "insert into jobs (queue, payload) select * from unnest($1::int[], $2::bytea[])", queues, payloads)
		return err
	}, nil
}

func (t *skipLockedTopic) consume(ctx context.Context, worker int, handle func([][]byte)) error {
	work := t.workInTransaction
	if t.lease {
		work = t.workUnderLease
	}
	for ctx.Err() == nil {
		n, err := work(context.WithoutCancel(ctx), worker%t.queues, handle)
		if err != nil {
			return err
		}
		if n < fetch {
			sleep(ctx, rest)
		}
	}
	return nil
}

func (t *skipLockedTopic) workInTransaction(ctx context.Context, queue int, handle func([][]byte)) (n int, err error) {
	err = pgx.BeginFunc(ctx, t.pool, func(tx pgx.Tx) error {
		rows, err := tx.Query(ctx, `with taken as (delete from jobs where ctid = any (array(
				select ctid from jobs where queue = $1 order by id limit $2 for update skip locked)) returning id, payload)
			select payload from taken order by id`, queue, fetch)
		if err != nil {
			return err
		}
		payloads, err := pgx.CollectRows(rows, pgx.RowTo[[]byte])
		if n = len(payloads); n > 0 {
			handle(payloads)
		}
		return err
	})
	return n, err
}

func (t *skipLockedTopic) workUnderLease(ctx context.Context, queue int, handle func([][]byte)) (int, error) {
	rows, err := t.pool.Query(ctx, `update jobs set visible_at = now() + interval '1 minute', attempts = attempts + 1
		where ctid = any (array(select ctid from jobs where queue = $1 and visible_at <= now() order by id limit $2 for update skip locked))
		returning id, payload`, queue, fetch)
	if err != nil {
		return 0, err
	}
	var ids []int64
	var payloads [][]byte
	var id int64
	var payload []byte
	if _, err := pgx.ForEachRow(rows, []any{&id, &payload}, func() error {
		ids, payloads = append(ids, id), append(payloads, payload)
		payload = nil
		return nil
	}); err != nil || len(ids) == 0 {
		return 0, err
	}
	handle(payloads)
	_, err = t.pool.Exec(ctx, "delete from jobs where queue = $1 and id = any ($2)", queue, ids)
	return len(ids), err
}

func (t *skipLockedTopic) close() {}
