package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"text/tabwriter"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/jackc/pgx/v5"

	"waggle/client"
	"waggle/pg"
)

// HostileReport is what a steady load went through.
type HostileReport struct {
	Cases []HostileCase `json:"cases"`
	Run   RunInfo       `json:"run"`
	Notes []string      `json:"notes"`
	// Profiles are there when they were asked for: of the load alone, and of each case while it lasted.
	Profiles []Profile `json:"profiles,omitempty"`
}

// HostileCase is one bad thing that happened in the middle of an open loop. Latencies run from the planned push to the
// acknowledgement.
type HostileCase struct {
	Name string `json:"name"`
	Work string `json:"work"`
	// Offered is the rate of the open loop, Kept what came through while the bad thing lasted, by what came through right before.
	Offered float64 `json:"offeredPerSecond"`
	Kept    float64 `json:"kept"`
	// The p99 before, during and after, by the moment in which a push was planned.
	P99Before float64 `json:"p99BeforeMillis"`
	P99During float64 `json:"p99DuringMillis"`
	P99After  float64 `json:"p99AfterMillis"`
	// LongestGap is the longest time without an answered push from the beginning of the bad thing on.
	LongestGap float64 `json:"longestGapMillis"`
	// Recovery is the time until 90 % of the offered rate came through again, from the end of what lasts, or from the blow; null when
	// it never did.
	Recovery *float64 `json:"recoveryMillis"`
	Failed   int64    `json:"failedCalls"`
	Failure  string   `json:"firstFailure,omitempty"`
	Audit    Tally    `json:"audit"`
}

// hostileCase begins a bad thing and returns what ends it.
type hostileCase struct {
	name, work string
	// blow says that it happens in a moment; else it lasts until it is ended.
	blow bool
	// lacks says what the cluster has not that the case takes; nil where that is nothing.
	lacks func(r *runner) string
	begin func(r *runner, ctx context.Context) (end func() error, err error)
}

var hostileCases = []hostileCase{
	{name: "snapshot", work: "a snapshot is held", begin: (*runner).holdSnapshot},
	{name: "idle", work: "a session that has read the hot tables stays idle in its transaction", begin: (*runner).holdIdle},
	{name: "checkpoints", work: "continuous checkpoints", begin: repeating(sqlText("checkpoint"), 0)},
	{name: "vacuum", work: "continuous vacuum of the hot tables", begin: repeating(sqlText("hostile_vacuum"), 0)},
	{
		name: "backends", work: "all broker database connections are terminated every second",
		begin: repeating(sqlText("hostile_backends"), time.Second),
	},
	{name: "restart", work: "PostgreSQL is shut down and restarted", blow: true, lacks: lacksServer, begin: (*runner).restart},
	{
		name: "crash", work: "a backend is killed: PostgreSQL terminates all others and runs crash recovery", blow: true, lacks: lacksProcesses,
		begin: (*runner).crash,
	},
	{name: "broker", work: "one broker of several is killed; consumers are on another one", blow: true, lacks: lacksBroker, begin: (*runner).killBroker},
}

// HostileCases are the names of the cases, in the order in which they are run.
func HostileCases() []string {
	names := make([]string, len(hostileCases))
	for i, c := range hostileCases {
		names[i] = c.name
	}
	return names
}

// Hostile runs the named cases, each for hold, and as long but at most mostAside before and after.
func Hostile(ctx context.Context, cluster Cluster, config Config, names []string, hold time.Duration) (_ *HostileReport, err error) {
	r := &runner{config: config, cluster: cluster, samples: map[string][]*sample{}}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	if r.db == nil {
		return nil, errors.New("a database URL is required")
	}
	out := &HostileReport{Cases: []HostileCase{}}
	r.round, r.current = r.config.Rounds-1, sideLive100 // there is one round

	// The cases push through all brokers, which costs more. Half of one broker's maximum would leave no headroom.
	shape := live100Shape()
	shape.spread = true
	closedLoop, err := r.liveSide(ctx, sideLive100, shape)
	if err != nil {
		return nil, fmt.Errorf("measure maximum throughput: %w", err)
	}
	most := closedLoop.rate
	r.say("maximum %.0f/s; offering half that rate", most)
	for _, c := range hostileCases {
		if !slices.Contains(names, c.name) {
			continue
		}
		if c.lacks != nil {
			if missing := c.lacks(r); missing != "" {
				r.note("%s skipped: %s", c.name, missing)
				continue
			}
		}
		got, err := r.hostileCase(ctx, c, most/2, hold)
		if err != nil {
			return nil, fmt.Errorf("case %s: %w", c.name, err)
		}
		out.Cases = append(out.Cases, *got)
		r.say("%-12s kept %.2f, p99 %.1f / %.1f / %.1f ms, longest gap %.0f ms, %d failed requests, %s",
			c.name, got.Kept, got.P99Before, got.P99During, got.P99After, got.LongestGap, got.Failed, &got.Audit)
	}
	info := r.report(nil)
	out.Run, out.Notes, out.Profiles = info.Run, info.Notes, info.Profiles
	return out, nil
}

// hostileSample is one look at the counters of a load.
type hostileSample struct {
	at               time.Time
	stored, consumed int64
}

const (
	hostileLook = 20 * time.Millisecond
	// mostAside is how long the load runs before and after at most.
	mostAside = 30 * time.Second
	// hostileLease is short, so that what was on its way to a consumer when an answer was lost comes again while it is measured.
	hostileLease = 10 * time.Second
)

// The parts of a case that latencies are told apart by.
const (
	partBefore = iota
	partDuring
	partAfter
)

func (r *runner) hostileCase(ctx context.Context, c hostileCase, rate float64, hold time.Duration) (*HostileCase, error) {
	queue, prefix, err := r.newDrainedQueue(ctx, "hostile-"+c.name, "", partitions)
	if err != nil {
		return nil, err
	}
	_, err = r.client.Configure(ctx, client.Configuration{Queue: queue, Options: map[string]any{"leaseTime": int(hostileLease.Seconds())}})
	if err != nil {
		return nil, err
	}
	ledger := newAudit(prefix, connections100, partitions)
	ledger.batch = batch100
	var stored, wanted, consumed atomic.Int64
	wanted.Store(math.MaxInt64)
	aside := min(hold, mostAside)
	s := r.spanOf(r.config.WarmUp, hold+2*aside)
	begins, ends := s.begin.Add(aside), s.end.Add(-aside)
	push := &pushLoad{
		targets: r.targets, queue: queue, prefix: prefix, connections: connections100, batch: batch100, partitions: partitions,
		audits: []*audit{ledger}, stored: &stored, rate: rate,
	}
	drain := &drainLoad{
		target: r.targets[0], queue: queue, consumers: consumers100, ask: askBatch(batch100), audit: ledger, wanted: &wanted, consumed: &consumed,
		endToEnd: true, again: true,
		partOf: func(planned time.Time) int {
			switch {
			case planned.Before(begins):
				return partBefore
			case planned.Before(ends):
				return partDuring
			}
			return partAfter
		},
	}
	pushed, drained := push.run(ctx, s), drain.run(ctx, s, aside+liveGrace)
	looking, stopLooking := context.WithCancel(ctx)
	var looks []hostileSample
	var looked sync.WaitGroup
	looked.Go(func() {
		for sleepUntil(looking, time.Now().Add(hostileLook)) {
			looks = append(looks, hostileSample{time.Now(), stored.Load(), consumed.Load()})
		}
	})
	sleepUntil(ctx, begins)
	blow := time.Now()
	finish := r.profileSide(ctx, c.name, hold)
	end, err := c.begin(r, ctx)
	sleepUntil(ctx, ends)
	if err == nil {
		err = end()
	}
	over := time.Now()
	if r.config.Profile {
		if err := errors.Join(r.reopen(ctx), finish()); err != nil {
			r.note("%s: %v", c.name, err)
		}
	}
	pushing := pushed()
	wanted.Store(stored.Load())
	got := drained()
	stopLooking()
	looked.Wait()
	if err != nil {
		return nil, err
	}
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	out := &HostileCase{
		Name: c.name, Work: c.work, Offered: rate, Failed: pushing.failed + got.failed, Audit: ledger.result(),
		P99Before: p99Of(got.parts[partBefore]), P99During: p99Of(got.parts[partDuring]), P99After: p99Of(got.parts[partAfter]),
	}
	if failure := errors.Join(pushing.failure, got.failure); failure != nil {
		out.Failure = failure.Error()
	}
	perSecond := func(from, to time.Time) float64 {
		return float64(consumedBetween(looks, from, to)) / to.Sub(from).Seconds()
	}
	if before := perSecond(s.begin, blow); before > 0 {
		out.Kept = perSecond(blow, over) / before
	}
	out.LongestGap = float64(longestGap(looks, blow, s.end).Microseconds()) / 1000
	since := over
	if c.blow {
		since = blow
	}
	if took, ok := recovery(looks, since, rate); ok {
		millis := float64(took.Microseconds()) / 1000
		out.Recovery = &millis
	}
	return out, r.reopen(ctx)
}

func p99Of(part *hdrhistogram.Histogram) float64 {
	if part == nil {
		return 0
	}
	return float64(part.ValueAtQuantile(99)) / 1000
}

// consumedBetween is how many were acknowledged between two moments.
func consumedBetween(looks []hostileSample, from, to time.Time) int64 {
	first, last := int64(-1), int64(0)
	for _, l := range looks {
		if l.at.Before(from) || l.at.After(to) {
			continue
		}
		if first < 0 {
			first = l.consumed
		}
		last = l.consumed
	}
	return max(last-max(first, 0), 0)
}

// longestGap is the longest time within a span in which no push was answered, as exact as the looks.
func longestGap(looks []hostileSample, from, to time.Time) (longest time.Duration) {
	since, stored := from, int64(-1)
	for _, l := range looks {
		if l.at.Before(from) || l.at.After(to) {
			continue
		}
		if l.stored != stored {
			since, stored = l.at, l.stored
		}
		longest = max(longest, l.at.Sub(since))
	}
	return longest
}

// recoveryWindow is over how long a rate is taken when it is sought when the load came through again.
const recoveryWindow = 500 * time.Millisecond

// recovery is how long after a moment it took until 90 % of the offered rate came through for a window.
func recovery(looks []hostileSample, after time.Time, rate float64) (time.Duration, bool) {
	begin := 0
	for i, l := range looks {
		if l.at.Before(after) {
			begin = i + 1
			continue
		}
		for looks[begin].at.Add(recoveryWindow).Before(l.at) {
			begin++
		}
		took := l.at.Sub(looks[begin].at)
		if took >= recoveryWindow*9/10 && float64(l.consumed-looks[begin].consumed)/took.Seconds() >= 0.9*rate {
			return max(looks[begin].at.Sub(after), 0), true
		}
	}
	return 0, false
}

func (r *runner) holdSnapshot(ctx context.Context) (func() error, error) { return r.db.hold(ctx) }

func (r *runner) holdIdle(ctx context.Context) (func() error, error) {
	return r.db.keepOpen(ctx, "read in a transaction", sqlText("hostile_idle"), pgx.TxOptions{})
}

// repeating runs a statement again and again on a connection of its own.
func repeating(sql string, pause time.Duration) func(*runner, context.Context) (func() error, error) {
	return func(r *runner, ctx context.Context) (func() error, error) {
		conn, err := pg.Connect(ctx, r.db.url, applicationName)
		if err != nil {
			return nil, err
		}
		looping, stop := context.WithCancel(ctx)
		done := make(chan error, 1)
		go func() {
			for looping.Err() == nil {
				if _, err := conn.Exec(ctx, sql); err != nil {
					done <- err
					return
				}
				sleepUntil(looping, time.Now().Add(pause))
			}
			done <- nil
		}()
		return func() error {
			stop()
			return errors.Join(<-done, conn.Close(context.WithoutCancel(ctx)))
		}, nil
	}
}

func lacksServer(r *runner) string {
	if r.cluster.restart == nil {
		return "requires a PostgreSQL server started by bench"
	}
	return ""
}

func (r *runner) restart(context.Context) (func() error, error) {
	if err := r.cluster.restart(); err != nil {
		return nil, fmt.Errorf("restart PostgreSQL: %w", err)
	}
	return func() error { return nil }, nil
}

func lacksProcesses(r *runner) string {
	if r.db.postmaster == 0 {
		return "the server runs on another machine"
	}
	return ""
}

// crash kills a server process of a broker. The server then ends all its processes and recovers.
func (r *runner) crash(ctx context.Context) (func() error, error) {
	var pid int
	if err := r.db.conn.QueryRow(ctx, sqlText("hostile_victim")).Scan(&pid); err != nil {
		return nil, fmt.Errorf("find a server process: %w", err)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		return nil, fmt.Errorf("kill server process %d: %w", pid, err)
	}
	return func() error { return nil }, nil
}

func lacksBroker(r *runner) string {
	if n := len(r.cluster.Brokers); n < 2 || r.cluster.Brokers[n-1].PID <= 0 {
		return "requires two brokers on this machine"
	}
	return ""
}

func (r *runner) killBroker(context.Context) (func() error, error) {
	last := r.cluster.Brokers[len(r.cluster.Brokers)-1]
	if err := syscall.Kill(last.PID, syscall.SIGKILL); err != nil {
		return nil, fmt.Errorf("kill broker %s: %w", last.Name, err)
	}
	return func() error { return nil }, nil
}

// reopen replaces the bench's own connection if the case has ended it.
func (r *runner) reopen(ctx context.Context) error {
	if r.db.conn.Ping(ctx) == nil {
		return nil
	}
	conn, err := pg.Connect(ctx, r.db.url, applicationName)
	if err != nil {
		return err
	}
	r.db.conn = conn
	return nil
}

// WriteText writes the report as a table.
func (h *HostileReport) WriteText(w io.Writer) {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(out, "case\toffered/s\tkept\tp99 before\tduring\tafter ms\tlongest gap ms\trecovery ms\tfailed\tlost\tduplicated\tout of order\t")
	for _, c := range h.Cases {
		fmt.Fprintf(out, "%s\t%.0f\t%.2f\t%.1f\t%.1f\t%.1f\t%.0f\t%s\t%d\t%d\t%d\t%d\t\n", c.Name, c.Offered, c.Kept, c.P99Before, c.P99During, c.P99After,
			c.LongestGap, cell("%.0f", c.Recovery), c.Failed, c.Audit.Lost, c.Audit.Duplicates, c.Audit.Disordered)
	}
	out.Flush()
	for _, c := range h.Cases {
		fmt.Fprintf(w, "%s: %s; %s\n", c.Name, c.Work, &c.Audit)
		if c.Failure != "" {
			fmt.Fprintf(w, "  first failure: %s\n", c.Failure)
		}
	}
	writeProfiles(w, h.Profiles)
	for _, note := range h.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
}
