package commit

import (
	"context"
	"errors"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dedup"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

const (
	// What one flush takes of what waits: enough to fill a commit, little enough that nobody waits long behind it.
	flushBytes   = 8 << 20
	flushRecords = 32 << 10
	flushParts   = 8 << 10
	flushClaims  = 512
	flushAcks    = 2048
	// flushCandidates bounds the partitions that the claims of a flush may try.
	flushCandidates = 4096
	// A partition that a neighbour holds is skipped this often or for Timing.MaxSkip, then waits alone.
	maxSkips = 3
	// companyStays is for how many flushes after a meeting with others the next one is expected.
	companyStays = 32
	// contendedTries bounds how often a group or a claim is sent again after a conflict.
	contendedTries = 8
)

// lane sends everything that waits as one transaction, answers, and repeats. A partition's appends always go through
// the same lane, and its acks too; claims that do not ride with an append have a lane of their own.
type lane struct {
	svc    *Service
	budget int // bytes of windows

	mu      sync.Mutex // guards what waits
	tenants tenantQueues
	claims  []Claim
	acks    []*Ack
	stopped bool
	news    []news                          // of appends that others made, oldest first
	warm    map[*catalog.Partition]struct{} // those with a window
	cooled  int                             // taken out of warm since it was made
	signal  chan struct{}

	resets atomic.Int64 // calls of forget
	bytes  atomic.Int64 // of windows
	// failing says that the last flush failed.
	failing atomic.Bool
	cooling atomic.Bool // cool is due
	// shared counts down the flushes until others seem to append no more to the same partitions, clashing those until
	// they seem to append no more of the same ids.
	shared, clashing atomic.Int32
	// quickest is about the least time that recent flushes took.
	quickest atomic.Int64
	// crowded counts down the flushes until they may overlap again. Only the lane's goroutine uses it.
	crowded int
	// overlapping is read-locked for each flight that runs beside the lane.
	overlapping sync.RWMutex
}

func newLane(svc *Service, budget int) *lane {
	return &lane{
		svc: svc, budget: budget, signal: make(chan struct{}, 1), warm: map[*catalog.Partition]struct{}{},
	}
}

func (l *lane) wake() { chans.Signal(l.signal) }

func (l *lane) push(g *Batch) {
	if g.check == nil && l.svc.ExpireFull(g.queue) {
		g.fail(ErrReroute)
		return
	}
	l.add(g)
}

// add queues the groups behind everything of their tenant.
func (l *lane) add(groups ...*Batch) {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		for _, g := range groups {
			g.fail(contract.ErrClosed)
		}
		return
	}
	for _, g := range groups {
		l.tenants.add(g)
	}
	l.mu.Unlock()
	l.wake()
}

// again puts groups back in front of everything of their tenant, in order.
func (l *lane) again(groups []*Batch) {
	l.mu.Lock()
	l.againAndUnlock(groups)
}

// againAndUnlock is again for a caller that holds mu.
func (l *lane) againAndUnlock(groups []*Batch) {
	if l.stopped || len(groups) == 0 {
		l.mu.Unlock()
		for _, g := range groups {
			g.fail(contract.ErrClosed)
		}
		return
	}
	l.tenants.addFront(groups)
	l.mu.Unlock()
	l.wake()
}

// resume returns a suspended partition to the lane: first these groups, then those that have waited meanwhile. made is
// a window that was loaded for them, or nil.
func (l *lane) resume(p *catalog.Partition, groups []*Batch, made *dedup.Window) {
	state := stateOf(p)
	l.mu.Lock()
	if made != nil {
		l.setWindow(p, made)
	}
	state.fresh = len(groups) > 0 && (state.fresh || made != nil)
	groups = append(groups, state.waiting...)
	state.waiting, state.aside = nil, false
	l.againAndUnlock(groups)
}

func (l *lane) claim(j Claim) {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		l.svc.dispatcher.ClaimFailed(j, contract.ErrClosed)
		return
	}
	if len(j.Rows()) > MaxSharedClaim {
		l.svc.tasks.Go(func() { l.claimWide(j) }) // cannot be refused while the lane runs
	} else {
		l.claims = append(l.claims, j)
	}
	l.mu.Unlock()
	l.wake()
}

// claimWide sends a claim of very many partitions in a flush of its own, one at a time, with a connection kept for it:
// it takes long, and others shall not wait for it.
func (l *lane) claimWide(j Claim) {
	l.svc.slots.AcquireWide()
	defer l.svc.slots.ReleaseWide()
	if l.svc.tasks.Context().Err() != nil {
		l.svc.dispatcher.ClaimFailed(j, contract.ErrClosed)
		return
	}
	if j.Abandoned() {
		l.svc.dispatcher.ClaimFailed(j, contract.ErrTimeout)
		return
	}

	f := newFlight(l)
	f.claims = []Claim{j}
	f.prepare()
	f.assemble()
	l.deliver(f)
}

func (l *lane) ack(j *Ack) {
	l.mu.Lock()
	if l.stopped {
		l.mu.Unlock()
		j.answer(nil, contract.ErrClosed)
		return
	}
	l.acks = append(l.acks, j)
	l.mu.Unlock()
	l.wake()
}

// forget makes every window worthless.
func (l *lane) forget() { l.resets.Add(1) }

// epoch rises when the database's history changes or its clock is set back. Windows of an earlier epoch are invalid.
func (l *lane) epoch() int64 { return l.resets.Load() + l.svc.clock.SetBacks() }

func (l *lane) stop() {
	// The pushes that wait for those flights must be back in the lane before it ends.
	l.overlapping.Lock()
	defer l.overlapping.Unlock()

	l.mu.Lock()
	l.stopped = true
	l.mu.Unlock()
	l.wake()
}

// run is the lane's goroutine: it ends when the lane is stopped and nothing waits.
func (l *lane) run() {
	for range l.signal {
		for {
			// Calls that are about to hand something in go first: the flush then carries that too.
			runtime.Gosched()
			if l.cooling.Swap(false) {
				l.cool(time.Now())
			}
			f, stopped := l.take()
			if f.empty() {
				if stopped {
					return
				}
				break
			}
			l.send(f)
		}
	}
}

// news are segments that a bundle found or made behind what the window of a partition knows.
type news struct {
	partition *catalog.Partition
	epoch     int64 // of the window that the bundle was compared with
	segments  []dedup.Segment
}

// maxNews bounds those that wait for the lane; what is dropped is read from the database by the next append.
const maxNews = 256

// tell hands the lane what a bundle has learned of the partition, so that the next append need not read it again.
func (l *lane) tell(n news) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.news) < maxNews {
		l.news = append(l.news, n)
	}
}

// hear takes the news over into windows. Those of partitions that are aside wait until they are back.
func (l *lane) hear() {
	l.mu.Lock()
	var heard, left []news
	for _, n := range l.news {
		if stateOf(n.partition).aside {
			left = append(left, n)
		} else {
			heard = append(heard, n)
		}
	}
	l.news = left
	l.mu.Unlock()
	for _, n := range heard {
		w := l.windowOf(n.partition)
		if w == nil || w.Epoch != n.epoch {
			continue
		}
		before := w.Bytes()
		for _, s := range n.segments {
			w.Add(s) // what is known already is no news, and behind a gap it is of no use
		}
		if !w.Used.IsZero() {
			w.Used = time.Now()
		}
		l.bytes.Add(int64(w.Bytes() - before))
	}
}

// take picks what the next flush carries. Aside partitions keep their groups.
func (l *lane) take() (f *flight, stopped bool) {
	f = newFlight(l)
	l.mu.Lock()
	defer l.mu.Unlock()
	var g *Batch
	for bytes, records := 0, 0; ; {
		g = l.tenants.nextOfUpload(g)
		if g == nil && bytes < flushBytes && records < flushRecords && len(f.groups) < flushParts {
			g = l.tenants.next()
		}
		if g == nil {
			break
		}
		if state := stateOf(g.partition); state.aside {
			state.waiting = append(state.waiting, g)
			continue
		}
		bytes, records = bytes+g.flushSize(), records+g.count()
		f.groups = append(f.groups, g)
	}
	f.groups = l.separateUploads(f.groups)
	l.acks = f.takeAcks(l.acks)
	n, candidates := 0, 0
	for n < min(len(l.claims), flushClaims) && (n == 0 || candidates+len(l.claims[n].Rows()) <= flushCandidates) {
		candidates += len(l.claims[n].Rows())
		n++
	}
	f.claims = append(f.claims, l.claims[:n]...)
	left := copy(l.claims, l.claims[n:])
	clear(l.claims[left:])
	l.claims = l.claims[:left]
	return f, l.stopped
}

// suspend takes the partition out of the lane. Its groups wait until resume. Only the lane's goroutine calls it.
func (l *lane) suspend(p *catalog.Partition) {
	l.mu.Lock()
	stateOf(p).aside = true
	l.mu.Unlock()
}

// send prepares, flushes and answers one flight.
func (l *lane) send(f *flight) {
	f.prepare()
	if !l.overlap(f) {
		f.assemble()
		l.deliver(f)
	}
	l.trim()
}

// deliver runs the flight's transaction and hands out its answers. It also serves flights that hold one partition
// taken aside, on a goroutine of their own.
func (l *lane) deliver(f *flight) {
	if f.nothing() {
		return
	}
	started := time.Now()
	l.svc.metrics.flushing(f)
	span := f.startSpan(l.svc.tasks.Context(), l.svc.spans)
	ctx := l.svc.tasks.Context()
	if l != l.svc.claims {
		ctx = l.svc.pushContext()
	}
	result, err := l.svc.db.Flush(context.WithoutCancel(ctx), &f.flush)
	l.svc.spans.EndFlush(span, err)
	l.svc.metrics.flushed(f, time.Since(started), err)
	f.endAttachedClaims(result, err)
	if err == nil {
		l.failing.Store(false)
		l.noteDuration(time.Since(started))
		l.svc.clock.Observe(result.Clock)
		f.answer(result)
		return
	}
	if errors.Is(err, pg.ErrFloor) && l.svc.floorRaised != nil {
		l.svc.floorRaised()
	}
	if f.requeueAcks(err); !f.nothing() {
		f.failed(err)
	}
}

// retry sends the contents of a flight again after a conflict, a little later.
func (l *lane) retry(f *flight, cause error) {
	time.Sleep(time.Duration(1+rand.IntN(5)) * time.Millisecond)
	var groups []*Batch
	for _, part := range f.parts {
		for _, g := range part.groups {
			if g.tries++; g.tries > contendedTries {
				l.svc.log.Error("push failed after conflicts", zap.String("code", "WG0416"), zap.Error(cause))
				g.fail(cause)
				continue
			}
			groups = append(groups, g)
		}
	}
	l.putBack(f, groups)
	for _, j := range f.acks {
		if j.tries++; j.tries > contendedTries {
			j.answer(nil, cause)
			continue
		}
		l.ack(j)
	}
	for _, j := range f.claims {
		l.svc.dispatcher.ClaimFailed(j, cause)
	}
}

// putBack returns groups to the lane, and resumes a suspended partition.
func (l *lane) putBack(f *flight, groups []*Batch) {
	if f.solo {
		l.resume(f.parts[0].partition, groups, nil)
		return
	}
	l.again(groups)
}

const (
	// trimSample is how many windows are compared for the one that goes.
	trimSample = 8
)

// trim drops windows until they fit the budget: of a few that come to hand, the one that was not used for longest.
// Those that were just made stay for the groups that wait for them.
func (l *lane) trim() {
	if l.bytes.Load() <= int64(l.budget) {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.bytes.Load() > int64(l.budget)*9/10 {
		var oldest *catalog.Partition
		seen := 0
		for p := range l.warm {
			if stateOf(p).aside || stateOf(p).fresh {
				continue
			}
			if oldest == nil || stateOf(p).window.Used.Before(stateOf(oldest).window.Used) {
				oldest = p
			}
			if seen++; seen == trimSample {
				break
			}
		}
		if oldest == nil {
			return
		}
		if time.Since(stateOf(oldest).window.Used) < l.svc.timing.EvictAfter {
			l.svc.metrics.evicted.Inc()
		}
		l.setWindow(oldest, nil)
	}
}

// setWindow gives the partition a window, or takes it away, and keeps the account. It is called with mu held.
func (l *lane) setWindow(p *catalog.Partition, w *dedup.Window) {
	state := stateOf(p)
	if state.window != nil {
		l.bytes.Add(-int64(state.window.Bytes()))
		delete(l.warm, p)
	}
	if state.window = w; w != nil {
		l.bytes.Add(int64(w.Bytes()))
		l.warm[p] = struct{}{}
	}
}

// windowOf is what the lane remembers of the partition, nil for nothing. Only who owns the partition calls it.
func (l *lane) windowOf(p *catalog.Partition) *dedup.Window {
	state := stateOf(p)
	if state.window == nil || state.window.Epoch != l.epoch() {
		return nil
	}
	return state.window
}
