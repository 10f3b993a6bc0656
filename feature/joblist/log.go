package joblist

import (
	"context"
	"time"

	"waggle/broker/segment"
	"waggle/feature/job"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

const (
	// loadBytes bounds the bodies that are read together, apart from the last.
	loadBytes = 4 << 20
	// objectWait is how long one read waits for the object store. Jobs whose bodies have not arrived are unreadable.
	objectWait = 4 * time.Second
)

// logSource yields the messages of the log, newest first.
type logSource struct {
	scan  *scan
	order *segmentOrder
	// following are the segments after the current one, as far as their order is known.
	following []*listedSegment

	current *listedSegment
	// records is the decoded form of the current segment, if isReadable.
	records    segment.Segment
	isReadable bool
	last       entry
}

func (s *scan) openLog(ctx context.Context) (source, error) {
	order, err := s.openOrder(ctx)
	return &logSource{scan: s, order: order}, err
}

func (l *logSource) next(ctx context.Context) (*entry, error) {
	for {
		if offset, found := l.takeOffset(); found {
			l.read(offset)
			return &l.last, nil
		}
		if err := l.openNext(ctx); err != nil || l.current == nil {
			return nil, err
		}
	}
}

// takeOffset returns the highest offset of the current segment that is still wanted.
func (l *logSource) takeOffset() (offset int64, found bool) {
	if l.current == nil {
		return 0, false
	}

	p := l.current.of
	p.wanted = below(p.wanted, l.current.Base+int64(l.current.Count))
	if len(p.wanted) == 0 {
		return 0, false
	}
	last := &p.wanted[len(p.wanted)-1]
	if last.high <= l.current.Base {
		return 0, false
	}

	offset = last.high - 1
	p.wanted = below(p.wanted, offset)
	return offset, true
}

// read makes a message of the current segment the last entry.
func (l *logSource) read(offset int64) {
	l.last = entry{position: l.current.position}
	l.last.offset = offset

	p, index := l.current.of, int(offset-l.current.Base)
	switch {
	case l.current.Body == nil: // it was removed after it was listed
	case !l.isReadable:
		l.last.queue, l.last.owner = p.queue, p.owner
	case !l.records.Removed(index):
		record := l.records.Record(index)
		l.last.queue, l.last.id, l.last.isReadable = p.queue, record.ID, true
		l.last.message = job.Message{Metadata: record.Metadata, Payload: record.Payload}
	}
}

// openNext decodes the next segment. At the end, there is no current one.
func (l *logSource) openNext(ctx context.Context) (err error) {
	if l.current != nil {
		l.current.Body = nil
		l.current = nil
	}
	if len(l.following) == 0 {
		l.following, err = l.order.take(ctx)
		if len(l.following) == 0 {
			return err
		}
	}
	if l.following[0].needsLoad() {
		if err := l.load(ctx); err != nil {
			return err
		}
	}

	l.current, l.following = l.following[0], l.following[1:]
	var opener segment.Opener
	if segment.IsSealed(l.current.Body) {
		opener = l.scan.jobs.Env().Keys.Segment(l.current.of.queue.ID, l.current.partition)
	}
	l.records, err = segment.Open(l.current.Format, l.current.Count, l.current.Body, opener)
	l.isReadable = err == nil && l.records.Len() >= l.current.Count
	return nil
}

func (s *listedSegment) needsLoad() bool { return s.Body == nil && !s.isLoaded }

// load reads the bodies of the following segments. The batches grow with the scan, so that a list with many matches
// reads little. A reference that cannot be resolved stays, and does not decode.
func (l *logSource) load(ctx context.Context) error {
	if err := l.scan.mayRead(); err != nil {
		return err
	}

	var batch []*listedSegment
	var places []pg.Place
	var jobs, size int
	for _, next := range l.following {
		jobs += next.Count
		if next.needsLoad() {
			size += next.Bytes
			batch = append(batch, next)
			places = append(places, pg.Place{Partition: next.partition, Base: next.Base})
		}
		if jobs >= max(l.scan.query.Limit, l.scan.examined) || size >= loadBytes {
			break
		}
	}
	stored, err := l.scan.db.ReadSegments(ctx, places)
	if err != nil {
		return err
	}

	bodies := make([]*[]byte, len(batch))
	for i, next := range batch {
		next.Format, next.Body, next.isLoaded = stored[i].Format, stored[i].Body, true
		bodies[i] = &next.Body
	}
	ctx, cancel := context.WithTimeout(ctx, objectWait)
	defer cancel()
	l.scan.objects.Resolve(ctx, bodies, objectread.Random)
	return nil
}
