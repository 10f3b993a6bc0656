package tiering

import (
	"context"
	"fmt"
	"slices"
	"time"

	"waggle/feature/tiering/store"
)

// Quiet partitions cost nothing, because the job follows the index of segments by time. It walks all partitions of a
// queue only at the start of a term, when the queue's rules change, and every walkEvery. That also finds what a step
// of the clock has hidden, and bodies that retention has not removed after all.
const (
	walkEvery = time.Hour
	// maxPages bounds the statements of each search in one round.
	maxPages = 16
)

// discover brings the progress rows up to date, and returns the queues. Each has a task.
func (m *Mover) discover(ctx context.Context) (queues []queue, more bool, err error) {
	queues, err = m.readQueues(ctx)
	if err != nil {
		return nil, false, err
	}
	tiered := m.updateTasks(queues)
	if err := m.prune(ctx); err != nil {
		return nil, false, fmt.Errorf("remove the progress of deleted partitions: %w", err)
	}
	if len(tiered) == 0 {
		m.discovered = time.Time{}
		return queues, false, nil
	}

	moreSegments, err := m.followAppends(ctx, tiered)
	if err != nil {
		return nil, false, fmt.Errorf("find new segments: %w", err)
	}
	walked, err := m.walk(ctx, tiered)
	if err != nil {
		return nil, false, fmt.Errorf("list partitions: %w", err)
	}
	if !walked {
		return queues, moreSegments, nil
	}

	// The walk has changed how long the queues have been waiting.
	queues, err = m.readQueues(ctx)
	isChanged := func(q queue) bool { return m.tasks[q.ID] == nil || m.tasks[q.ID].rules != q.rules }
	return slices.DeleteFunc(queues, isChanged), true, err
}

// updateTasks returns the IDs of the tiered queues.
func (m *Mover) updateTasks(queues []queue) (tiered []int64) {
	tasks := make(map[int64]*task, len(queues))
	for _, q := range queues {
		t := m.tasks[q.ID]
		if t == nil || t.rules != q.rules {
			t = &task{rules: q.rules}
		}
		tasks[q.ID] = t
		if q.isTiered() {
			tiered = append(tiered, q.ID)
		}
	}
	m.tasks = tasks
	return tiered
}

// followAppends never passes the safe point for good, because segments from then on may still commit.
func (m *Mover) followAppends(ctx context.Context, queues []int64) (more bool, err error) {
	safe, err := m.db.SafePoint(ctx)
	if err != nil {
		return false, err
	}
	if m.discovered.IsZero() || safe.Before(m.discovered) {
		m.discovered = safe
	}

	for range maxPages {
		next, err := store.Discover(ctx, m.fenced, queues, m.discovered)
		if err != nil {
			return false, err
		}
		if next == nil || next.After(safe) {
			m.discovered = safe
			return false, nil
		}
		m.discovered = *next
	}
	return true, nil
}

// walk reports whether any walk was due.
func (m *Mover) walk(ctx context.Context, queues []int64) (bool, error) {
	// Each round reads all queues, so the number of rounds must not grow with theirs.
	const rounds = 8
	limit := maxPages + len(queues)/rounds

	pages := 0
	for _, id := range queues {
		t := m.tasks[id]
		for ; pages < limit && time.Since(t.walkedAt) > walkEvery; pages++ {
			next, err := store.Walk(ctx, m.fenced, id, t.walkFrom)
			switch {
			case err != nil:
				return false, err
			case next != nil:
				t.walkFrom = *next
			default:
				t.walkFrom = ""
				t.walkedAt = time.Now()
			}
		}
	}
	return pages > 0, nil
}

func (m *Mover) prune(ctx context.Context) error {
	if time.Since(m.prunedAt) < walkEvery {
		return nil
	}
	next, err := store.Prune(ctx, m.fenced, m.prunedTo)
	if err != nil {
		return err
	}

	m.prunedTo = next
	if next == 0 {
		m.prunedAt = time.Now()
	}
	return nil
}
