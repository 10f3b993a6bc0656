package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"net/http"
	"sync"
	"time"

	"waggle/cli/internal/recordfile"
	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/health"
	"waggle/internal/lib/retry"
)

const (
	// maxBatchBytes keeps a call well below the brokers' limit for a body.
	maxBatchBytes = 8 << 20
	maxNameBytes  = 1024
	scanAhead     = 256
	retryPause    = 250 * time.Millisecond
	maxRetryPause = 2 * time.Second
)

// pusher is what the pipeline needs of a client.
type pusher interface {
	Push(ctx context.Context, items []client.Item) ([]client.PushResult, error)
}

// pipeline reads lines and pushes them. Lines of one partition go to one worker, which has one call in flight and
// repeats what failed before it goes on: that is what keeps them in order. A worker sends as soon as it is free, with
// all that is waiting up to a batch, so that a slow input is not held back.
type pipeline struct {
	client      pusher
	template    client.Item
	keyBy       string
	partitionBy string
	delayBy     string
	atBy        string
	source      string
	batch       int
	workers     int
	retryFor    time.Duration
	// raw says that a record is a payload of any bytes, and messages that it is a whole message.
	raw, messages bool
	// refuse is told of each line that is not stored for its own fault.
	refuse func(line int64, reason string)
	// retrying, if set, is called once for each cause of an outage.
	retrying func(cause fault.Cause)
	// notice, if set, is told how an ambiguous delay was read. It is cleared after that.
	notice func(text string)

	mu         sync.Mutex // guards what follows, and calls of refuse and retrying
	announced  fault.Cause
	stored     int64
	buffered   int64
	duplicates int64
	refused    int64
	failed     int64
	resumeFrom int64
	lastLine   int64
}

// entry is one line on its way.
type entry struct {
	line int64
	item client.Item
}

// run pushes all lines from the given one on. It returns the first failure that is not the fault of a line.
func (p *pipeline) run(ctx context.Context, lines *recordfile.Reader, from int64) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	queues := make([]chan entry, p.workers)
	var working sync.WaitGroup
	for i := range queues {
		queues[i] = make(chan entry, p.batch)
		working.Go(func() {
			if err := p.work(ctx, queues[i]); err != nil {
				stop(err)
			}
		})
	}
	err := p.read(ctx, lines, from, queues)
	for _, q := range queues {
		close(q)
	}
	working.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// scanned is what the reader returned.
type scanned struct {
	recordfile.Record
	err error
}

// scan reads ahead. It may outlive the run when that is cut off while the input blocks: such a read cannot be
// interrupted, and the process is about to end.
func scan(ctx context.Context, lines *recordfile.Reader) <-chan scanned {
	out := make(chan scanned, scanAhead)
	go func() {
		defer close(out)
		for {
			var next scanned
			next.Record, next.err = lines.Next()
			if errors.Is(next.err, io.EOF) {
				return
			}
			select {
			case out <- next:
				if next.err != nil {
					return
				}
			case <-ctx.Done():
				return
			}
		}
	}()
	return out
}

// read hands each line to the worker of its partition.
func (p *pipeline) read(ctx context.Context, lines *recordfile.Reader, from int64, queues []chan entry) error {
	ahead := scan(ctx, lines)
	for {
		select {
		case <-ctx.Done():
			return nil
		case next, open := <-ahead:
			if !open {
				return nil
			}
			if next.err != nil {
				return next.err
			}
			if next.Number < from {
				p.done(next.Number)
				continue
			}
			p.dispatch(ctx, next, queues)
		}
	}
}

func (p *pipeline) dispatch(ctx context.Context, next scanned, queues []chan entry) {
	if next.Refused == nil && len(next.Text) == 0 && !p.raw {
		p.done(next.Number)
		return
	}
	var item client.Item
	err := next.Refused
	if err == nil {
		item, err = p.item(next.Text, next.Number)
	}
	if err != nil {
		p.refuseLine(next.Number, err.Error())
		return
	}
	worker := workerOf(cmp.Or(item.Partition, exactKey(item.Key, item.Wire)), len(queues))
	select {
	case queues[worker] <- entry{next.Number, item}:
	case <-ctx.Done():
		p.fail(next.Number)
	}
}

func workerOf(partition string, workers int) int {
	h := fnv.New32a()
	h.Write([]byte(partition))
	return int(h.Sum32() % uint32(workers))
}

func (p *pipeline) item(text []byte, line int64) (item client.Item, err error) {
	item = p.template
	item.Payload, item.TransactionID = text, lineID(p.source, line, text)
	if p.raw {
		setBytes(&item, text)
	}
	if p.messages {
		err = readMessage(&item, text)
	}
	if p.messages && err == nil {
		err = checkMessageFields(text, item.Queue, p.partitionBy, p.keyBy, p.delayBy, p.atBy)
	}
	if p.partitionBy != "" && err == nil {
		item.Partition, err = fieldOf(text, "partition", p.partitionBy)
	}
	if p.keyBy != "" && err == nil {
		item.Key, err = fieldOf(text, "key", p.keyBy)
		if item.Wire != nil {
			item.Wire.Key = nil
		}
	}
	if p.delayBy != "" && err == nil {
		item.Delay, err = delayOf(text, p.delayBy)
		p.noteAmbiguousDelay(text, item.Delay)
	}
	if p.atBy != "" && err == nil {
		item.DeliverAt, err = deliveryTimeOf(text, p.atBy)
	}
	if max(len(item.Key), len(item.Partition)) > maxNameBytes {
		err = fmt.Errorf("key or partition is longer than %d bytes", maxNameBytes)
	}
	return item, err
}

// work sends what its queue holds until that is closed. After a failure it only notes what was left.
func (p *pipeline) work(ctx context.Context, queue <-chan entry) error {
	var failure error
	for first := range queue {
		batch := p.collect(first, queue)
		if failure == nil {
			failure = p.send(ctx, batch)
			continue
		}
		for _, e := range batch {
			p.fail(e.line)
		}
	}
	return failure
}

func (p *pipeline) collect(first entry, queue <-chan entry) []entry {
	batch := []entry{first}
	size := requestBytes(&first.item)
	for len(batch) < p.batch && size < maxBatchBytes {
		select {
		case e, open := <-queue:
			if !open {
				return batch
			}
			batch = append(batch, e)
			size += requestBytes(&e.item)
		default:
			return batch
		}
	}
	return batch
}

// send stores a batch, or notes every line of it that it could not store.
func (p *pipeline) send(ctx context.Context, batch []entry) error {
	started, backoff := time.Now(), retry.Policy{Initial: retryPause, Max: maxRetryPause}.Start()
	for {
		left, err := p.try(ctx, batch)
		if err == nil {
			return nil
		}
		if isStatus(err, http.StatusBadRequest, http.StatusRequestEntityTooLarge) {
			return p.divide(ctx, batch, err)
		}
		batch = left
		again := p.worthRetrying(err, started)
		if again {
			p.announce(client.CauseOf(err))
		}
		if !again || backoff.Wait(ctx) != nil {
			for _, e := range batch {
				p.fail(e.line)
			}
			return err
		}
	}
}

// announce reports why batches are being retried, unless that cause was the last one reported.
func (p *pipeline) announce(cause fault.Cause) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.retrying != nil && cause.Reason != "" && cause != p.announced {
		p.announced = cause
		p.retrying(cause)
	}
}

// notStoredError says that a broker took a call and could not store some of its lines.
type notStoredError struct {
	lines int
	first int64
	// reason is set if retrying cannot help.
	reason string
	err    error
}

func (e *notStoredError) Unwrap() error { return e.err }

func (e *notStoredError) Error() string {
	text := fmt.Sprintf("the broker could not store %s starting at line %d", health.Counted(e.lines, "line"), e.first)
	if cause := cmp.Or(e.reason, client.CauseOf(e.err).Error()); cause != "" {
		text += ": " + cause
	}
	return text
}

// try makes one call and returns what has to be sent again, and why. The unit of commit is the partition, so that what failed
// of one partition is a run that nothing of the same partition has overtaken.
func (p *pipeline) try(ctx context.Context, batch []entry) ([]entry, error) {
	items := make([]client.Item, len(batch))
	for i, e := range batch {
		items[i] = e.item
	}
	results, err := p.client.Push(ctx, items)
	var some *client.NotStoredError
	if err != nil && !errors.As(err, &some) {
		return batch, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var left []entry
	reason := ""
	for i, r := range results {
		switch r.Status {
		case client.Buffered:
			p.buffered++
			p.stored++
		case client.Queued, client.Scheduled:
			p.stored++
		case client.Duplicate:
			p.duplicates++
		default:
			left = append(left, batch[i])
			reason = r.Reason
			continue
		}
		p.lastLine = max(p.lastLine, batch[i].line)
	}
	if left == nil {
		p.announced = fault.Cause{}
		return nil, nil
	}
	return left, &notStoredError{len(left), left[0].line, reason, err}
}

// divide finds the lines for which a broker refuses a whole call: its idea of JSON or of a name may be stricter.
func (p *pipeline) divide(ctx context.Context, batch []entry, refusal error) error {
	if len(batch) == 1 {
		var e *client.Error
		errors.As(refusal, &e)
		p.refuseLine(batch[0].line, e.Message)
		return nil
	}
	half := len(batch) / 2
	if err := p.send(ctx, batch[:half]); err != nil {
		for _, e := range batch[half:] {
			p.fail(e.line)
		}
		return err
	}
	return p.send(ctx, batch[half:])
}

// worthRetrying: an outage may end, a refusal does not. Before the first line is stored, a wrong URL is the likelier
// reason, or a setting that the broker names, and nobody wants to wait for that.
func (p *pipeline) worthRetrying(err error, started time.Time) bool {
	if errors.Is(err, client.ErrUnsupported) {
		return false
	}
	var refused *client.Error
	if errors.As(err, &refused) && refused.Status < http.StatusInternalServerError {
		return false
	}
	var invalid *client.InvalidPayloadError
	if errors.As(err, &invalid) || time.Since(started) > p.retryFor {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	var unreachable *client.UnreachableError
	var notStored *notStoredError
	isWrong := errors.As(err, &unreachable) && client.CauseOf(err).Reason == "" || errors.As(err, &notStored) && notStored.reason != ""
	return !isWrong || p.stored+p.duplicates > 0
}

func (p *pipeline) refuseLine(line int64, reason string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refused++
	p.notStored(line)
	p.refuse(line, reason)
}

func (p *pipeline) fail(line int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed++
	p.notStored(line)
}

func (p *pipeline) done(line int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastLine = max(p.lastLine, line)
}

func (p *pipeline) notStored(line int64) {
	p.lastLine = max(p.lastLine, line)
	if p.resumeFrom == 0 || line < p.resumeFrom {
		p.resumeFrom = line
	}
}

func (p *pipeline) report() pushReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := pushReport{
		Queue: p.template.Queue, Source: p.source, Stored: p.stored, Duplicates: p.duplicates, Refused: p.refused, Failed: p.failed,
		ResumeFrom: p.resumeFrom, Buffered: p.buffered,
	}
	if r.ResumeFrom == 0 {
		r.ResumeFrom = p.lastLine + 1
	}
	return r
}
