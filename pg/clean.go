package pg

import (
	"context"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg/internal/agenda"
)

const (
	cleanPage = 1000
	// cleanTogether bounds the partitions that one transaction takes away.
	cleanTogether = 100
)

// Partitions takes away partitions that were emptied by retention and not written to for long. One Partitions serves one
// reign: it remembers how far it has come.
type Partitions struct {
	fenced *Fenced
	at     int64
	page   walkSize
	agenda *agenda.Agenda
	// failures belong to single partitions, which have their turn again in the next round.
	failures walkFailures
}

// Partitions begins with the first partition.
func (f *Fenced) Partitions() *Partitions {
	return &Partitions{fenced: f, page: walkSize{cleanPage, cleanPage}, agenda: f.changes.Agenda("partitions")}
}

// Clean looks at the next page of partitions and takes those away that are empty and were not written to for idle. rows counts
// them. A push that comes later makes the partition anew, under another id and from offset 0; one that is under way wins.
// more is false after the last page; the next call begins again.
func (p *Partitions) Clean(ctx context.Context, idle time.Duration) (rows int64, more bool, err error) {
	var found []int64
	var last, seen int64
	var waits agenda.Waits
	page := p.agenda.Next(p.at, p.page.now)
	err = p.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		return tx.QueryRow(ctx, statement("clean_pick"), p.at, page.Walk, idle.Seconds(), page.Listed).
			Scan(&found, &last, &seen, &waits)
	})
	if err != nil {
		p.agenda.Reset()
	}
	if p.page.shrink(ctx, err) {
		return 0, true, nil
	}
	if err != nil {
		err = fmt.Errorf("find idle partitions: %w", err)
		if p.at, err = p.fenced.db.goPast(ctx, &p.failures, "walk_past", p.at, err); err != nil {
			return 0, false, err
		}
		if p.at == 0 {
			return 0, false, p.failures.end()
		}
		return 0, true, nil
	}

	more = seen == int64(page.Walk)
	p.agenda.Record(waits, !more)
	for together := cleanTogether; len(found) > 0; {
		batch := found[:min(len(found), together)]
		taken, err := p.take(ctx, batch, idle)
		rows += taken
		if len(batch) > 1 && ctx.Err() == nil && StatementTimedOut(err) {
			together = len(batch) / 2
			continue
		}
		if err != nil && (!StatementTimedOut(err) || !p.failures.pass(ctx, err)) {
			return rows, false, fmt.Errorf("delete idle partitions: %w", err)
		}
		found = found[len(batch):]
		if !page.Planned {
			p.at = batch[len(batch)-1]
		}
	}
	p.page.grow()
	p.at = last
	if !more {
		p.at = 0
	}
	if page.Planned {
		more = page.More
	}
	if !more {
		return rows, false, p.failures.end()
	}
	return rows, true, nil
}

func (p *Partitions) take(ctx context.Context, batch []int64, idle time.Duration) (taken int64, err error) {
	err = p.fenced.Do(ctx, func(ctx context.Context, tx pgx.Tx) error {
		held, err := Collect(ctx, tx, pgx.RowTo[int64], statement("clean_lock"), batch)
		if err != nil {
			return err
		}
		if held, err = withoutReplays(ctx, tx, held); err != nil || len(held) == 0 {
			return err
		}
		if _, err := tx.Exec(ctx, statement("statistics_lock"), held); err != nil {
			return err
		}
		return tx.QueryRow(ctx, statement("clean_take"), held, idle.Seconds()).Scan(&taken)
	})
	return taken, err
}

// CleanDeadLetters deletes dead letters that are older than the option deadLetterRetentionSeconds of their queue says, or else
// than after, zero for never; a batch at a time.
func (f *Fenced) CleanDeadLetters(ctx context.Context, after time.Duration) (rows int64, more bool, err error) {
	return f.sweep(ctx, "job_clean_letters", after)
}
