package tiering

import (
	"cmp"
	"context"
	"slices"

	"waggle/feature/tiering/store"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

const (
	maxObjectSize = 16 << 20
	minBodySize   = objectref.MaxSize + 1
	// maxPlanRows bounds the segments that a plan passes. The smallest bodies still fill an object.
	maxPlanRows = maxObjectSize / minBodySize

	// One statement reads firstRows segments of each of planPartitions partitions, or laterRows of a single one.
	planPartitions, firstRows, laterRows = 128, 16, 512
)

// plan is the contents of one object. It takes all that is due in a partition before it goes to the next one, so that
// a consumer finds long runs.
type plan struct {
	rules rules
	limit int64

	bodies []store.Candidate
	size   int64
	rows   int
	isFull bool
	// progress holds once all bodies have moved.
	progress []store.Progress
}

func newPlan(ctx context.Context, db *pg.DB, q queue, limit int64) (*plan, error) {
	due, err := store.DuePartitions(ctx, db, q.ID, q.age(), maxPlanRows)
	if err != nil {
		return nil, err
	}

	p := &plan{rules: q.rules, limit: limit}
	for partitions := range slices.Chunk(due, planPartitions) {
		if err := p.addPartitions(ctx, db, partitions); err != nil {
			return nil, err
		}
		if p.isFull {
			break
		}
	}

	slices.SortStableFunc(p.bodies, func(a, b store.Candidate) int { return cmp.Compare(a.Partition, b.Partition) })
	return p, nil
}

func (p *plan) addPartitions(ctx context.Context, db *pg.DB, partitions []store.Progress) error {
	first, err := store.Candidates(ctx, db, partitions, firstRows)
	if err != nil {
		return err
	}

	for _, at := range partitions {
		hasMore := p.add(&at, first[at.Partition]) == firstRows
		for hasMore {
			later, err := store.Candidates(ctx, db, []store.Progress{at}, laterRows)
			if err != nil {
				return err
			}
			hasMore = p.add(&at, later[at.Partition]) == laterRows
		}

		p.progress = append(p.progress, at)
		if p.isFull {
			break
		}
	}
	return nil
}

// add passes segments until one is too young or the object is full, and returns their number.
func (p *plan) add(at *store.Progress, segments []store.Candidate) int {
	for i, c := range segments {
		if c.Age < p.rules.age() {
			return i
		}
		if p.rows == maxPlanRows || p.size > 0 && p.size+c.Size > p.limit {
			p.isFull = true
			return i
		}

		switch {
		case c.Size < minBodySize:
		case p.rules.expiresSoon(c):
			at.SkippedTo = c.Next
		default:
			p.bodies = append(p.bodies, c)
			p.size += c.Size
		}
		p.rows++
		at.Next = c.Next
	}
	return len(segments)
}

// progressAfter stops each partition at its first body that has not moved, for the next plan to look at again.
func (p *plan) progressAfter(moved map[store.Key]bool) []store.Progress {
	stops := map[int64]int64{}
	for _, body := range slices.Backward(p.bodies) {
		if !moved[body.Key] {
			stops[body.Partition] = body.Base
		}
	}

	progress := slices.Clone(p.progress)
	for i, at := range progress {
		if stop, found := stops[at.Partition]; found {
			progress[i].Next = stop
		}
	}
	return progress
}
