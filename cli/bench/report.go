package bench

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"text/tabwriter"
)

// Report is what a run measured.
type Report struct {
	Rows []Row `json:"rows"`
	// Run says on what and how it was measured.
	Run RunInfo `json:"run"`
	// Notes are what a reader has to know before comparing.
	Notes []string `json:"notes"`
	// Profiles are there when they were asked for: one a side.
	Profiles []Profile `json:"profiles,omitempty"`
}

// RunInfo describes a run.
type RunInfo struct {
	Version    string  `json:"version"`
	Go         string  `json:"go"`
	Postgres   string  `json:"postgres"`
	Processors int     `json:"processors"`
	Brokers    int     `json:"brokers"`
	Rounds     int     `json:"rounds"`
	Side       float64 `json:"sideSeconds"`
	Records    int64   `json:"drainRecords"`
	Ack        string  `json:"ack"`
}

// Row is one line of the report: medians over the rounds. Ratio is Value / Yardstick; higher is better, but for wake,
// whose Value is its p50 in milliseconds and whose Budget is the limit for that. Pointers are nil where something could
// not be measured.
type Row struct {
	Name      string   `json:"name"`
	Work      string   `json:"work"`
	Against   string   `json:"against"`
	Unit      string   `json:"unit"`
	Value     float64  `json:"value"`
	Yardstick *float64 `json:"yardstick"`
	Ratio     *float64 `json:"ratio"`
	Budget    *float64 `json:"budget"`
	// Met is null when the yardstick could not be measured.
	Met *bool `json:"met"`

	P50  float64 `json:"p50Millis"`
	P99  float64 `json:"p99Millis"`
	P999 float64 `json:"p999Millis"`
	Max  float64 `json:"maxMillis"`
	// Spread is the lowest and the highest of the rounds: of the ratio, or of the value where there is none.
	Spread [2]float64 `json:"spread"`
	// Curve is the latency by percentile, of all rounds together.
	Curve []Percentile `json:"latencies,omitempty"`
	// Held only: the p99 of the first and of the last part of the time.
	P99First *float64 `json:"p99FirstMillis,omitempty"`
	P99Last  *float64 `json:"p99LastMillis,omitempty"`
	// Idle only: statements a second of the busiest broker, which leads and is what counts, and of all in the mean.
	Busiest *float64 `json:"busiestBroker,omitempty"`
	Mean    *float64 `json:"meanBroker,omitempty"`
	// Memory only: kB of an idle partition, and the limit for that.
	PartitionKB    *float64 `json:"idlePartitionKB,omitempty"`
	PartitionLimit *float64 `json:"idlePartitionLimitKB,omitempty"`
	// Memory only: what standing things cost, one by one.
	Standing []StandingCost `json:"standing,omitempty"`
	// Mixed only: what each part did beside the others.
	Parts []PartOfMix `json:"parts,omitempty"`
	// Wake only: the p50 and p99 of the one-row update, and the limit for the p99.
	UpdateP50 *float64 `json:"updateP50Millis,omitempty"`
	UpdateP99 *float64 `json:"updateP99Millis,omitempty"`
	BudgetP99 *float64 `json:"budgetP99Millis,omitempty"`

	BrokerMicros   *float64 `json:"brokerMicrosPerMessage"`
	PostgresMicros *float64 `json:"postgresMicrosPerMessage"`
	LoadMicros     *float64 `json:"loadMicrosPerMessage"`
	// Commits counts transactions that wrote.
	Commits *float64 `json:"commitsPerMessage"`
	WAL     *float64 `json:"walBytesPerMessage"`

	// PeakMemory is the highest resident size of a broker during a round, where brokers run on this machine.
	PeakMemory *int64 `json:"peakMemoryBytes"`

	Failed int64  `json:"failedCalls"`
	Audit  *Tally `json:"audit,omitempty"`
	// Rounds are the single measurements of value and yardstick, in order.
	Rounds []RoundValue `json:"rounds"`
}

// PartOfMix is one of the loads of the row mixed: medians over the rounds.
type PartOfMix struct {
	Name string  `json:"name"`
	Rate float64 `json:"messagesPerSecond"`
	P50  float64 `json:"p50Millis"`
	P99  float64 `json:"p99Millis"`
}

// Percentile is a point of a latency curve.
type Percentile struct {
	Percentile float64 `json:"percentile"`
	Millis     float64 `json:"millis"`
}

// RoundValue is one round of a row.
type RoundValue struct {
	Value     float64  `json:"value"`
	Yardstick *float64 `json:"yardstick"`
}

func (r *runner) report(specs []rowSpec) *Report {
	out := &Report{
		Rows: []Row{},
		Run: RunInfo{
			Version: r.config.Version, Go: runtime.Version(), Processors: runtime.NumCPU(), Brokers: len(r.cluster.Brokers),
			Rounds: r.config.Rounds, Side: r.config.Side.Seconds(), Records: r.config.Records, Ack: "each",
		},
		Notes: append([]string{}, r.notes...), Profiles: r.profiles,
	}
	if r.config.AckLast {
		out.Run.Ack = "last of each batch"
	}
	if r.db != nil {
		out.Run.Postgres = r.db.version
		if r.db.cannotCheckpoint {
			out.Notes = append(out.Notes, "no privilege to run CHECKPOINT: measurements did not start from the same state")
		}
	}
	for _, spec := range specs {
		if len(r.samples[spec.side]) > 0 {
			row := makeRow(spec, r.samples[spec.side], r.samples[spec.yardstick])
			row.spread()
			out.Rows = append(out.Rows, row)
		}
	}
	return out
}

// makeRow takes medians. Yardsticks may be missing as a whole.
func makeRow(spec rowSpec, values, yardsticks []*sample) Row {
	row := Row{Name: spec.name, Work: spec.work, Against: spec.against, Unit: "messages/s"}
	row.P50 = medianOf(values, func(s *sample) float64 { return s.quantile(50) })
	row.P99 = medianOf(values, func(s *sample) float64 { return s.quantile(99) })
	row.latencies(values)
	for _, s := range values {
		if s.cost.peak > 0 && (row.PeakMemory == nil || *row.PeakMemory < s.cost.peak) {
			row.PeakMemory = &s.cost.peak
		}
		row.Failed += s.failed
		if s.tally != nil {
			if row.Audit == nil {
				row.Audit = &Tally{}
			}
			row.Audit.add(*s.tally)
		}
	}
	if values[0].standing != nil {
		row.stand(values[0].standing)
		return row
	}
	row.costs(values)
	if spec.side == sideWake || spec.side == sideWake50 {
		row.wake(values, yardsticks, spec.side == sideWake)
		return row
	}
	row.Value = medianOf(values, (*sample).perSecond)
	row.mix(values)
	for i, s := range values {
		round := RoundValue{Value: s.rate}
		if i < len(yardsticks) {
			round.Yardstick = &yardsticks[i].rate
		}
		row.Rounds = append(row.Rounds, round)
	}
	if spec.budget > 0 {
		row.Budget = &spec.budget
	}
	if len(yardsticks) > 0 {
		yardstick := medianOf(yardsticks, (*sample).perSecond)
		ratio := row.Value / yardstick
		met := ratio >= spec.budget && (row.Audit == nil || row.Audit.clean())
		if spec.side == sideHeld {
			met = row.steady(values[0]) && met
		}
		row.Yardstick, row.Ratio, row.Met = &yardstick, &ratio, &met
	}
	return row
}

func (row *Row) costs(values []*sample) {
	row.BrokerMicros = perMessage(values, func(s *sample) float64 { return float64(s.cost.brokers.Nanoseconds()) / 1000 })
	row.PostgresMicros = perMessage(values, func(s *sample) float64 { return float64(s.cost.postgres.Nanoseconds()) / 1000 })
	row.LoadMicros = perMessage(values, func(s *sample) float64 { return float64(s.cost.load.Nanoseconds()) / 1000 })
	row.Commits = perMessage(values, func(s *sample) float64 { return float64(s.cost.writes) })
	row.WAL = perMessage(values, func(s *sample) float64 { return float64(s.cost.wal) })
}

var curvePercentiles = []float64{10, 25, 50, 75, 90, 95, 99, 99.5, 99.9, 99.95, 99.99}

// latencies are taken over all rounds together where rare ones count.
func (row *Row) latencies(values []*sample) {
	all := newHistogram()
	for _, s := range values {
		all.Merge(s.latencies)
	}
	if all.TotalCount() == 0 {
		return
	}
	at := func(percentile float64) float64 { return float64(all.ValueAtQuantile(percentile)) / 1000 }
	row.P999, row.Max = at(99.9), float64(all.Max())/1000
	for _, percentile := range curvePercentiles {
		if float64(all.TotalCount())*(1-percentile/100) >= 1 { // what fewer have seen is no percentile
			row.Curve = append(row.Curve, Percentile{percentile, at(percentile)})
		}
	}
}

// spread fills Spread in from the rounds.
func (row *Row) spread() {
	for i, round := range row.Rounds {
		v := round.Value
		if row.Ratio != nil {
			if round.Yardstick == nil {
				continue
			}
			v /= *round.Yardstick
		}
		if i == 0 {
			row.Spread = [2]float64{v, v}
		}
		row.Spread = [2]float64{min(row.Spread[0], v), max(row.Spread[1], v)}
	}
}

// mix fills Parts in.
func (row *Row) mix(values []*sample) {
	for _, part := range mixedParts {
		if values[0].mixed[part.name] == nil {
			continue
		}
		median := func(of func(*sample) float64) float64 {
			return medianOf(values, func(s *sample) float64 { return of(s.mixed[part.name]) })
		}
		row.Parts = append(row.Parts, PartOfMix{
			Name: part.name, Rate: median((*sample).perSecond),
			P50: median(func(s *sample) float64 { return s.quantile(50) }), P99: median(func(s *sample) float64 { return s.quantile(99) }),
		})
	}
}

// steady compares the end of a long side with its beginning.
func (row *Row) steady(s *sample) bool {
	first, last := s.parts[0], s.parts[heldParts-1]
	if first == nil || last == nil {
		return false
	}
	p99First, p99Last := float64(first.ValueAtQuantile(99))/1000, float64(last.ValueAtQuantile(99))/1000
	row.P99First, row.P99Last = &p99First, &p99Last
	return p99Last <= 3*p99First
}

// stand is about a cluster that stands still: the less, the better.
func (row *Row) stand(s *standing) {
	budget, met := idleLimit, s.busiest <= idleLimit
	row.Unit, row.Value = "statements/s", s.busiest
	if row.Name == "idle" {
		row.Busiest, row.Mean = &s.busiest, &s.statements
	}
	if row.Name == "memory" {
		limit, partition := partitionLimit, s.partition/1024
		row.Unit, row.Value, row.PartitionKB, row.PartitionLimit = "kB", s.pop/1024, &partition, &limit
		row.Standing = s.costs
		budget, met = popLimit, row.Value <= popLimit && partition <= limit
	}
	row.Budget, row.Met = &budget, &met
	row.Rounds = []RoundValue{{Value: row.Value}}
}

// wake has limits in place of a ratio.
func (row *Row) wake(values, updates []*sample, limited bool) {
	row.Unit = "ms"
	row.Value = row.P50
	for i, s := range values {
		round := RoundValue{Value: s.quantile(50)}
		if i < len(updates) {
			update := updates[i].quantile(50)
			round.Yardstick = &update
		}
		row.Rounds = append(row.Rounds, round)
	}
	if len(updates) == 0 {
		return
	}
	p50 := medianOf(updates, func(s *sample) float64 { return s.quantile(50) })
	p99 := medianOf(updates, func(s *sample) float64 { return s.quantile(99) })
	row.UpdateP50, row.UpdateP99 = &p50, &p99
	if !limited {
		return
	}
	limit50, limit99 := wakeLimits(p50, p99)
	met := row.P50 <= limit50 && row.P99 <= limit99 && row.Audit.clean()
	row.Budget, row.BudgetP99, row.Met = &limit50, &limit99, &met
}

func (s *sample) perSecond() float64 { return s.rate }

func medianOf(samples []*sample, of func(*sample) float64) float64 {
	values := make([]float64, len(samples))
	for i, s := range samples {
		values[i] = of(s)
	}
	return median(values)
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}

// perMessage is the median of a cost a message, nil when it is not known in any round.
func perMessage(samples []*sample, of func(*sample) float64) *float64 {
	var known []float64
	for _, s := range samples {
		if total := of(s); total >= 0 && s.messages > 0 {
			known = append(known, total/float64(s.messages+s.beside))
		}
	}
	if len(known) == 0 {
		return nil
	}
	m := median(known)
	return &m
}

// WriteText writes the report as a table.
func (r *Report) WriteText(w io.Writer) {
	out := tabwriter.NewWriter(w, 0, 4, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(out, "scenario\tvalue\tbaseline\tratio\trange\ttarget\tmet\tp50 ms\tp99 ms\tbroker us\tpostgres us\tload us\tcommits\twal B\tpeak MB\t")
	for _, row := range r.Rows {
		format := "%.0f"
		yardstick := row.Yardstick
		if row.Unit != "messages/s" {
			format = "%.2f"
			yardstick = row.UpdateP50
		}
		rounds := fmt.Sprintf("%.2f-%.2f", row.Spread[0], row.Spread[1])
		if row.Ratio == nil && row.Unit == "messages/s" {
			rounds = fmt.Sprintf("%.0f-%.0f", row.Spread[0], row.Spread[1])
		}
		fmt.Fprintf(out, "%s\t"+format+"\t%s\t%s\t%s\t%s\t%s\t%.2f\t%.2f\t%s\t%s\t%s\t%s\t%s\t%s\t\n",
			row.Name, row.Value, cell(format, yardstick), cell("%.2f", row.Ratio), rounds, cell("%.2f", row.Budget), verdict(row.Met),
			row.P50, row.P99, cell("%.2f", row.BrokerMicros), cell("%.2f", row.PostgresMicros), cell("%.2f", row.LoadMicros),
			cell("%.4f", row.Commits), cell("%.0f", row.WAL), megabytes(row.PeakMemory))
	}
	out.Flush()
	fmt.Fprintf(w, "\nCosts are CPU time, write transactions and WAL per message; peak memory is per broker. Medians of %d rounds of %.1f s\n"+
		"per measurement. The range is the lowest and highest ratio across rounds, or value if there is no ratio.\n"+
		"%d processors, %d brokers, PostgreSQL %s, waggle %s, ack of %s.\n",
		r.Run.Rounds, r.Run.Side, r.Run.Processors, r.Run.Brokers, cmp.Or(r.Run.Postgres, "(unknown)"),
		r.Run.Version, r.Run.Ack)
	for _, row := range r.Rows {
		fmt.Fprintf(w, "%s: %s; against %s\n", row.Name, row.Work, row.Against)
		if row.Audit != nil {
			fmt.Fprintf(w, "  audit: %s\n", row.Audit)
		}
		if row.BudgetP99 != nil {
			fmt.Fprintf(w, "  update: p50 %.2f ms, p99 %.2f ms; limits: p50 %.2f ms, p99 %.2f ms\n",
				*row.UpdateP50, *row.UpdateP99, *row.Budget, *row.BudgetP99)
		}
		if row.P99First != nil {
			fmt.Fprintf(w, "  p99 of the first sixth %.2f ms, of the last %.2f ms\n", *row.P99First, *row.P99Last)
		}
		if row.Mean != nil {
			fmt.Fprintf(w, "  busiest broker (the leader): %.1f statements/s; mean of all brokers: %.1f\n", *row.Busiest, *row.Mean)
		}
		if row.PartitionKB != nil {
			fmt.Fprintf(w, "  %.2f kB per waiting long poll (limit %.0f), %.2f kB per idle partition (limit %.0f)\n", row.Value, *row.Budget, *row.PartitionKB, *row.PartitionLimit)
		}
		for _, p := range row.Parts {
			fmt.Fprintf(w, "  %s: %.0f messages/s, p50 %.1f ms, p99 %.1f ms\n", p.Name, p.Rate, p.P50, p.P99)
		}
		for _, c := range row.Standing {
			fmt.Fprintf(w, "  %s (count %d): %.2f kB each, in total %+.2f statements/s per broker\n", c.Thing, c.Count, c.Bytes/1024, c.Statements)
		}
		if row.Failed > 0 {
			fmt.Fprintf(w, "  %d requests failed\n", row.Failed)
		}
	}
	writeProfiles(w, r.Profiles)
	for _, note := range r.Notes {
		fmt.Fprintf(w, "note: %s\n", note)
	}
}

func cell(format string, value *float64) string {
	if value == nil {
		return "-"
	}
	return fmt.Sprintf(format, *value)
}

func megabytes(n *int64) string {
	if n == nil {
		return "-"
	}
	return fmt.Sprintf("%.0f", float64(*n)/(1<<20))
}

func verdict(met *bool) string {
	switch {
	case met == nil:
		return "-"
	case *met:
		return "yes"
	}
	return "no"
}
