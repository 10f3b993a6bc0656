package dashboard

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"
)

// activity is a bucket of /api/v1/analytics/activity, or of group-activity.
type activity struct {
	At                                       time.Time
	Minutes                                  int
	Queue                                    string
	Pushed, Delivered, DeadLetters, MaxLagMs float64

	Completed, Failed, Retried, Workers float64
	AvgDurationMs, MaxDurationMs        float64
	MedianMs, P95Ms                     float64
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
		at := start.Add(time.Duration(i) * step).Format(timeLayout(time.Duration(len(points)) * step))
		points[i] = point{math.Round(left*100) / 100, math.Round((right-left)*100) / 100, at}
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

// timeLayout includes the day where the time alone would be ambiguous.
func timeLayout(span time.Duration) string {
	return choose(span > 12*time.Hour, "Jan 2 15:04", "15:04")
}

var chartRanges = []struct {
	name string
	span time.Duration
}{
	{"15m", 15 * time.Minute},
	{"1h", time.Hour},
	{"6h", 6 * time.Hour},
	{"24h", 24 * time.Hour},
	{"7d", 7 * 24 * time.Hour},
}

// chartRange returns the span that the user has chosen, and the links that choose one.
func (v *visit) chartRange() (span time.Duration, links []cell) {
	chosen := 0
	for i, r := range chartRanges {
		links = append(links, link(r.name, v.here("range", r.name)))
		if r.name == v.param("range") {
			chosen = i
		}
	}
	links[chosen].Current = true
	return chartRanges[chosen].span, links
}

// plot is the activity of the span before now.
type plot struct {
	points []activity
	now    time.Time
	span   time.Duration
}

func (p plot) draw(title string, lines ...line) chart {
	top, values := 0.0, make([][]float64, len(lines))
	for i, l := range lines {
		values[i] = series(p.points, p.now, p.span, l.value)
		top = max(top, axisTop(values[i]))
	}
	for i := range lines {
		lines[i].Points = polyline(values[i], top)
	}

	start, layout := p.now.Add(-p.span), timeLayout(p.span)
	c := chart{
		Title: title, Top: number(int64(top)).Text, From: start.Format(layout), To: p.now.Format(layout), Lines: lines,
	}
	if len(p.points) > 0 {
		step := time.Duration(p.points[0].Minutes) * time.Minute
		c.Points = pointsOf(lines, values, start.Truncate(step), step)
	}
	return c
}

// charts shows the traffic of one queue, or of all.
func (v *visit) charts(queue string) {
	span, ranges := v.chartRange()
	now := time.Now().UTC()
	points, err := get[[]activity](v, "analytics/activity", "queue", queue, "from", now.Add(-span).Format(time.RFC3339), "to", now.Format(time.RFC3339))
	if !v.ok(err) {
		return
	}
	draw := plot{points: points, now: now, span: span}.draw
	s := v.section("Activity" + v.metricsAge())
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
