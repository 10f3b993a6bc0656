package produce

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"runtime/debug"
	"sync"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/internal/lib/fairshare"
)

// Target names a partition.
type Target struct {
	// Tenant owns the topic.
	Tenant uuid.UUID
	// Topic is the name of the queue.
	Topic string
	// Partition is its number.
	Partition int32
}

// Batch is one partition's part of a request.
type Batch struct {
	Target
	// Subject is stored with each record.
	Subject string
	// ProducerScope, unless empty, keeps the sender's producer IDs apart from those of all other scopes.
	ProducerScope string
	// TransactionalID is that of the request, or empty. It counts only for a batch that is marked as transactional.
	TransactionalID string
	// Records is the record batch as it was sent. It must stay unchanged until Request.Wait has returned.
	Records []byte
	// Ticket is the request's share of the broker. It may be nil.
	Ticket *fairshare.Ticket

	// Offset is that of the first record, unless there is a Failure.
	Offset int64
	// Failure is nil if the batch is stored. The caller may set it beforehand, to refuse the batch.
	Failure *Failure

	request *Request
}

// transaction returns the ID that stages the batch, or nothing if it is appended at once.
func (b *Batch) transaction() string {
	if !isTransactional(b.Records) {
		return ""
	}
	return b.TransactionalID
}

// storedProducer returns the ID under which the batch's sequence is kept. Another scope cannot choose the same one,
// and so cannot fence the producer or have its batches dropped as repeats. A transaction keeps its own sequences.
func (b *Batch) storedProducer(sent int64) int64 {
	if b.ProducerScope == "" || sent < 0 || b.transaction() != "" {
		return sent
	}
	hash := sha256.Sum256(binary.BigEndian.AppendUint64([]byte(b.ProducerScope), uint64(sent)))
	return int64(binary.BigEndian.Uint64(hash[:]) >> 1)
}

// Request is some batches that were started together.
type Request struct {
	session *Session
	number  int64
	open    sync.WaitGroup
}

// Session orders the batches of one connection. The zero value is ready to use.
type Session struct {
	mu sync.Mutex // guards everything below
	// waiting has an entry for each partition with unfinished batches.
	waiting map[Target]*backlog
	// workers counts the goroutines that append. ready has the backlogs that wait for one, oldest first.
	workers int
	ready   []*backlog
	// started counts the requests.
	started int64
	// last is 0 until the first retriable failure. Then it is the number of the last request that had been started.
	last int64
	// panicked is what an append has panicked with.
	panicked error
}

// backlog is the batches of a partition that are in flight or wait for the next append.
type backlog struct {
	target  Target
	batches []*Batch
	session *Session
	// isUploading says that the current append waits for the object store.
	isUploading bool
}

// Leave ends the shares of the requests that wait for the current append, so that other callers do not.
func (b *backlog) Leave() {
	b.session.mu.Lock()
	defer b.session.mu.Unlock()

	b.isUploading = true
	for _, batch := range b.batches {
		batch.Ticket.Leave()
	}
}

// Start begins to store the batches, behind those of earlier calls. It does not wait. ctx should outlast the
// connection, because a producer without acknowledgements may leave at once.
func (s *Session) Start(ctx context.Context, service *Service, batches []Batch) *Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		s.waiting = map[Target]*backlog{}
	}

	s.started++
	request := &Request{session: s, number: s.started}
	for i := range batches {
		batch := &batches[i]
		if batch.Failure != nil {
			continue
		}
		if s.last > 0 {
			batch.Failure = errDiscarded
			continue
		}

		batch.request = request
		request.open.Add(1)
		s.enqueue(ctx, service, batch)
	}
	return request
}

// enqueue is called with mu held.
func (s *Session) enqueue(ctx context.Context, service *Service, batch *Batch) {
	queue := s.waiting[batch.Target]
	if queue == nil {
		queue = &backlog{target: batch.Target, session: s}
		s.waiting[batch.Target] = queue
		s.schedule(ctx, service, queue)
	}
	queue.batches = append(queue.batches, batch)
	if queue.isUploading {
		batch.Ticket.Leave()
	}
}

// schedule starts a worker for a new backlog, or lets it wait for one. It is called with mu held.
func (s *Session) schedule(ctx context.Context, service *Service, queue *backlog) {
	if s.workers >= sessionWorkers || s.workers > 0 && !service.workers.TryAcquire(1) {
		s.ready = append(s.ready, queue)
		return
	}

	s.workers++
	go s.work(ctx, service, queue)
}

// work appends batches until no backlog needs a worker. Each request that has one of the batches waits for it.
func (s *Session) work(ctx context.Context, service *Service, queue *backlog) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for queue != nil {
		batches := queue.batches
		s.mu.Unlock()
		n, panicked := storeSafely(fairshare.WithAll(ctx, queue), service, batches)
		s.mu.Lock()
		queue.isUploading = false

		if panicked != nil {
			s.panicked = panicked
		}
		s.finish(queue, n)
		queue = s.after(queue)
	}

	s.workers--
	if s.workers > 0 {
		service.workers.Release(1)
	}
}

// after returns the backlog that a worker serves after an append, or nil. It is called with mu held.
func (s *Session) after(served *backlog) *backlog {
	if s.last > 0 {
		s.discardReady()
	}
	if len(served.batches) == 0 {
		delete(s.waiting, served.target)
	} else {
		s.ready = append(s.ready, served)
	}
	if len(s.ready) == 0 {
		return nil
	}

	next := s.ready[0]
	s.ready[0] = nil
	s.ready = s.ready[1:]
	return next
}

// discardReady fails the backlogs without a worker, so that they do not wait out an outage one after another. It is
// called with mu held.
func (s *Session) discardReady() {
	for _, queue := range s.ready {
		for _, batch := range queue.batches {
			batch.Failure = errDiscarded
			batch.request.open.Done()
		}
		delete(s.waiting, queue.target)
	}
	s.ready = nil
}

// storeSafely keeps a panic, which a malformed batch might cause in a decompressor, from ending the process.
func storeSafely(ctx context.Context, service *Service, batches []*Batch) (n int, panicked error) {
	defer func() {
		if value := recover(); value != nil {
			batches[0].Failure = Refuse(kerr.RequestTimedOut, "internal error")
			n, panicked = 1, fmt.Errorf("%v\n%s", value, debug.Stack())
		}
	}()
	return service.store(ctx, batches), nil
}

// finish completes the first n batches. After a retriable failure, it discards the others. It is called with mu held.
func (s *Session) finish(queue *backlog, n int) {
	retriable := false
	for _, batch := range queue.batches[:n] {
		retriable = retriable || batch.Failure != nil && batch.Failure.Kind.Retriable
	}

	if retriable {
		for _, batch := range queue.batches[n:] {
			batch.Failure = errDiscarded
		}
		n = len(queue.batches)
		if s.last == 0 {
			s.last = s.started
		}
	}

	for _, batch := range queue.batches[:n] {
		batch.request.open.Done()
	}
	clear(queue.batches[:n])
	queue.batches = queue.batches[n:]
}

// Wait returns once each batch has its result. If closes is true, the connection must end after this response. That
// is put off until the last request that may have stored something, so that its producer does not send that again.
//
// If an append has panicked, so does Wait.
func (r *Request) Wait() (closes bool) {
	r.open.Wait()

	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.panicked != nil {
		panic(s.panicked)
	}
	return s.last > 0 && r.number >= s.last
}
