package bench

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReportAsAPage(t *testing.T) {
	t.Parallel()
	ok, ratio, budget := true, 0.6, 0.55
	yardstick := 100.0
	report := &Report{
		Rows: []Row{
			{
				Name: "push<1>", Work: "work & more", Unit: "messages/s", Value: 60, Yardstick: &yardstick, Ratio: &ratio, Budget: &budget, Met: &ok,
				Rounds: []RoundValue{{Value: 60, Yardstick: &yardstick}, {Value: 66, Yardstick: &yardstick}},
				Curve:  []Percentile{{50, 1}, {99, 10}, {99.9, 100}}, Audit: &Tally{Pushed: 7, Delivered: 7},
			},
			{Name: "idle", Unit: "statements/s", Value: 4, Rounds: []RoundValue{{Value: 4}}},
		},
		Notes: []string{"a <note>"},
	}
	text := pageOf(t, report)
	for _, part := range []string{"push&lt;1&gt;", "work &amp; more", "a &lt;note&gt;", "7 pushed, 7 delivered", `class="yes"`, "polyline"} {
		require.Contains(t, text, part)
	}
	require.NotContains(t, text, "<note>")
	require.Equal(t, 3, strings.Count(text, `class="round"`), "a dot for each round")
	require.Equal(t, 1, strings.Count(text, `class="budget"`))
}

func TestGrowthAndHostileAsPages(t *testing.T) {
	t.Parallel()
	growth := &GrowthReport{Profiles: []Profile{{Side: "groups at 3", Text: "main.work"}}}
	growth.add(Point{Axis: "groups", At: 1, Rate: 100, Unit: "deliveries/s", Audit: &Tally{Pushed: 7, Delivered: 7}})
	growth.add(Point{Axis: "groups", At: 3, Rate: 50, Unit: "deliveries/s"})
	text := pageOf(t, growth)
	for _, part := range []string{"groups at 3", "main.work", "7 pushed, 7 delivered", `class="no"`} {
		require.Contains(t, text, part)
	}
	require.Equal(t, 2, strings.Count(text, `class="bar"`))

	text = pageOf(t, &HostileReport{Cases: []HostileCase{{Name: "crash", Kept: 0.4, Audit: Tally{Pushed: 9, Delivered: 8, Lost: 1}}}, Notes: []string{"a <note>"}})
	for _, part := range []string{"crash", "9 pushed, 8 delivered, 1 lost", "a &lt;note&gt;"} {
		require.Contains(t, text, part)
	}
	require.Equal(t, 1, strings.Count(text, `class="bar"`))
}

// pageOf is the report as a page, which needs nothing from outside and whose plots are well formed.
func pageOf(t *testing.T, report interface{ WriteHTML(w io.Writer) error }) string {
	t.Helper()
	var page bytes.Buffer
	require.NoError(t, report.WriteHTML(&page))
	text := page.String()
	require.True(t, strings.HasPrefix(text, "<!doctype html>"))
	require.Equal(t, 1, strings.Count(text, "</html>"))
	for _, outside := range []string{"http://", "https://", "src=", "@import", "<script"} {
		require.NotContains(t, text, outside, "it stands by itself")
	}
	for _, plot := range strings.SplitAfter(text, "<svg")[1:] {
		drawn, _, found := strings.Cut(plot, "</svg>")
		require.True(t, found)
		decoder := xml.NewDecoder(strings.NewReader("<svg" + drawn + "</svg>"))
		for {
			if _, err := decoder.Token(); errors.Is(err, io.EOF) {
				break
			} else {
				require.NoError(t, err)
			}
		}
	}
	return text
}

func TestLatenciesStopWhereNobodyHasSeenThem(t *testing.T) {
	t.Parallel()
	s := &sample{latencies: newHistogram()}
	for i := range 200 {
		require.NoError(t, s.latencies.RecordValue(int64(i+1)*1000))
	}
	var row Row
	row.latencies([]*sample{s})
	require.Equal(t, 99.5, row.Curve[len(row.Curve)-1].Percentile)
	require.InDelta(t, 200, row.Max, 2)
}
