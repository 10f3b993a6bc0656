package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync/atomic"
	"text/tabwriter"
	"time"

	"waggle/client"
)

// GrowthReport shows how throughput changes with size, one axis at a time.
type GrowthReport struct {
	Points []Point  `json:"points"`
	Run    RunInfo  `json:"run"`
	Notes  []string `json:"notes"`
	// Profiles are there when they were asked for: one a size.
	Profiles []Profile `json:"profiles,omitempty"`
}

// Point is one size on one axis; everything else is as in live100, unless the axis says otherwise.
type Point struct {
	Axis string `json:"axis"`
	At   int64  `json:"at"`
	// Rate is what is comparable along the axis: messages a second, or bytes for payloads, deliveries for groups.
	Rate float64 `json:"rate"`
	Unit string  `json:"unit"`
	P50  float64 `json:"p50Millis"`
	P99  float64 `json:"p99Millis"`
	// Relative is Rate by the best of the smaller sizes; Flat says that it lies within 20 % below that or is higher. So an axis that
	// first has to fill the machine, such as connections, is judged from where it has.
	Relative       float64 `json:"relative"`
	Flat           bool    `json:"flat"`
	BrokerMicros   float64 `json:"brokerMicrosPerMessage"`
	PostgresMicros float64 `json:"postgresMicrosPerMessage"`
	// Resident is what the first broker held at the end, in bytes; 0 when it cannot be seen.
	Resident int64 `json:"residentBytes"`
	// Audit of connections and brokers, which only push, counts what is stored; it is null without the database's URL.
	Audit  *Tally `json:"audit"`
	Failed int64  `json:"failedCalls"`
}

// flatWithin is how much less than the best of the smaller sizes still counts as flat.
const flatWithin = 0.2

// growthAxis is what grows. measure is given one of its sizes.
type growthAxis struct {
	name, work, unit string
	// judged says why unit is what is compared, where that is not plain.
	judged  string
	sizes   []int64
	measure func(r *runner, ctx context.Context, at int64) (got *sample, rate float64, err error)
}

// activePartitions is how many partitions of a large queue are in use at most.
const activePartitions = 1000

var growthAxes = []growthAxis{
	{
		name: "partitions", work: "partitions in the queue, at most 1,000 of them active", unit: "messages/s",
		sizes: []int64{10, 100, 1_000, 10_000, 100_000, 1_000_000},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			shape := live100Shape()
			shape.partitions = int(min(at, activePartitions))
			shape.idle = int(at) - shape.partitions
			shape.group, shape.ask, shape.fresh = sparseGroup, shape.ask+"&consumerGroup="+sparseGroup, true
			return r.grow(ctx, shape)
		},
	},
	{
		name: "groups", work: "groups that each consume every message, with 16 consumers or one per group", unit: "deliveries/s",
		judged: "each group receives every message",
		sizes:  []int64{1, 3, 10, 30, 100},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			shape := live100Shape()
			shape.groups = int(at)
			return r.grow(ctx, shape)
		},
	},
	{
		name: "connections", work: "connections that push one message at a time", unit: "messages/s",
		judged: "a few connections do not saturate the machine",
		sizes:  []int64{1, 10, 100, 300, 1_000, 3_000, 10_000},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			got, err := r.pushSide(ctx, "growth", int(at), 1, partitions, r.targets[:1])
			if err != nil {
				return nil, 0, err
			}
			return got, got.rate, nil
		},
	},
	{
		name: "parked", work: "long polls waiting on another queue of the same broker", unit: "messages/s",
		sizes: []int64{0, 100, 1_000, 10_000},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			queue, _, err := r.newDrainedQueue(ctx, "parked", standingGroup, 1)
			if err != nil {
				return nil, 0, err
			}
			pops, err := parkAll(ctx, r.targets[:1], queue, int(at))
			defer pops.close()
			if err != nil {
				return nil, 0, err
			}
			return r.grow(ctx, live100Shape())
		},
	},
	{
		name: "payload", work: "payload size in bytes, up to 1 MB per batch", unit: "MB/s",
		judged: "message rates are not comparable across payload sizes",
		sizes:  []int64{100, 1_000, 10_000, 100_000, 1_000_000},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			shape := live100Shape()
			shape.payload, shape.batch = int(at), int(max(min(batch100, 1<<20/at), 1))
			shape.backlog = min(backlog100, max(256<<20/at, 64))
			got, rate, err := r.grow(ctx, shape)
			return got, rate * float64(at) / 1e6, err
		},
	},
	{
		name: "backlog", work: "records in the backlog at the start", unit: "messages/s",
		sizes: []int64{0, 10_000, 100_000, 1_000_000, 10_000_000},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			shape := live100Shape()
			shape.before = at
			return r.grow(ctx, shape)
		},
	},
	{
		name: "days", work: "days of retention, with 100,000 old records per day; one day of records expires during the run", unit: "messages/s",
		sizes: []int64{0, 1, 3, 10, 30},
		measure: func(r *runner, ctx context.Context, at int64) (*sample, float64, error) {
			shape := live100Shape()
			shape.days = int(at)
			shape.group, shape.ask, shape.fresh = sparseGroup, shape.ask+"&consumerGroup="+sparseGroup, true
			return r.grow(ctx, shape)
		},
	},
}

// axisOfBrokers takes clusters of its own.
var axisOfBrokers = growthAxis{
	name: "brokers", work: "brokers on the same machine and database, push100 with each request on a random one", unit: "messages/s",
	measure: func(r *runner, ctx context.Context, _ int64) (*sample, float64, error) {
		got, err := r.pushSide(ctx, sideCluster, connections100, batch100, partitions, r.targets)
		if err != nil {
			return nil, 0, err
		}
		return got, got.rate, nil
	},
}

// GrowthAxes are the names of the axes, in the order in which they are measured.
func GrowthAxes() []string {
	var names []string
	for _, a := range growthAxes {
		names = append(names, a.name)
	}
	return append(names, axisOfBrokers.name)
}

// Sizes are those of an axis that are measured: up to Most, 0 for all, or only those that are named.
type Sizes struct {
	Most int64
	Only []int64
}

func (s Sizes) hold(at int64) bool {
	if len(s.Only) > 0 {
		return slices.Contains(s.Only, at)
	}
	return s.Most <= 0 || at <= s.Most
}

// Growth measures the named axes. start makes a cluster of so many brokers for the axis
// brokers; without it that axis is left out.
func Growth(ctx context.Context, cluster Cluster, config Config, axes []string, sizes Sizes, start func(brokers int) (*OwnCluster, error)) (_ *GrowthReport, err error) {
	r := &runner{config: config, cluster: cluster, samples: map[string][]*sample{}}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.open(ctx); err != nil {
		return nil, err
	}
	out := &GrowthReport{Points: []Point{}}
	for _, axis := range growthAxes {
		if !slices.Contains(axes, axis.name) {
			continue
		}
		for _, at := range axis.sizes {
			if !sizes.hold(at) {
				continue
			}
			point, err := r.point(ctx, axis, at)
			if err != nil {
				return nil, fmt.Errorf("axis %s at %d: %w", axis.name, at, err)
			}
			out.add(*point)
			r.say("%s", &out.Points[len(out.Points)-1])
		}
	}
	if slices.Contains(axes, axisOfBrokers.name) && start != nil {
		for brokers := int64(1); brokers <= 5; brokers++ {
			if !sizes.hold(brokers) {
				continue
			}
			point, profiles, err := pointOfBrokers(ctx, config, brokers, start)
			if err != nil {
				return nil, fmt.Errorf("axis %s at %d: %w", axisOfBrokers.name, brokers, err)
			}
			r.profiles = append(r.profiles, profiles...)
			out.add(*point)
			r.say("%s", &out.Points[len(out.Points)-1])
		}
	}
	info := r.report(nil)
	out.Run, out.Notes, out.Profiles = info.Run, info.Notes, info.Profiles
	return out, nil
}

func pointOfBrokers(
	ctx context.Context, config Config, brokers int64, start func(int) (*OwnCluster, error),
) (_ *Point, _ []Profile, err error) {
	own, err := start(int(brokers))
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, own.Stop()) }()
	r := &runner{config: config, cluster: own.Cluster, samples: map[string][]*sample{}}
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.open(ctx); err != nil {
		return nil, nil, err
	}
	point, err := r.point(ctx, axisOfBrokers, brokers)
	return point, r.profiles, err
}

func (r *runner) grow(ctx context.Context, shape liveShape) (*sample, float64, error) {
	got, err := r.liveSide(ctx, "growth", shape)
	if err != nil {
		return nil, 0, err
	}
	return got, got.rate, nil
}

// point measures one size: the median of the rounds.
func (r *runner) point(ctx context.Context, axis growthAxis, at int64) (*Point, error) {
	var points []Point
	r.current = fmt.Sprintf("%s at %d", axis.name, at)
	for r.round = range r.config.Rounds {
		if r.db != nil {
			if err := r.db.settle(ctx); err != nil {
				return nil, err
			}
		}
		got, rate, err := axis.measure(r, ctx, at)
		if err == nil {
			err = context.Cause(ctx)
		}
		if err != nil {
			return nil, err
		}
		p := Point{Axis: axis.name, At: at, Unit: axis.unit, Rate: rate, Failed: got.failed}
		if got.messages > 0 {
			p.P50, p.P99 = got.quantile(50), got.quantile(99)
			p.BrokerMicros = float64(got.cost.brokers.Nanoseconds()) / 1000 / float64(got.messages)
			p.PostgresMicros = float64(got.cost.postgres.Nanoseconds()) / 1000 / float64(got.messages)
		}
		p.Audit = got.tally
		if pid := r.cluster.Brokers[0].PID; pid > 0 {
			p.Resident, _ = statusBytes(pid, "VmRSS:") // 0 says that it cannot be seen
		}
		points = append(points, p)
		if err := r.cleanWithin(ctx, min(10*r.config.Side, purgePatience)); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(points, func(a, b Point) int { return cmp.Compare(a.Rate, b.Rate) })
	middle := points[len(points)/2]
	for i := range points {
		if i == len(points)/2 {
			continue
		}
		middle.Failed += points[i].Failed
		if middle.Audit != nil {
			middle.Audit.add(*points[i].Audit)
		}
	}
	return &middle, nil
}

// add compares the point with the smaller ones of its axis.
func (g *GrowthReport) add(p Point) {
	best, found := 0.0, false
	for _, o := range g.Points {
		if o.Axis == p.Axis {
			best, found = max(best, o.Rate), true
		}
	}
	if !found {
		best = p.Rate
	}
	if best > 0 {
		p.Relative = p.Rate / best
	}
	p.Flat = p.Relative >= 1-flatWithin
	g.Points = append(g.Points, p)
}

func (p *Point) String() string {
	return fmt.Sprintf("%-11s %9d %10.0f %s, %.2f of the best smaller size, p99 %.1f ms", p.Axis, p.At, p.Rate, p.Unit, p.Relative, p.P99)
}

// verdict says of a whole axis whether it is flat, and where it is not.
func (g *GrowthReport) verdict(axis string) string {
	least, bent := math.Inf(1), ""
	var p99s []float64
	for _, p := range g.Points {
		if p.Axis != axis {
			continue
		}
		least = min(least, p.Relative)
		p99s = append(p99s, p.P99)
		if !p.Flat {
			bent += fmt.Sprintf(", %.2f at %d", p.Relative, p.At)
		}
	}
	text := fmt.Sprintf("flat (at least %.2f of the best smaller size)", least)
	if bent != "" {
		text = "not flat" + bent + " of the best smaller size"
	}
	return fmt.Sprintf("%s; p99 %.1f to %.1f ms", text, slices.Min(p99s), slices.Max(p99s))
}

// fillBefore stores records that wait when a side begins, and returns how many there are.
func fillBefore(ctx context.Context, load pushLoad, records int64) (int64, error) {
	if records == 0 {
		return 0, nil
	}
	load.backlog, load.rate, load.most = nil, 0, records
	load.firstWriter += load.connections
	load.stored = new(atomic.Int64)
	far := time.Now().Add(30 * time.Minute)
	if filled := load.run(ctx, span{far, far})(); filled.failed > 0 {
		return 0, fmt.Errorf("fill: %w", filled.failure)
	}
	return load.stored.Load(), context.Cause(ctx)
}

const (
	recordsPerDay = 100_000
	// expiresWithin is how long it takes a day's records to expire, in seconds.
	expiresWithin = 5
)

// fillDays stores what a queue of so many days holds, and lets retention have the oldest of them from now on.
func (r *runner) fillDays(ctx context.Context, load pushLoad, days int) error {
	if r.db == nil {
		return errors.New("a database URL is required")
	}
	if _, err := fillBefore(ctx, load, int64(days)*recordsPerDay); err != nil {
		return err
	}
	if _, err := r.db.conn.Exec(ctx, sqlText("growth_age"), load.queue, days, expiresWithin); err != nil {
		return fmt.Errorf("backdate records: %w", err)
	}
	if err := r.db.settle(ctx); err != nil {
		return err
	}
	_, err := r.client.Configure(ctx, client.Configuration{Queue: load.queue, Options: map[string]any{
		"retentionEnabled": true, "retentionSeconds": days * 24 * 60 * 60,
	}})
	return err
}

// checkRetired says so when retention had no occasion to work, as in a side that is shorter than its interval.
func (r *runner) checkRetired(ctx context.Context, queue string) error {
	var retired int64
	if err := r.db.conn.QueryRow(ctx, sqlText("growth_retained"), queue).Scan(&retired); err != nil {
		return fmt.Errorf("count records deleted by retention: %w", err)
	}
	if retired == 0 {
		r.note("days: retention deleted nothing during a measurement of %v", r.config.Side)
	} else {
		r.say("retention deleted %d records", retired)
	}
	return nil
}

// WriteText writes the report as a table.
func (g *GrowthReport) WriteText(w io.Writer) {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(out, "axis\tat\trate\tunit\trelative\tflat\tp50 ms\tp99 ms\tbroker us\tpostgres us\tbroker MB\tlost\tduplicated\tout of order\t")
	for _, p := range g.Points {
		flat := "no"
		if p.Flat {
			flat = "yes"
		}
		audit := "-\t-\t-"
		if p.Audit != nil {
			audit = fmt.Sprintf("%d\t%d\t%d", p.Audit.Lost, p.Audit.Duplicates, p.Audit.Disordered)
		}
		fmt.Fprintf(out, "%s\t%d\t%.0f\t%s\t%.2f\t%s\t%.1f\t%.1f\t%.1f\t%.1f\t%.0f\t%s\t\n", p.Axis, p.At, p.Rate, p.Unit, p.Relative, flat, p.P50, p.P99,
			p.BrokerMicros, p.PostgresMicros, float64(p.Resident)/(1<<20), audit)
	}
	out.Flush()
	fmt.Fprintf(w, "Flat means at most %.0f %% below the best result at a smaller size. The load is closed-loop, so latency grows with the requests in flight.\n",
		100*flatWithin)
	for _, a := range append(slices.Clone(growthAxes), axisOfBrokers) {
		if !slices.ContainsFunc(g.Points, func(p Point) bool { return p.Axis == a.name }) {
			continue
		}
		judged := a.unit
		if a.judged != "" {
			judged += ", because " + a.judged
		}
		fmt.Fprintf(w, "%s: %s\n  judged by %s: %s\n", a.name, a.work, judged, g.verdict(a.name))
	}
	writeProfiles(w, g.Profiles)
	for _, note := range g.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
}
