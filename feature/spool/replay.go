package spool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/feature/spool/store"
)

// A replay transaction takes frames until it has this many messages or bytes.
const (
	batchMessages = 8192
	batchBytes    = 2 << 20
)

var (
	errPaused  = errors.New("replay is paused")
	errDamaged = errors.New("file is damaged; its intact frames have been replayed")
)

// unreadableError ends a pass and keeps the file.
type unreadableError struct{ error }

// pass is one attempt to replay a file. It continues after temporary errors.
type pass struct {
	spool  *Spool
	file   *file
	header fileHeader
	offset int64
	stored checkpoint
	// problem is the first reason to keep the file.
	problem error
	// refused holds the targets whose remaining messages are skipped, which keeps them in order for the next pass.
	refused map[target]bool
	// failingSince is the start of a run of unexplained errors.
	failingSince time.Time
	logged       time.Time
}

// replayAll replays the waiting files in order. It returns false if it has to be retried.
func (s *Spool) replayAll(ctx context.Context) bool {
	for {
		s.mu.Lock()
		f := s.nextFile()
		s.mu.Unlock()
		if f == nil {
			return true
		}
		if s.pass == nil || s.pass.file != f {
			s.writer.release(f)
			s.pass = &pass{spool: s, file: f, offset: fileHeaderSize, refused: map[target]bool{}}
		}
		err := s.pass.run(ctx)
		if errors.As(err, new(unreadableError)) {
			s.pass.problem = err
		} else if err != nil {
			s.pass.report(err)
			s.setStalled(true)
			return false
		}
		s.setStalled(false)
		s.pass.finish(ctx)
		s.pass = nil
	}
}

func (p *pass) run(ctx context.Context) error {
	handle, err := p.spool.dir.openFile(p.file.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return unreadableError{err}
	} else if err != nil {
		return err
	}
	defer handle.Close()
	info, err := handle.Stat()
	if err != nil || info.Size() == fileHeaderSize && p.file.messages == 0 {
		return err
	}
	if err := p.readHeader(handle); err != nil {
		return unreadableError{err}
	}
	if err := p.reload(ctx); err != nil {
		return err
	}
	frames := newFrameReader(handle, p.header.id, p.offset, info.Size())
	var b batch
	for more := true; more; {
		if more, err = p.read(frames, &b); err != nil {
			return unreadableError{err}
		}
		before := p.stored.count()
		if err := p.store(ctx, b); err != nil {
			return err
		}
		p.offset, p.failingSince = frames.offset, time.Time{}
		p.spool.setStalled(false)
		p.publish(p.stored.count() - before)
	}
	if p.stored.count() < p.file.messages {
		p.problem = cmp.Or(p.problem, errDamaged)
	}
	if p.problem != nil || p.stored.count() == 0 {
		return nil
	}
	// A checkpoint that was only read may not have reached the synchronous standbys. This write waits for them.
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	return store.ConfirmSpool(ctx, p.spool.config.DB, p.header.id, p.stored.String())
}

func (p *pass) readHeader(from io.ReaderAt) (err error) {
	if p.header, err = readFileHeader(from); err != nil {
		return err
	}
	s := p.spool
	s.mu.Lock()
	defer s.mu.Unlock()
	if cluster := p.header.cluster; cluster != s.config.Cluster && cluster != s.trusted {
		return fmt.Errorf("file belongs to another installation; to store it here, run `waggle spool replay --cluster-id %s`", cluster)
	}
	return nil
}

// read refills the batch and reports whether frames may follow.
func (p *pass) read(frames *frameReader, b *batch) (more bool, err error) {
	b.messages, b.numbers = b.messages[:0], b.numbers[:0]
	cipher := p.spool.config.Keys.Spool(p.header.cluster)
	for start := frames.offset; len(b.messages) < p.spool.batchLimit() && frames.offset-start < batchBytes; {
		next, err := frames.next()
		if frames.damaged {
			p.problem = cmp.Or(p.problem, errDamaged)
		}
		if errors.Is(err, io.EOF) {
			return false, nil
		} else if err != nil {
			return false, err
		}
		messages, err := decodeFrame(b.messages, next, cipher)
		if err != nil {
			p.problem = cmp.Or(p.problem, err)
			continue
		}
		b.messages = messages
		for i := range next.count {
			b.numbers = append(b.numbers, next.first+i)
		}
	}
	return true, nil
}

// publish lets waiting pushes proceed. Near the end it grants no credit, so that they wait and then go to the database.
func (p *pass) publish(stored int) {
	s := p.spool
	var own Status
	s.addTo(&own)
	pending := int(own.PendingMessages) - stored
	s.update(func() {
		p.file.replayed, p.file.stored = p.offset, p.stored.count()
		s.credit = max(min(s.credit+stored/2, pending-stored), 0)
	})
}

func (p *pass) report(err error) {
	if errors.Is(err, errPaused) || errors.Is(err, context.Canceled) {
		return
	}
	// A sink may depend on another database.
	if cause := broker.CauseOf(err); isOutage(cause) && !errors.As(err, new(sinkError)) {
		p.spool.noteOutage(cause.Reason)
	}
	if time.Since(p.logged) > 10*time.Second {
		p.logged = time.Now()
		p.spool.logger.Warn("spool replay failed and will be retried", zap.String("code", "WG0442"), zap.String("file", p.file.path), zap.Error(err))
	}
}

// finish deletes the file or marks it as kept.
func (p *pass) finish(ctx context.Context) {
	s, f := p.spool, p.file
	if p.problem == nil {
		p.problem = s.dir.removeFile(f.path)
	}
	if replayedByPeer := f.adopted && isGone(f.path); p.problem != nil && !replayedByPeer {
		s.logger.Error("spool file kept", zap.String("code", "WG0443"), zap.String("file", f.path), zap.Int("failed", f.messages-f.stored), zap.Error(p.problem))
		s.update(func() { f.kept = p.problem.Error() })
		return
	}
	s.writer.failedAt.Store(0)
	s.update(func() { s.files = slices.DeleteFunc(s.files, func(other *file) bool { return other == f }) })
	if p.problem == nil {
		s.logger.Info("spool file replayed", zap.String("file", f.path), zap.Int("messages", f.messages))
		ctx, cancel := context.WithTimeout(ctx, dbTimeout)
		defer cancel()
		_ = store.RetireSpool(ctx, s.config.DB, p.header.id) // a failure leaves one small row behind
	}
}

func (s *Spool) loadCheckpoint(ctx context.Context, file uuid.UUID) (checkpoint, error) {
	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	text, err := store.SpoolCheckpoint(ctx, s.config.DB, file)
	if err != nil {
		return checkpoint{}, err
	}
	stored, err := parseCheckpoint(text)
	if err != nil {
		return stored, unreadableError{err}
	}
	return stored, nil
}

// reload reads the checkpoint. If a failover has lost part of it, the pass starts again.
func (p *pass) reload(ctx context.Context) error {
	stored, err := p.spool.loadCheckpoint(ctx, p.header.id)
	if err != nil {
		return err
	}
	if stored.count() < p.stored.count() {
		p.offset = fileHeaderSize
	}
	p.stored = stored
	p.publish(0)
	return nil
}
