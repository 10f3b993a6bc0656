// Package steporder hands the outcomes of a job's steps to its handler one at a time, in the same order in every run.
//
// Each outcome has a turn: first those that earlier runs have stored, then the new ones as they occur. A turn comes
// when the earlier ones are over and the handler has had the chance to react to the last. Go cannot tell when a
// goroutine has reacted, except that it asks for another outcome. Any other goroutine therefore gets its outcome only
// after a short pause, and a handler that stays on one goroutine never pauses. Nor do the branches of a race, which
// say when they have reacted.
//
// A deploy may remove or reorder steps, so a turn waits only a grace period for earlier ones that the handler has not
// asked for. Those it has skipped still keep their order among themselves. A step also waits for as long as it had run
// when the missing one began, because the handler may ask for that one only after a timer of its own.
package steporder

import (
	"math"
	"slices"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// The pause shrinks as it recurs, so that hundreds of concurrent steps do not add up to a long delay.
const (
	firstPause = 20 * time.Millisecond
	minPause   = time.Millisecond
	// halvedAfter is the number of pauses after which one is half as long as the first.
	halvedAfter = 4
	// fullPause comes before something that cannot be taken back, and does not shrink.
	fullPause = 50 * time.Millisecond
)

// Order holds the turns of one run. It is safe for concurrent use.
type Order struct {
	grace    time.Duration
	stopped  chan struct{}
	stopOnce sync.Once

	mu    sync.Mutex // guards what follows, and the state of the turns
	turns []*Turn
	// open is the index of the first turn that is not over.
	open int
	last handover
	// parents has the goroutine that has started each branch of a race.
	parents map[Goroutine]Goroutine
	// switches counts the outcomes that went to another goroutine than the one before.
	switches int
}

// handover says which outcome the handler has got, on which goroutine and when.
type handover struct {
	name      string
	goroutine Goroutine
	at        time.Time
	// reacted is nil unless the goroutine is a branch. It is closed when hasReacted is set.
	reacted    chan struct{}
	hasReacted bool
}

// Turn is the place of one outcome.
type Turn struct {
	order *Order
	name  string
	index int
	// stored is zero for a new outcome.
	stored client.JobStep
	// over is closed when isOver is set.
	over            chan struct{}
	isAsked, isOver bool
	// skippedFrom is the lowest index of the turns that do not wait for this one, unless it has been asked for.
	skippedFrom int
}

// New returns an order without turns.
func New(grace time.Duration) *Order {
	return &Order{grace: grace, stopped: make(chan struct{}), parents: map[Goroutine]Goroutine{}}
}

// Expect adds the turn of a stored outcome. Later turns do not wait for the handler to ask for an optional one.
func (o *Order) Expect(stored client.JobStep, isOptional bool) *Turn {
	t := &Turn{name: stored.Name, stored: stored, skippedFrom: math.MaxInt}
	if isOptional {
		t.skippedFrom = 0
	}
	return o.add(t)
}

// Add adds the turn of a new outcome. The caller must await or withdraw it.
func (o *Order) Add(name string) *Turn { return o.add(&Turn{name: name, isAsked: true}) }

func (o *Order) add(t *Turn) *Turn {
	o.mu.Lock()
	defer o.mu.Unlock()

	t.order = o
	t.index = len(o.turns)
	t.over = make(chan struct{})
	o.turns = append(o.turns, t)
	return t
}

// Stop ends all waiting, for a run in which nothing can begin any more. It does not block.
func (o *Order) Stop() { o.stopOnce.Do(func() { close(o.stopped) }) }

// Stopped returns a channel that Stop closes.
func (o *Order) Stopped() <-chan struct{} { return o.stopped }

// Last returns the name of the outcome that the handler has got last.
func (o *Order) Last() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last.name
}

// Yield lets other goroutines act on an event: it returns a pause after that time. It returns at once on the goroutine
// that has got the last outcome.
func (o *Order) Yield(goroutine Goroutine, event time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	if goroutine != o.last.goroutine {
		o.sleep(nil, time.After(time.Until(event.Add(o.pause()))))
	}
}

// Await returns when the turn has come, and the caller must then return the outcome to the handler. It can be called
// once. If accept is not nil, it gets the name of the outcome before this one, and returns false to withdraw this one.
// It must not use the order.
func (t *Turn) Await(goroutine Goroutine, accept func(after string) bool) {
	o := t.order
	o.mu.Lock()
	defer o.mu.Unlock()

	t.reach(goroutine, o.pause())
	if accept == nil || accept(o.last.name) {
		if goroutine != o.last.goroutine {
			o.switches++
		}
		o.handTo(goroutine, t.name)
	}
	t.end()
}

// Reach returns when the turn has come, and keeps later ones waiting until Await or Withdraw. It is for an outcome that
// must not be fetched before the handler has reacted to all earlier ones.
func (t *Turn) Reach(goroutine Goroutine) {
	t.order.mu.Lock()
	defer t.order.mu.Unlock()
	t.reach(goroutine, fullPause)
}

// Withdraw ends a turn that has no outcome.
func (t *Turn) Withdraw() {
	t.order.mu.Lock()
	defer t.order.mu.Unlock()
	t.end()
}

func (t *Turn) reach(goroutine Goroutine, pause time.Duration) {
	asked := time.Now()
	t.isAsked = true
	for t.awaitEarlier(asked) || t.order.awaitReaction(goroutine, pause) {
	}
}

func (t *Turn) end() {
	t.isOver = true
	close(t.over)

	o := t.order
	for o.open < len(o.turns) && o.turns[o.open].isOver {
		o.open++
	}
}

// awaitEarlier waits for one turn that holds this one up. It returns false if there is none, or the order has stopped.
func (t *Turn) awaitEarlier(asked time.Time) bool {
	o := t.order
	var missing []*Turn
	for _, earlier := range slices.Backward(o.turns[min(o.open, t.index):t.index]) {
		switch {
		case earlier.isOver:
		case earlier.isAsked:
			return o.sleep(earlier.over, nil)
		case earlier.skippedFrom > t.index:
			missing = append(missing, earlier)
		}
	}

	graceLeft := o.grace + t.headStart(missing) - min(time.Since(asked), time.Since(o.last.at))
	if len(missing) > 0 && graceLeft > 0 {
		return o.sleep(missing[0].over, time.After(graceLeft))
	}
	for _, earlier := range missing {
		earlier.skippedFrom = t.index
	}
	return false
}

// awaitReaction gives the handler time to react to the last outcome. It returns false if it needs no more, or the order
// has stopped.
func (o *Order) awaitReaction(goroutine Goroutine, pause time.Duration) bool {
	if o.last.hasReacted || o.continuesLast(goroutine) {
		return false
	}
	if o.last.reacted != nil {
		pause = o.grace
	}

	left := pause - time.Since(o.last.at)
	return left > 0 && o.sleep(o.last.reacted, time.After(left))
}

// headStart returns for how long a stored step had run when the earliest of the missing ones began.
func (t *Turn) headStart(missing []*Turn) time.Duration {
	if len(missing) == 0 || t.stored.Kind != stepinfo.KindStep {
		return 0
	}
	earliest := missing[len(missing)-1]
	return max(earliest.stored.StartedAt.Sub(t.stored.StartedAt), 0)
}

func (o *Order) pause() time.Duration {
	return max(firstPause*halvedAfter/time.Duration(halvedAfter+o.switches), minPause)
}

// sleep releases the mutex until either channel is ready. It returns false if the order has stopped.
func (o *Order) sleep(over <-chan struct{}, timeout <-chan time.Time) bool {
	o.mu.Unlock()
	defer o.mu.Lock()

	select {
	case <-over:
	case <-timeout:
	case <-o.stopped:
		return false
	}
	return true
}
