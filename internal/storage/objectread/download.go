package objectread

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/objectstore"
)

const (
	maxRequests = 32
	// maxRequestPages covers an ordinary object. SeaweedFS serves smaller ranges far more slowly.
	maxRequestPages = (16 << 20) / pageSize
	// maxGapPages is how many unwanted pages a request receives to save another request.
	maxGapPages = 4
	// firstAheadPages are read ahead of a consumer that starts within a run, and maxAheadPages once it goes on.
	firstAheadPages = (1 << 20) / pageSize
	maxAheadPages   = (16 << 20) / pageSize
	// maxWholePages covers the object of a direct write, which is one run of many partitions. The first consumer
	// fetches it for all.
	maxWholePages = (5 << 20) / pageSize

	// stallTimeout bounds the wait for each page.
	stallTimeout = 5 * time.Second
	maxAttempts  = 3
)

var retryPolicy = retry.Policy{Initial: 20 * time.Millisecond, Max: 100 * time.Millisecond}

// request attaches reads to their pages, and starts downloading the absent ones. The caller holds r.mu.
func (r *Reader) request(reads []*read, access Access) {
	windows := make([]int64, len(reads))
	for i, read := range reads {
		windows[i] = r.window(read)
	}

	var absent []*page
	var missed []*read
	for _, read := range reads {
		read.pending = int(read.lastPage() - read.firstPage() + 1)
		for key := range read.pages() {
			p := r.cache.pages[key]
			if p == nil {
				p = r.cache.add(key, r.cache.reserve(true))
				absent = append(absent, p)
				missed = append(missed, read)
			}
			r.cache.serve(p, read)
		}
	}

	if access == Sequential {
		for _, read := range slices.Compact(missed) {
			if read.RunStart == 0 && read.RunEnd <= min(maxWholePages, r.cache.capacity/2)*pageSize {
				absent = append(absent, r.addAbsent(read.Object, 0, (read.RunEnd-1)/pageSize)...)
			}
		}
		for i, read := range reads {
			absent = append(absent, r.pagesAhead(read, windows[i])...)
		}
	}

	if err := r.ctx.Err(); err != nil {
		r.cache.fail(absent, err)
		return
	}
	for _, pages := range ranges(absent) {
		r.downloads.Go(func() { r.download(pages) })
	}
}

// window returns how many pages to read ahead of a body.
func (r *Reader) window(of *read) int64 {
	pages := int64(firstAheadPages)
	if of.Position == of.RunStart || r.cache.pages[pageKey{of.Object, of.firstPage()}] != nil {
		pages = maxAheadPages
	}
	return min(pages, r.cache.capacity/4)
}

// pagesAhead adds the absent pages that follow a body in its run. It waits until half of the window has been consumed,
// so that requests stay large.
func (r *Reader) pagesAhead(of *read, window int64) []*page {
	runEnd := (of.RunEnd - 1) / pageSize
	middle := min(of.lastPage()+window/2, runEnd)
	if middle == runEnd && middle > of.lastPage()+1 {
		middle-- // the last page may be cached because the next run begins there
	}
	if r.cache.pages[pageKey{of.Object, middle}] != nil {
		return nil
	}

	return r.addAbsent(of.Object, of.lastPage()+1, min(of.lastPage()+window, runEnd))
}

// addAbsent adds the absent pages of a range, as far as the cache has room for read-ahead.
func (r *Reader) addAbsent(object string, first, last int64) []*page {
	var added []*page
	for number := first; number <= last; number++ {
		key := pageKey{object, number}
		if r.cache.pages[key] != nil {
			continue
		}
		if !r.cache.reserve(false) {
			break
		}
		added = append(added, r.cache.add(key, true))
	}
	return added
}

// ranges sorts pages, and groups those that one request fetches.
func ranges(pages []*page) [][]*page {
	slices.SortFunc(pages, func(a, b *page) int {
		return cmp.Or(cmp.Compare(a.object, b.object), cmp.Compare(a.number, b.number))
	})

	var groups [][]*page
	for len(pages) > 0 {
		count := 1
		for count < len(pages) && extends(pages[:count], pages[count]) {
			count++
		}
		groups = append(groups, pages[:count])
		pages = pages[count:]
	}
	return groups
}

func extends(group []*page, next *page) bool {
	gap := next.number - group[len(group)-1].number - 1
	return next.object == group[0].object && gap <= maxGapPages && next.number-group[0].number < maxRequestPages
}

// download makes each of the pages arrive or fail.
func (r *Reader) download(pages []*page) {
	var err error
	select {
	case r.slots <- struct{}{}:
		pages, err = r.receiveWithRetries(pages)
		<-r.slots
	case <-time.After(queueTimeout):
		err = errBusy
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.cache.fail(pages, err)
}

func (r *Reader) receiveWithRetries(pages []*page) (remaining []*page, err error) {
	backoff := retryPolicy.Start()
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithCancelCause(r.ctx)
		stall := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
		pages, err = r.receive(ctx, pages, stall)
		interruption := context.Cause(ctx)
		stall.Stop()
		cancel(nil)

		if interruption != nil {
			return pages, interruption
		}
		_, wasRetried := errors.AsType[objectstore.RetriedError](err)
		isFinal := err == nil || attempt == maxAttempts || wasRetried || errors.Is(err, objectstore.ErrNotFound)
		if isFinal || backoff.Wait(r.ctx) != nil {
			return pages, err
		}
	}
}

// receive makes one request, and returns the pages that have not arrived.
func (r *Reader) receive(ctx context.Context, pages []*page, stall *time.Timer) (remaining []*page, err error) {
	first := pages[0].number
	count := pages[len(pages)-1].number - first + 1
	r.metrics.requests.Inc()
	stream, err := r.store.Get(ctx, pages[0].object, first*pageSize, count*pageSize)
	if err != nil {
		return pages, err
	}
	defer func() { _ = stream.Close() }()

	for number := first; len(pages) > 0; number++ {
		buffer := buffers.Get().(*[pageSize]byte)
		size, err := fill(stream, buffer[:])
		if err != nil {
			return pages, err
		}
		stall.Reset(stallTimeout)
		r.metrics.bytes.Add(float64(size))

		if number != pages[0].number {
			buffers.Put(buffer)
			continue
		}
		r.mu.Lock()
		r.cache.arrive(pages[0], buffer[:size])
		r.mu.Unlock()
		pages = pages[1:]
	}
	return nil, nil
}

// fill reads until the buffer is full or the object ends. io.ReadFull would report that end as it does a broken
// connection.
func fill(stream io.Reader, buffer []byte) (int, error) {
	size := 0
	for size < len(buffer) {
		n, err := stream.Read(buffer[size:])
		size += n
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, err
		}
	}
	return size, nil
}
