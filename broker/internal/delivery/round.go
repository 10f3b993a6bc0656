package delivery

import (
	"context"
	"errors"
	"slices"
	"time"

	"waggle/internal/lib/retry"
	"waggle/pg"
)

const (
	// roundTimeout bounds a round with all its attempts.
	roundTimeout = 10 * time.Second
	// roundItems bounds the acks and claimed messages of a round. It always takes one request.
	roundItems = 32 << 10
	// bytesPerItem is how many bytes of results or progress count as one more item.
	bytesPerItem = 512
	// roundTries bounds the attempts of a round that meets deadlocks, held locks or broken connections.
	roundTries = 12
	// seedRetryDelay follows a failure to create cursors.
	seedRetryDelay = 200 * time.Millisecond
)

var roundRetry = retry.Policy{Initial: 5 * time.Millisecond, Max: 40 * time.Millisecond, Jitter: 0.3}

// errNoChange rolls back a round that wrote nothing, which saves the wait for the disk.
var errNoChange = errors.New("no change")

func (g *Group) await(r *request) error {
	result := make(chan error, 1)
	r.done = func(err error) { result <- err }
	g.submit(r)
	return <-result
}

// submit queues a request, and starts the group's goroutine if it is idle.
func (g *Group) submit(r *request) {
	if r.join != nil {
		r.joined = make(chan struct{})
	}

	g.mu.Lock()
	g.pending = append(g.pending, r)
	start := !g.running
	g.running = true
	g.mu.Unlock()

	if r.join != nil {
		r.join()
		close(r.joined)
	}
	if !start || g.engine.config.Spawn(g.run) {
		return
	}
	for requests := g.take(); len(requests) > 0; requests = g.take() {
		for _, r := range requests {
			r.done(g.engine.config.ErrClosed)
		}
	}
}

func (g *Group) run() {
	for requests := g.take(); len(requests) > 0; requests = g.take() {
		g.round(requests)
	}
}

// take returns the requests of the next round, claims last. If there are none, the group is idle from then on.
func (g *Group) take() []*request {
	g.mu.Lock()
	defer g.mu.Unlock()

	// Only the first request is waited for, so that later arrivals cannot put the round off.
	if len(g.pending) > 0 && g.pending[0].joined != nil {
		joined := g.pending[0].joined
		g.mu.Unlock()
		<-joined
		g.mu.Lock()
	}

	count, items := 0, 0
	for count < len(g.pending) && items < roundItems {
		if r := g.pending[count]; r.claim == nil || !r.claim.abandoned() {
			items += r.items
		}
		count++
	}

	var others, claims []*request
	for _, r := range g.pending[:count] {
		if r.claim != nil {
			claims = append(claims, r)
		} else {
			others = append(others, r)
		}
	}

	g.pending = slices.Delete(g.pending, 0, count)
	g.running = count > 0
	return append(others, claims...)
}

// round commits the requests together and answers them.
func (g *Group) round(requests []*request) {
	ctx, cancel := context.WithTimeout(pg.InHistory(context.Background(), g.History), roundTimeout)
	defer cancel()

	requests = g.tryDirect(ctx, requests)
	if len(requests) == 0 {
		return
	}

	// An attempt that fails has still brought the cached state up to date, and the next does not report that again.
	var events []*Event
	var err error
	backoff := roundRetry.Start()
	lockWasHeld := false
	for try := 1; ; try++ {
		var event *Event
		event, err = g.attempt(ctx, requests, lockWasHeld)
		if event != nil {
			events = append(events, event)
		}
		lockWasHeld = lockWasHeld || pg.LockTimedOut(err)

		again := errors.Is(err, ErrRetry) || pg.Classify(err) == pg.Contended
		if !again || try == roundTries || backoff.Wait(ctx) != nil {
			break
		}
	}

	for _, r := range requests {
		r.done(err)
	}
	for _, event := range events {
		g.engine.config.Notify(event)
	}
}

// attempt runs one transaction.
func (g *Group) attempt(ctx context.Context, requests []*request, lockWasHeld bool) (*Event, error) {
	feeds := collectFeeds(requests)
	t := g.NewTx()
	t.lock.Wanted = g.expect(requests)
	t.lock.Share = g.expectShare(requests)

	work := &pg.Bundle{Locks: t.Lock, Decide: func(tx *pg.BundleTx) error { return t.decide(ctx, tx, requests) }}
	// An empty pop promises nothing, but an ack that changes nothing reports that its message is settled.
	work.Relaxed = !slices.ContainsFunc(requests, func(r *request) bool { return r.claim == nil })
	err := g.engine.config.Run(ctx, work, lockWasHeld)
	if errors.Is(err, errNoChange) {
		err = nil
	}
	if errors.Is(err, errAppGone) {
		g.generation, err = -1, ErrRetry // the next attempt loads the group; the Tx still holds stateMu
	}
	event := t.end(err == nil)

	if err != nil {
		t.restore(feeds)
		return event, err
	}
	if len(t.rules.needCursors) > 0 {
		g.seed(ctx, t.rules.needCursors, feeds)
	}
	return event, nil
}

func collectFeeds(requests []*request) []*Feed {
	var feeds []*Feed
	for _, r := range requests {
		if r.claim != nil && !slices.Contains(feeds, r.claim.Feed) {
			r.claim.Feed.collect()
			feeds = append(feeds, r.claim.Feed)
		}
	}
	return feeds
}

func (t *Tx) decide(ctx context.Context, tx *pg.BundleTx, requests []*request) error {
	if err := t.Begin(ctx, tx); err != nil {
		return err
	}

	if err := t.reader.expectPartitions(namedPartitions(requests)); err != nil {
		return err
	}
	if err := t.expectSuspended(requests); err != nil {
		return err
	}

	for _, r := range requests {
		t.rules.undos.expect(r.inspects...)
		t.rules.undos.expect(r.holds...)
	}

	t.reader.maxQueries = t.reader.queries + maxRoundQueries
	for _, r := range requests {
		t.reader.wait = r.wait
		if err := r.apply(t.rules); err != nil {
			return err
		}
	}

	for _, r := range requests {
		if r.claim != nil {
			t.rules.describeRest(r)
		}
	}

	if slices.ContainsFunc(requests, func(r *request) bool { return r.claim != nil }) {
		t.group.leasedLimited = len(t.rules.served) > 0
	}

	wrote, err := t.Write(tx)
	if err != nil {
		return err
	}
	if wroteUsage := t.writeUsage(tx); !wrote && !wroteUsage && !t.rules.wroteLeased {
		return errNoChange
	}
	return nil
}

// restore returns to the feeds what a failed transaction may have taken from them.
func (t *Tx) restore(feeds []*Feed) {
	if t.reader == nil {
		return
	}
	for _, feed := range feeds {
		for id := range t.reader.partitions {
			feed.add(id)
		}
	}
}

// seed creates the cursors in partitions that are newer than the group, and returns those to the feeds. It needs its
// own transaction, because partitions are locked before groups.
func (g *Group) seed(ctx context.Context, partitions []int64, feeds []*Feed) {
	if _, err := g.engine.config.DB.SeedCursors(ctx, g.ID, partitions, pg.Start{}); err != nil {
		_ = retry.Sleep(ctx, seedRetryDelay) // the next round tries again
	}

	for _, feed := range feeds {
		for _, id := range slices.Backward(partitions) {
			feed.add(id)
			feed.order.MoveToFront(feed.unread[id])
		}
	}
}
