package bench

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// side runs one side once.
func (r *runner) side(ctx context.Context, side string) (*sample, error) {
	switch side {
	case sideNoStore:
		return r.noStoreSide(ctx)
	case sidePush1:
		return r.pushSide(ctx, side, connections1, 1, partitions, r.targets[:1])
	case sidePush1Wide:
		return r.pushSide(ctx, side, connections1, 1, partitionsWide, r.targets[:1])
	case sidePush100:
		return r.pushSide(ctx, side, connections100, batch100, partitions, r.targets[:1])
	case sideSpool, sideReplay:
		return r.spoolSide(ctx, side)
	case sideCluster:
		return r.pushSide(ctx, side, connections100, batch100, partitions, r.targets)
	case sideBlobs:
		load := &blobLoad{url: r.cluster.Postgres, connections: connections100, records: batch100, partitions: partitions}
		return r.timed(ctx, load.run, r.cluster.pids()), nil
	case sideDrain100:
		return r.drainWithin(ctx, drainPatience)
	case sideFilterHeader, sideFilterPayload:
		return r.filterSide(ctx, side)
	case sideLive100:
		return r.liveSide(ctx, side, live100Shape())
	case sideLive1:
		return r.liveSide(ctx, side, live1Shape())
	case sideAckPop, sideClient, sideClientApart:
		return r.ackPopSide(ctx, side)
	case sideThrough1:
		return r.liveSide(ctx, side, liveShape{
			connections: connections1, batch: 1, partitions: partitionsLive, consumers: consumersLive1, backlog: backlog1,
			ask: askBatch(1),
		})
	case sidePilot64, sideFixed64, sidePilot1, sideFixed1, sidePilot16, sideFixed16:
		return r.liveSide(ctx, side, pilotShapes[side])
	case sideMove, sideMoveApart:
		shape := live100Shape()
		shape.onward, shape.together = true, side == sideMove
		return r.liveSide(ctx, side, shape)
	case sideSparse, sideDense:
		shape := liveShape{
			connections: connections100, batch: batch100, partitions: partitionsWide, consumers: consumers100, backlog: backlog100,
			group: sparseGroup, ask: askBatch(batch100) + "&consumerGroup=" + sparseGroup, fresh: true,
		}
		if side == sideSparse {
			shape.idle = r.config.Idle
		}
		return r.liveSide(ctx, side, shape)
	case sideHeld, sideUnheld:
		return r.heldSide(ctx, side)
	case sideMixed, sideMixedOne:
		return r.mixedSide(ctx, side)
	case sideStanding:
		return r.standingSide(ctx)
	case sidePipeline, sidePipeApart:
		return r.pipelineSide(ctx, side)
	case sideFanOut, sideOneGroup:
		shape := live100Shape()
		shape.groups = 1
		if side == sideFanOut {
			shape.groups = r.config.Groups
		}
		return r.liveSide(ctx, side, shape)
	case sideWake50:
		return r.wakeLoadedSide(ctx)
	case sideUpdate:
		return updateLoad(ctx, r.db, r.nextSpan(0))
	case sideWake:
		return r.wakeSide(ctx)
	}
	return nil, fmt.Errorf("unknown measurement %q", side)
}

// nextSpan begins after a warm-up from now.
func (r *runner) nextSpan(warmUp time.Duration) span { return r.spanOf(warmUp, r.config.Side) }

func (r *runner) spanOf(warmUp, length time.Duration) span {
	begin := time.Now().Add(warmUp)
	return span{begin, begin.Add(length)}
}

// spent is what has been used up so far by the given processes, the server and this process.
func (r *runner) spent(ctx context.Context, pids []int) cost {
	c := cost{brokers: processesTime(pids), postgres: -1, load: ownTime(), writes: -1, wal: -1}
	if r.db != nil {
		c.postgres = familyTime(r.db.postmaster)
		c.writes, c.wal = r.db.counters(ctx)
	}
	return c
}

// startLoad starts a load for a span, and returns the function that waits for its result.
type startLoad func(context.Context, span) func() *sample

// timed runs a load for one span and charges it with what was spent within.
func (r *runner) timed(ctx context.Context, run startLoad, pids []int) *sample {
	return r.timedFor(ctx, r.config.Side, run, pids)
}

func (r *runner) timedFor(ctx context.Context, length time.Duration, run startLoad, pids []int) *sample {
	s := r.spanOf(r.config.WarmUp, length)
	if r.start != nil {
		s = r.start.await(ctx)
	}
	wait := run(ctx, s)
	spent := r.meter(ctx, s, pids)
	got := wait()
	got.cost = spent
	got.rate = float64(got.messages) / s.end.Sub(s.begin).Seconds()
	return got
}

// meter returns at the end of the span, or earlier with the context.
func (r *runner) meter(ctx context.Context, s span, pids []int) cost {
	sleepUntil(ctx, s.begin)
	resetPeaks(pids)
	before := r.spent(ctx, pids)
	finish := r.profileSide(ctx, r.current, s.end.Sub(s.begin))
	sleepUntil(ctx, s.end)
	defer func() {
		if err := finish(); err != nil {
			r.note("%v", err)
		}
	}()
	spent := r.spent(ctx, pids).since(before)
	spent.peak = highestPeak(pids)
	return spent
}

func (r *runner) noStoreSide(ctx context.Context) (*sample, error) {
	to, err := newTarget(r.noStore.broker, "", "")
	if err != nil {
		return nil, err
	}
	load := &pushLoad{
		targets: []target{to}, queue: "bench-no-store-00000000", prefix: "00000000",
		connections: connections1, batch: 1, partitions: partitions,
	}
	return r.timed(ctx, load.run, []int{r.noStore.broker.PID}), nil
}

func (r *runner) pushSide(ctx context.Context, side string, connections, batch, partitions int, targets []target) (*sample, error) {
	queue, prefix, err := r.newQueue(ctx, side, partitions)
	if err != nil {
		return nil, err
	}
	var stored atomic.Int64
	load := &pushLoad{
		targets: targets, queue: queue, prefix: prefix, connections: connections, batch: batch, partitions: partitions, stored: &stored,
	}
	got := r.timed(ctx, load.run, r.cluster.pids())
	if r.db == nil || ctx.Err() != nil {
		return got, nil
	}
	held, err := r.db.stored(ctx, queue)
	got.tally = tallyStored(stored.Load(), got.unanswered, max(held-int64(partitions), 0)) // each partition was made by a message
	return got, err
}

// fillToDrain fills a queue outside the clock, through a broker that will not be asked for it.
func (r *runner) fillToDrain(ctx context.Context, records int64) (*drainLoad, error) {
	queue, prefix, err := r.newDrainedQueue(ctx, sideDrain100, "", partitions)
	if err != nil {
		return nil, err
	}
	if len(r.targets) < 2 {
		r.note("only one broker: some drained messages may come from its cache")
	}
	ledger := newAudit(prefix, connections100, partitions)
	var stored, wanted, consumed atomic.Int64
	fill := &pushLoad{
		targets: r.targets[len(r.targets)-1:], queue: queue, prefix: prefix, connections: connections100, batch: batch100,
		partitions: partitions, audits: []*audit{ledger}, most: records, stored: &stored,
	}
	far := time.Now().Add(10 * time.Minute)
	if filled := fill.run(ctx, span{far, far})(); filled.failed > 0 {
		return nil, fmt.Errorf("fill: %w", filled.failure)
	}
	if r.db != nil {
		if err := r.db.settle(ctx); err != nil {
			return nil, fmt.Errorf("checkpoint: %w", err)
		}
	}
	wanted.Store(stored.Load())
	return &drainLoad{
		target: r.targets[0], queue: queue, consumers: consumers100, ask: askBatch(batch100), ackLast: r.config.AckLast,
		audit: ledger, wanted: &wanted, consumed: &consumed,
	}, nil
}

// drainWithin drains a queue until it is empty.
func (r *runner) drainWithin(ctx context.Context, patience time.Duration) (*sample, error) {
	drain, err := r.fillToDrain(ctx, r.config.Records)
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	resetPeaks(r.cluster.pids())
	before := r.spent(ctx, r.cluster.pids())
	finish := r.profileSide(ctx, sideDrain100, r.config.Side)
	got := drain.run(ctx, span{begin, begin.Add(patience)}, min(patience, liveGrace))()
	if err := finish(); err != nil {
		r.note("%v", err)
	}
	got.cost = r.spent(ctx, r.cluster.pids()).since(before)
	got.cost.peak = highestPeak(r.cluster.pids())
	end := time.Now()
	if at := drain.drained.Load(); at != 0 {
		end = time.Unix(0, at)
	} else if ctx.Err() == nil {
		r.note("drain100: not all messages were consumed within %v", end.Sub(begin).Round(time.Second))
	}
	got.messages = drain.consumed.Load() // like the cost, this includes the time after the span
	got.rate = float64(got.messages) / end.Sub(begin).Seconds()
	tally := drain.audit.result()
	got.tally = &tally
	return got, nil
}

// drainBeside drains a quarter as much, and counts for as long as the others do.
func (r *runner) drainBeside(ctx context.Context) (*sample, error) {
	drain, err := r.fillToDrain(ctx, r.config.Records/4)
	if err != nil {
		return nil, err
	}
	got := r.timed(ctx, func(ctx context.Context, s span) func() *sample {
		return drain.run(ctx, s, drainPatience)
	}, nil)
	tally := drain.audit.result()
	got.tally = &tally
	return got, nil
}

// sparseGroup begins behind the messages that made the partitions.
const sparseGroup = "sparse"

// liveShape is a live side: pushers and consumers at once.
type liveShape struct {
	connections, batch, partitions, consumers int
	backlog                                   int64
	// group and ask are as in drainLoad.
	group, ask string
	// idle partitions stand beside those that are pushed to; fresh says that the group begins when they all are there.
	idle  int
	fresh bool
	// payload is the size of a payload, payloadBytes when it is 0; before is how many records wait when the side begins.
	payload int
	before  int64
	// days, when positive, is how far back a log reaches that nobody consumes any more, and that retention shortens meanwhile.
	days int
	// groups, when positive, each consume everything; there are so many consumers in all.
	groups int
	// rate, when positive, is that of an open loop, in messages a second; lasting replaces the length of a side, and latencies then
	// run from end to end.
	rate    float64
	lasting time.Duration
	// onward consumers pass what they pop on to another queue, together with the acknowledgement or apart from it.
	onward, together bool
	// spread sends each push to a random broker instead of the first.
	spread bool
	// ackPopper is as in drainLoad.
	ackPopper func(queue string, deadline time.Time) ackPopper
}

// The leader counts fresh partitions once. So many are waited for, and no longer than firstCount: a million take minutes.
const (
	manyFresh  = 10_000
	firstCount = 15 * time.Minute
)

// liveSide counts what came through both: pushed, popped and acknowledged within the span.
func (r *runner) liveSide(ctx context.Context, side string, shape liveShape) (*sample, error) {
	queue, prefix, err := r.newQueue(ctx, side, shape.partitions+shape.idle)
	if err != nil {
		return nil, err
	}
	if shape.days > 0 {
		err = r.fillDays(ctx, pushLoad{
			targets: r.targets[:1], queue: queue, prefix: prefix, connections: shape.connections, batch: shape.batch, partitions: shape.partitions,
		}, shape.days)
		if err != nil {
			return nil, err
		}
	}
	if shape.fresh {
		err = r.beginGroup(ctx, queue, shape.group)
	} else if shape.groups == 0 {
		err = r.takePrimes(ctx, queue, shape.group, shape.partitions)
	}
	if err != nil {
		return nil, err
	}
	if shape.idle >= manyFresh && r.db != nil {
		// Counting them once is part of making them, and goes on for a while.
		if err := r.db.awaitCounters(ctx, firstCount, queue, shape.partitions+shape.idle); err != nil {
			if ctx.Err() != nil {
				return nil, err
			}
			r.note("%s: new partitions were still being counted: %v", side, err)
		}
	}
	var move func() *mover
	if shape.onward {
		next, _, err := r.newQueue(ctx, side+"-next", shape.partitions)
		if err != nil {
			return nil, err
		}
		move = func() *mover { return &mover{queue: next, together: shape.together} }
	}
	var stored, wanted atomic.Int64
	wanted.Store(math.MaxInt64)
	copies := max(shape.groups, 1)
	// What waits before the side begins is no reason to hold pushers back.
	waits := newBacklog(shape.backlog*int64(copies), shape.batch*copies)
	push := &pushLoad{
		targets: r.targets[:1], queue: queue, prefix: prefix, connections: shape.connections, batch: shape.batch,
		partitions: shape.partitions, payload: shape.payload, stored: &stored, backlog: waits,
	}
	if shape.spread {
		push.targets = r.targets
	}
	if shape.rate > 0 {
		push.backlog = nil // an open loop waits for nobody
		push.rate = shape.rate
	}
	var drains []*drainLoad
	for i := range copies {
		writers := shape.connections
		if shape.before > 0 {
			writers *= 2 // those that fill are others
		}
		ledger := newAudit(prefix, writers, shape.partitions)
		if shape.rate > 0 {
			ledger.batch = shape.batch
		}
		push.audits = append(push.audits, ledger)
		drain := &drainLoad{
			target: r.targets[0], queue: queue, consumers: max(shape.consumers/copies, 1), group: shape.group, ask: shape.ask, ackLast: r.config.AckLast,
			move: move, audit: ledger, wanted: &wanted, consumed: new(atomic.Int64), backlog: waits, endToEnd: shape.rate > 0,
			ackPopper: shape.ackPopper,
		}
		if shape.groups > 0 {
			drain.group = fmt.Sprintf("group-%d", i)
			drain.ask += "&consumerGroup=" + drain.group
			if err := r.takePrimes(ctx, queue, drain.group, shape.partitions); err != nil {
				return nil, err
			}
		}
		drains = append(drains, drain)
	}
	before, err := fillBefore(ctx, *push, shape.before)
	if err != nil {
		return nil, err
	}
	stored.Add(before)
	length := r.config.Side
	if shape.lasting > 0 {
		length = shape.lasting
	}
	got := r.timedFor(ctx, length, func(ctx context.Context, s span) func() *sample {
		pushed := push.run(ctx, s)
		drained := make([]func() *sample, len(drains))
		for i, drain := range drains {
			drained[i] = drain.run(ctx, s, liveGrace+time.Duration(shape.before)*drainEach)
		}
		return func() *sample {
			sum := pushed()
			wanted.Store(stored.Load())
			// What was pushed is no result: what came through is. Nor is what is consumed of a backlog that shrinks.
			entered := sum.messages * int64(copies)
			sum.messages, sum.latencies = 0, newHistogram()
			for _, wait := range drained {
				sum.merge(wait())
			}
			sum.messages = min(sum.messages, entered)
			return sum
		}
	}, r.cluster.pids())
	if shape.days > 0 {
		if err := r.checkRetired(ctx, queue); err != nil {
			return nil, err
		}
	}
	got.tally = tallyOf(push.audits)
	return got, nil
}

// wakeLoadedSide does what wakeSide does beside an open loop at half the rate of push100. Costs are those of all messages then.
func (r *runner) wakeLoadedSide(ctx context.Context) (*sample, error) {
	var most float64
	if known := r.samples[sidePush100]; len(known) > 0 {
		most = known[len(known)-1].rate
	} else {
		got, err := r.pushSide(ctx, sidePush100, connections100, batch100, partitions, r.targets[:1])
		if err != nil {
			return nil, err
		}
		most = got.rate
	}
	queue, prefix, err := r.newQueue(ctx, sideWake50, partitions)
	if err != nil {
		return nil, err
	}
	woken, err := r.wakeLoad(ctx)
	if err != nil {
		return nil, err
	}
	load := &pushLoad{
		targets: r.targets[:1], queue: queue, prefix: prefix, connections: connections100, batch: batch100, partitions: partitions,
		rate: most / 2,
	}
	return r.timed(ctx, func(ctx context.Context, s span) func() *sample {
		pushed, woken := load.run(ctx, s), woken.start(ctx, s)
		return func() *sample {
			got, beside := woken(), pushed()
			got.beside = beside.messages
			got.failed += beside.failed
			got.failure = cmp.Or(got.failure, beside.failure)
			return got
		}
	}, r.cluster.pids()), nil
}

// wakeSide parks on the second broker and pushes to the first.
func (r *runner) wakeSide(ctx context.Context) (*sample, error) {
	load, err := r.wakeLoad(ctx)
	if err != nil {
		return nil, err
	}
	return r.timed(ctx, load.start, r.cluster.pids()), nil
}

func (r *runner) wakeLoad(ctx context.Context) (*wakeLoad, error) {
	queue, prefix, err := r.newDrainedQueue(ctx, sideWake, "", 1)
	if err != nil {
		return nil, err
	}
	return &wakeLoad{pushTo: r.targets[0], popAt: r.targets[1], queue: queue, prefix: prefix}, nil
}
