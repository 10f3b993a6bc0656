package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheTableMarksFiguresOverThreeTimesTheBest(t *testing.T) {
	t.Parallel()
	work := []string{"work"}
	results := newTable(
		[]row{{name: startRow, title: "Start"}, {title: "Get", starts: 1}, {title: "Job", starts: 2}, {title: "Flow"}},
		[]*subject{{name: "A", work: work}, {name: "B", work: work}, {name: "CLI"}},
	)
	cold := func(values ...float64) cell { return cell{cold: values} }
	both := func(warm, cold float64) cell { return cell{warm: []float64{warm}, cold: []float64{cold}} }
	results.cells = [][]cell{
		{cold(9, 100, 1), cold(30, 40), cold(20)},
		{both(0.5, 7), both(1.6, 2), cold(27)},
		{both(4, 10), both(12, 30), cold(70)},
		{both(100, 200), both(150, 250), {}},
	}

	require.Equal(t, `| Milliseconds, warm / cold | A | B | CLI |
|---|--:|--:|--:|
| Start | 9.0 | **35** | 20 |
| Get | 0.50 / **7.0** | **1.6** / 2.0 | **27** |
| Job | 4.0 / 10 | 12 / 30 | 70 |
| Flow | 100 / 200 | 150 / 250 | – |
`, results.String())
}
