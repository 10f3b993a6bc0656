package spool

import (
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
)

// file is the state of a spool file. Spool.mu guards all but path and adopted.
type file struct {
	path    string
	adopted bool

	// size and messages cover what has been synced. stored counts the messages known to be in the database.
	size             int64
	messages, stored int
	// queues holds the end of the last frame of each queue. replayed is how far the current pass has got.
	queues   map[queueHash]int64
	replayed int64
	// kept says why the file outlived its last pass. It is empty while the file waits for replay.
	kept string
}

type queueHash uint64

var queueSeed = maphash.MakeSeed()

func hashQueue(tenant uuid.UUID, queue string) queueHash {
	return queueHash(maphash.Bytes(queueSeed, tenant[:]) ^ maphash.String(queueSeed, queue))
}

// index records a frame that ends at the given offset.
func (f *file) index(messages []broker.Accepted, end int64) {
	for i := range messages {
		if i == 0 || messages[i].Queue != messages[i-1].Queue {
			f.queues[hashQueue(messages[i].Tenant, messages[i].Queue)] = end
		}
	}
}

// nextFile returns the file to replay next, or nil. The caller holds s.mu.
func (s *Spool) nextFile() *file {
	for _, f := range s.files {
		if f.kept == "" {
			return f
		}
	}
	return nil
}

// adopt takes on the files of ended processes, and forgets kept files that have been deleted.
func (s *Spool) adopt(ctx context.Context, force bool) error {
	s.adopting.Lock()
	defer s.adopting.Unlock()
	if err := s.checkInPlace(); err != nil {
		s.writer.failedAt.Store(time.Now().UnixNano())
		return err
	}

	known := map[string]bool{}
	s.update(func() {
		s.files = slices.DeleteFunc(s.files, func(f *file) bool { return f.kept != "" && isGone(f.path) })
		for _, f := range s.files {
			known[f.path] = true
		}
	})
	paths, err := s.dir.adopt(ctx, force)
	err = errors.Join(err, s.dir.createOwnIfPossible(ctx))
	var found []*file
	for _, path := range paths {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if !known[path] {
			found = append(found, s.scan(ctx, path))
		}
	}
	s.update(func() {
		s.files = append(s.files, found...)
		slices.SortFunc(s.files, replayOrder)
	})
	return errors.Join(err, s.syncRegistry(ctx))
}

// replayOrder puts adopted files first. File names increase with time.
func replayOrder(a, b *file) int {
	switch {
	case a.adopted == b.adopted:
		return cmp.Compare(filepath.Base(a.path), filepath.Base(b.path))
	case a.adopted:
		return -1
	}
	return 1
}

func isGone(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// scan counts and indexes the messages of a leftover file. It ignores errors: replay meets them again and reports them.
func (s *Spool) scan(ctx context.Context, path string) *file {
	f := &file{path: path, adopted: true, queues: map[queueHash]int64{}}
	info, err := os.Stat(path)
	if err != nil {
		return f
	}
	f.size = info.Size()
	handle, err := os.Open(path)
	if err != nil {
		return f
	}
	defer handle.Close()
	header, err := readFileHeader(handle)
	if err != nil {
		return f
	}
	f.messages = header.synced
	frames, cipher := newFrameReader(handle, header.id, fileHeaderSize, f.size), s.config.Keys.Spool(header.cluster)
	var messages []broker.Accepted
	intact := 0
	for end := frames.offset; ; end = frames.offset {
		next, err := frames.next()
		if errors.Is(err, io.EOF) && end < f.size && !frames.damaged && intact >= header.synced {
			s.logger.Info("cutting the torn tail of a spool file", zap.String("file", path), zap.Int64("bytes", f.size-end))
		}
		if err != nil {
			break
		}
		intact = next.first + next.count
		f.messages = max(f.messages, intact)
		messages, _ = decodeFrame(messages[:0], next, cipher)
		f.index(messages, frames.offset)
	}
	if !s.databaseIsDown() {
		stored, _ := s.loadCheckpoint(ctx, header.id)
		f.stored = stored.count()
	}
	s.logger.Info("adopted spool file", zap.String("file", path), zap.Int("pending", f.messages-f.stored))
	return f
}

// Retry starts another pass over the kept files, including those that a peer has adopted. A non-zero cluster allows the files of that
// installation to be replayed into this one.
func (s *Spool) Retry(ctx context.Context, cluster uuid.UUID) error {
	var errs []error
	for _, each := range s.withSections() {
		errs = append(errs, each.retry(ctx, cluster))
	}
	return errors.Join(errs...)
}

func (s *Spool) retry(ctx context.Context, cluster uuid.UUID) error {
	s.update(func() {
		s.trusted = cluster
		for _, f := range s.files {
			if f.kept != "" {
				f.kept, f.replayed = "", 0
			}
		}
	})
	return s.adopt(ctx, true)
}
