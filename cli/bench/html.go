package bench

import (
	_ "embed"
	"fmt"
	pages "html/template"
	"io"
	"math"
	"strings"
)

//go:embed report.html
var reportPages string

// WriteHTML writes the report as one page that needs nothing else.
func (r *Report) WriteHTML(w io.Writer) error { return writePage(w, "rows", r) }

// WriteHTML writes the report as one page that needs nothing else.
func (g *GrowthReport) WriteHTML(w io.Writer) error { return writePage(w, "growth", g) }

// WriteHTML writes the report as one page that needs nothing else.
func (h *HostileReport) WriteHTML(w io.Writer) error { return writePage(w, "hostile", h) }

// writePage writes one of the pages that report.html defines.
func writePage(w io.Writer, name string, report any) error {
	page, err := pages.New("report").Funcs(pages.FuncMap{
		"figure": func(v any) string {
			switch v := v.(type) {
			case float64:
				return figure(v)
			case *float64:
				if v != nil {
					return figure(*v)
				}
			}
			return "–"
		},
		"bytes": func(n *int64) string {
			return orDash(n, func(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/(1<<20)) })
		},
		"verdict": verdict,
		"ratios":  ratioPlot,
		"curve":   curvePlot,
		"grown": func(p Point) pages.HTML {
			limit := 1 - flatWithin
			return barPlot(fmt.Sprintf("%s at %d", p.Axis, p.At), p.Relative, nil, &limit)
		},
		"kept": func(c HostileCase) pages.HTML {
			all := 1.0
			return barPlot(c.Name, c.Kept, nil, &all)
		},
	}).Parse(reportPages)
	if err != nil {
		return fmt.Errorf("parse report page: %w", err)
	}
	if err := page.ExecuteTemplate(w, name, report); err != nil {
		return fmt.Errorf("write report page: %w", err)
	}
	return nil
}

func orDash(n *int64, text func(int64) string) string {
	if n == nil {
		return "–"
	}
	return text(*n)
}

// figure keeps three digits or so.
func figure(v float64) string {
	switch a := math.Abs(v); {
	case math.IsNaN(v):
		return "–"
	case a >= 1000:
		return fmt.Sprintf("%.0f", v)
	case a >= 100:
		return fmt.Sprintf("%.1f", v)
	default:
		return fmt.Sprintf("%.3g", v)
	}
}

const (
	plotWidth  = 260.0
	plotHeight = 60.0
)

// ratioPlot draws what each round measured: a dot a round, the median as a bar, the budget as a line. Without a ratio it draws
// the values against the limit.
func ratioPlot(row Row) pages.HTML {
	var points []float64
	median, budget := row.Value, row.Budget
	for _, round := range row.Rounds {
		switch {
		case row.Ratio == nil:
			points = append(points, round.Value)
		case round.Yardstick != nil:
			points = append(points, round.Value / *round.Yardstick)
		}
	}
	if row.Ratio != nil {
		median = *row.Ratio
	}
	return barPlot(row.Name+" per round", median, points, budget)
}

// barPlot draws a value as a bar, single measurements of it as dots, and a limit as a line.
func barPlot(label string, value float64, points []float64, limit *float64) pages.HTML {
	top := value
	for _, p := range points {
		top = max(top, p)
	}
	if limit != nil {
		top = max(top, *limit)
	}
	if top <= 0 || math.IsNaN(top) {
		return ""
	}
	x := func(v float64) float64 { return v / (top * 1.1) * plotWidth }
	var out strings.Builder
	fmt.Fprintf(&out, `<svg class="plot" viewBox="0 0 %g 26" role="img" aria-label="%s">`, plotWidth, pages.HTMLEscapeString(label))
	fmt.Fprintf(&out, `<rect class="bar" x="0" y="8" width="%.1f" height="10"/>`, x(value))
	if limit != nil {
		fmt.Fprintf(&out, `<line class="budget" x1="%.1f" x2="%.1f" y1="2" y2="24"/>`, x(*limit), x(*limit))
	}
	for _, p := range points {
		fmt.Fprintf(&out, `<circle class="round" cx="%.1f" cy="13" r="3"><title>%s</title></circle>`, x(p), figure(p))
	}
	out.WriteString(`</svg>`)
	return pages.HTML(out.String()) //nolint:gosec // numbers and an escaped label
}

// curvePlot draws latency over percentiles, both on logarithmic axes: each step to the right is ten times rarer.
func curvePlot(row Row) pages.HTML {
	if len(row.Curve) == 0 {
		return ""
	}
	low, high := math.Inf(1), 0.0
	for _, p := range row.Curve {
		low, high = min(low, p.Millis), max(high, p.Millis)
	}
	if low <= 0 || high <= low {
		return ""
	}
	rare := func(percentile float64) float64 { return -math.Log10(1 - min(percentile, 99.999)/100) }
	widest := rare(row.Curve[len(row.Curve)-1].Percentile)
	var line strings.Builder
	for _, p := range row.Curve {
		fmt.Fprintf(&line, "%.1f,%.1f ", rare(p.Percentile)/widest*plotWidth,
			plotHeight-4-(math.Log(p.Millis)-math.Log(low))/(math.Log(high)-math.Log(low))*(plotHeight-8))
	}
	return pages.HTML(fmt.Sprintf( //nolint:gosec // numbers and an escaped name
		`<svg class="plot" viewBox="0 0 %g %g" role="img" aria-label="latency of %s"><polyline class="curve" points="%s"/></svg><small>%s ms … %s ms</small>`,
		plotWidth, plotHeight, pages.HTMLEscapeString(row.Name), strings.TrimSpace(line.String()), figure(low), figure(high),
	))
}
