package dashboard

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"
)

// activity is a bucket of /api/v1/analytics/activity.
type activity struct {
	At                                       time.Time
	Minutes                                  int
	Queue                                    string
	Pushed, Delivered, DeadLetters, MaxLagMs float64
}

type chart struct {
	Title, Top, From, To string
	Lines                []line
	Points               []point
}

// point is the strip around a bucket that shows its values on hover.
type point struct {
	X, Width float64
	Text     string
}

// pointsOf describes buckets of the given length, the first of which begins at start.
func pointsOf(lines []line, values [][]float64, start time.Time, step time.Duration) []point {
	points := make([]point, len(values[0]))
	width := 100 / float64(len(points)-1)
	for i := range points {
		left, right := max((float64(i)-0.5)*width, 0), min((float64(i)+0.5)*width, 100)
		points[i] = point{math.Round(left*100) / 100, math.Round((right-left)*100) / 100, start.Add(time.Duration(i) * step).Format("15:04")}
		for k, l := range lines {
			points[i].Text += fmt.Sprintf(", %s: %s", l.Label, number(int64(math.Round(values[k][i]))).Text)
		}
	}
	return points
}

// A line's Points fill a box of 100 by 100.
type line struct {
	Label, Class, Points string
	value                func(activity) float64
}

func pushed(a activity) float64 { return a.Pushed / float64(a.Minutes) }

// series returns one value per bucket of the span before now, with zero where nothing happened.
func series(points []activity, now time.Time, span time.Duration, value func(activity) float64) []float64 {
	if len(points) == 0 {
		return []float64{0, 0}
	}
	step := time.Duration(points[0].Minutes) * time.Minute
	values, first := make([]float64, span/step+1), now.Add(-span).Truncate(step)
	for _, p := range points {
		if i := int(p.At.Sub(first) / step); i >= 0 && i < len(values) {
			values[i] = value(p)
		}
	}
	if slices.ContainsFunc(points, func(p activity) bool { return now.Sub(p.At) >= step }) {
		return values[:len(values)-1] // the current bucket is incomplete and would look like a drop
	}
	return values
}

func polyline(values []float64, top float64) string {
	var points []byte
	for i, value := range values {
		points = fmt.Appendf(points, "%.1f,%.1f ", 100*float64(i)/float64(len(values)-1), 100-100*value/top)
	}
	return string(points)
}

// axisTop rounds up to one significant digit.
func axisTop(values []float64) float64 {
	highest := max(slices.Max(values), 1)
	unit := math.Pow(10, math.Floor(math.Log10(highest)))
	return math.Ceil(highest/unit) * unit
}

// charts shows the traffic of one queue, or of all.
func (v *visit) charts(queue string) {
	span, now := 15*time.Minute, time.Now().UTC()
	var ranges []cell
	for _, name := range []string{"15m", "1h", "6h", "24h"} {
		current := name == cmp.Or(v.param("range"), "15m")
		if ranges = append(ranges, cell{Text: name, Href: v.here("range", name), Current: current}); current {
			span, _ = time.ParseDuration(name)
		}
	}
	points, err := get[[]activity](v, "analytics/activity", "queue", queue, "from", now.Add(-span).Format(time.RFC3339), "to", now.Format(time.RFC3339))
	if !v.ok(err) {
		return
	}
	draw := func(title string, lines ...line) chart {
		top, values := 0.0, make([][]float64, len(lines))
		for i, l := range lines {
			values[i] = series(points, now, span, l.value)
			top = max(top, axisTop(values[i]))
		}
		for i := range lines {
			lines[i].Points = polyline(values[i], top)
		}
		c := chart{Title: title, Top: number(int64(top)).Text, From: now.Add(-span).Format("15:04"), To: now.Format("15:04"), Lines: lines}
		if len(points) > 0 {
			step := time.Duration(points[0].Minutes) * time.Minute
			c.Points = pointsOf(lines, values, now.Add(-span).Truncate(step), step)
		}
		return c
	}
	s := v.section("Activity")
	s.Links, s.Charts = ranges, []chart{
		draw("Messages per minute", line{"pushed", "blue", "", pushed}, line{"delivered", "good dashed", "", func(a activity) float64 { return a.Delivered / float64(a.Minutes) }}),
		draw("Lag in seconds", line{"oldest at delivery", "warn", "", func(a activity) float64 { return a.MaxLagMs / 1000 }}),
		draw("Dead letters per minute", line{"new", "bad", "", func(a activity) float64 { return a.DeadLetters / float64(a.Minutes) }}),
	}
}

// sparklines returns the last hour's pushes of each queue.
func (v *visit) sparklines(queues []string) (cells []cell) {
	names, _ := json.Marshal(append([]string{}, queues...))
	points, err := get[[]activity](v, "analytics/activity", "queues", string(names))
	v.ok(err)
	for _, queue := range queues {
		values := series(slices.DeleteFunc(slices.Clone(points), func(a activity) bool { return a.Queue != queue }), time.Now(), time.Hour, pushed)
		cells = append(cells, cell{Text: fmt.Sprintf("Up to %.0f per minute", slices.Max(values)), Spark: polyline(values, axisTop(values))})
	}
	return cells
}
