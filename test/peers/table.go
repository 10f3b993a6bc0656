package main

import (
	"fmt"
	"io"
	"slices"
)

// result is what a system did of one work: medians of the rounds.
type result struct {
	System     string  `json:"system"`
	Settings   string  `json:"settings"`
	Batch      int     `json:"batch"`
	Keys       int     `json:"keys"`
	Consumers  int     `json:"consumers"`
	Rate       float64 `json:"messagesPerSecond"`
	CPU        float64 `json:"microsPerMessage"`
	ServersCPU float64 `json:"serverMicrosPerMessage"`
	PublishP50 float64 `json:"publishP50Millis"`
	PublishP99 float64 `json:"publishP99Millis"`
	// DeliveryP50 counts from the beginning of the call that published.
	DeliveryP50 float64 `json:"deliveryP50Millis"`
	DeliveryP99 float64 `json:"deliveryP99Millis"`
	Lost        int64   `json:"lost"`
	Doubled     int64   `json:"doubled"`
	Disordered  int64   `json:"outOfOrder"`
	// Waggle is missing from waggle's own results, and where waggle did not do the same.
	Waggle *advantage `json:"waggle,omitempty"`

	singles []single
}

// advantage is how many times as much waggle does with the same processor time: of each round, because a machine changes from one to
// the next.
type advantage struct {
	Median  float64 `json:"median"`
	Lowest  float64 `json:"lowest"`
	Highest float64 `json:"highest"`
}

func (r *result) add(s single) {
	r.singles = append(r.singles, s)
	of := func(figure func(single) float64) float64 {
		values := make([]float64, len(r.singles))
		for i, s := range r.singles {
			values[i] = figure(s)
		}
		return median(values)
	}
	r.Rate = of(func(s single) float64 { return s.rate })
	r.CPU = of(func(s single) float64 { return s.cpu })
	r.ServersCPU = of(func(s single) float64 { return s.servers })
	r.PublishP50 = of(func(s single) float64 { return s.publish.p50 })
	r.PublishP99 = of(func(s single) float64 { return s.publish.p99 })
	r.DeliveryP50 = of(func(s single) float64 { return s.delivery.p50 })
	r.DeliveryP99 = of(func(s single) float64 { return s.delivery.p99 })
	r.Lost, r.Doubled, r.Disordered = r.Lost+s.lost, r.Doubled+s.doubled, r.Disordered+s.disordered
}

// compare sets what waggle did beside each result. A system that failed did so in its last round: rounds before it have the same place.
func compare(results []result) {
	for i := range results {
		r := &results[i]
		own := slices.IndexFunc(results, func(o result) bool { return o.System == reference && o.Batch == r.Batch && o.Keys == r.Keys })
		if own < 0 || r.System == reference {
			continue
		}
		var ratios []float64
		for round := range min(len(r.singles), len(results[own].singles)) {
			ratios = append(ratios, r.singles[round].cpu/results[own].singles[round].cpu)
		}
		r.Waggle = &advantage{median(ratios), slices.Min(ratios), slices.Max(ratios)}
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// reference is the system that others are compared with.
const reference = "waggle-sdk"

// targets are how many times as many messages a processor second waggle is to do, by system and work.
var targets = map[string]map[work]float64{
	"skip-locked":     {{1, 0}: 3, {1, 1000}: 2, {100, 0}: 2, {100, 1000}: 1.6, {100, 1}: 1},
	"river":           {{1, 0}: 3, {100, 0}: 10},
	"rabbitmq-quorum": {{1, 0}: 1, {100, 0}: 1},
	"nats-sync":       {{1, 0}: 1, {100, 0}: 1},
}

// writeTable prints each result beside waggle's of the same work, as Markdown, and how each system was set up.
func writeTable(w io.Writer, results []result) {
	fmt.Fprintln(w, "| system | batch | order | consumers | messages/s | CPU us per message | servers only | messages per CPU second | waggle ratio | target | publish p50 / p99 ms | delivery p50 / p99 ms | lost / duplicated / out of order |")
	fmt.Fprintln(w, "|---|---|---|---|---|---|---|---|---|---|---|---|---|")
	for _, r := range results {
		times, target := "", ""
		if a := r.Waggle; a != nil {
			times = fmt.Sprintf("%.1fx (%.1f to %.1f)", a.Median, a.Lowest, a.Highest)
			if least := targets[r.System][work{r.Batch, r.Keys}]; least > 0 {
				target = fmt.Sprintf("%gx, %s", least, map[bool]string{true: "met", false: "missed"}[a.Median >= least])
			}
		}
		order, disordered := fmt.Sprintf("of %d keys", r.Keys), fmt.Sprint(r.Disordered)
		switch r.Keys {
		case 0:
			order, disordered = "any", "-"
		case 1:
			order = "of 1 key"
		}
		fmt.Fprintf(w, "| %s | %d | %s | %d | %.0f | %.1f | %.1f | %.0f | %s | %s | %.1f / %.1f | %.0f / %.0f | %d / %d / %s |\n",
			r.System, r.Batch, order, r.Consumers, r.Rate, r.CPU, r.ServersCPU, 1e6/r.CPU, times, target, r.PublishP50, r.PublishP99,
			r.DeliveryP50, r.DeliveryP99, r.Lost, r.Doubled, disordered)
	}
	fmt.Fprintln(w)
	described := map[string]bool{}
	for _, r := range results {
		if !described[r.System] {
			described[r.System] = true
			fmt.Fprintf(w, "- **%s**: %s\n", r.System, r.Settings)
		}
	}
}
