package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// VersionCount is what a group has left of one schema version. Version 0 stands for messages without one.
type VersionCount struct {
	SchemaVersion uint32 `json:"schemaVersion"`
	Group         string `json:"consumerGroup"`
	Pending       int64  `json:"pending"`
	DeadLetters   int64  `json:"deadLetters"`
}

// VersionPage holds the counts for part of a queue. The totals are the sums over all pages.
type VersionPage struct {
	Versions []VersionCount `json:"versions"`
	// Next continues the scan. It is empty on the last page.
	Next string `json:"next,omitempty"`
}

// ErrBadCursor refuses a cursor that is not the Next of a VersionPage.
var ErrBadCursor = errors.New("cursor must be the next value of the previous response")

const (
	// versionScanTime is when a scan stops to return a page.
	versionScanTime = 2 * time.Second
	cursorFormat    = "%d.%d"
	// scanLetters takes the place of the partition once the log is done. Dead letters come last, so that a message that is
	// dead-lettered during the scan is not missed.
	scanLetters = -1
)

// Versions counts unconsumed messages and dead letters by schema version and group. It reads the messages, because an encrypted
// queue reveals its versions in no other way. It returns nil if there is no such queue.
func (r *Reader) Versions(ctx context.Context, tenant uuid.UUID, queue, cursor string) (*VersionPage, error) {
	return r.versions(ctx, tenant, queue, cursor, versionScanTime)
}

func (r *Reader) versions(ctx context.Context, tenant uuid.UUID, queue, cursor string, limit time.Duration) (*VersionPage, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	s := versionScan{reader: r, counts: map[versionKey]*VersionCount{}}
	if _, err := fmt.Sscanf(cmp.Or(cursor, "0.0"), cursorFormat, &s.partition, &s.offset); err != nil {
		return nil, ErrBadCursor
	}
	found, err := r.db.FindQueues(ctx, []pg.QueueName{{Tenant: tenant, Name: queue}})
	if err != nil {
		return nil, failed("find queue", err)
	}
	if len(found) == 0 {
		return nil, nil
	}
	s.queue = found[0].ID
	for began := time.Now(); ; {
		if err := s.step(ctx); err != nil {
			return nil, failed("count schema versions", err)
		}
		if s.done || time.Since(began) >= limit {
			return s.page(), nil
		}
	}
}

type versionKey struct {
	version uint32
	group   string
}

type versionScan struct {
	reader *Reader
	queue  int64
	// partition and offset are where the scan continues. Among dead letters, offset is the next ID.
	partition, offset int64
	// positions are those already read for partition and the ones after it.
	positions []store.GroupPosition
	counts    map[versionKey]*VersionCount
	done      bool
}

func (s *versionScan) count(version uint32, group string) *VersionCount {
	key := versionKey{version, group}
	if s.counts[key] == nil {
		s.counts[key] = &VersionCount{SchemaVersion: version, Group: group}
	}
	return s.counts[key]
}

// step counts one page of segments or dead letters.
func (s *versionScan) step(ctx context.Context) (err error) {
	if s.partition == scanLetters {
		return s.countLetters(ctx)
	}
	if len(s.positions) == 0 {
		if s.positions, err = store.GroupPositions(ctx, s.reader.db, s.queue, s.partition, queueMode); err != nil {
			return err
		}
	}
	if len(s.positions) == 0 {
		s.partition, s.offset = scanLetters, 0
		return nil
	}
	if next := s.positions[0].Partition; next != s.partition {
		s.partition, s.offset = next, 0
	}
	groups := s.positions
	if n := slices.IndexFunc(groups, func(p store.GroupPosition) bool { return p.Partition != s.partition }); n >= 0 {
		groups = groups[:n]
	}
	slowest := slices.MinFunc(groups, func(a, b store.GroupPosition) int { return cmp.Compare(a.Next, b.Next) })
	var segments []pg.Segment
	if s.offset = max(s.offset, slowest.Next); s.offset < slowest.End {
		if segments, err = store.MetadataSegments(ctx, s.reader.db, s.partition, s.offset); err != nil {
			return err
		}
	}
	open, err := s.openIn(ctx, segments, groups)
	if err != nil {
		return err
	}
	for i, failure := range s.reader.bodies(bodyWait).resolve(ctx, segments) {
		if failure != nil {
			return failure
		}
		if err := s.countSegment(&segments[i], groups, open); err != nil {
			return err
		}
	}
	if len(segments) == 0 || s.offset >= slowest.End {
		s.positions, s.partition, s.offset = s.positions[len(groups):], s.partition+1, 0
	}
	return nil
}

// openIn reads which messages of consecutive segments are open for groups with key or message delivery.
func (s *versionScan) openIn(
	ctx context.Context, segments []pg.Segment, groups []store.GroupPosition,
) (openIndex, error) {
	if len(segments) == 0 {
		return nil, nil
	}
	last := segments[len(segments)-1]

	var ranges []store.GroupRange
	for _, g := range groups {
		low, high := max(s.offset, g.Next), min(last.Base+int64(last.Count), g.NextUnread)
		if low < high {
			ranges = append(ranges, store.GroupRange{Group: g.GroupID, Partition: g.Partition, Low: low, High: high})
		}
	}
	return readOpenIndex(ctx, s.reader.db, ranges)
}

// unfinished counts the offsets in [from, to) that a group has not settled.
func unfinished(g store.GroupPosition, open openIndex, from, to int64) int64 {
	n := max(to-max(from, g.Next, g.NextUnread), 0)
	for offset := max(from, g.Next); offset < min(to, g.NextUnread); offset++ {
		if _, found := open[groupOffset{g.GroupID, g.Partition, offset}]; found {
			n++
		}
	}
	return n
}

func (s *versionScan) countSegment(stored *pg.Segment, groups []store.GroupPosition, open openIndex) error {
	add := func(version uint32, from, to int64) {
		for _, g := range groups {
			if n := unfinished(g, open, from, to); n > 0 {
				s.count(version, g.Group).Pending += n
			}
		}
	}
	from := max(s.offset, stored.Base)
	s.offset = stored.Base + int64(stored.Count)
	if stored.Body == nil {
		add(0, from, s.offset)
		return nil
	}
	opened, err := s.reader.openSegment(s.queue, s.partition, stored)
	if err != nil {
		return err
	}
	for at := from; at < s.offset; at++ {
		if record := opened.Record(int(at - stored.Base)); !record.Removed {
			add(record.Metadata.SchemaVersion(), at, at+1)
		}
	}
	return nil
}

func (s *versionScan) countLetters(ctx context.Context) error {
	letters, err := store.MetadataLetters(ctx, s.reader.db, s.queue, s.offset)
	for i := range letters {
		l := &letters[i]
		var version uint32
		if l.Payload != nil {
			metadata, _, err := s.reader.openLetter(l)
			if err != nil {
				return err
			}
			version = metadata.SchemaVersion()
		}
		s.count(version, l.Group).DeadLetters++
		s.offset = l.ID + 1
	}
	s.done = len(letters) == 0
	return err
}

func (s *versionScan) page() *VersionPage {
	page := &VersionPage{Versions: []VersionCount{}}
	for _, count := range s.counts {
		page.Versions = append(page.Versions, *count)
	}
	slices.SortFunc(page.Versions, func(a, b VersionCount) int {
		return cmp.Or(cmp.Compare(a.SchemaVersion, b.SchemaVersion), cmp.Compare(a.Group, b.Group))
	})
	if !s.done {
		page.Next = fmt.Sprintf(cursorFormat, s.partition, s.offset)
	}
	return page
}
