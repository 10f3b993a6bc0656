package admin

import (
	"context"
	"time"

	"waggle/pg/metricrows"
)

// ActivityPoint is the traffic of one time bucket. Queue is empty in a total.
type ActivityPoint struct {
	At          time.Time `json:"at"`
	Minutes     int       `json:"minutes"`
	Queue       string    `json:"queue"`
	Pushed      int64     `json:"pushed"`
	Delivered   int64     `json:"delivered"`
	DeadLetters int64     `json:"deadLetters"`
	MaxLagMs    int64     `json:"maxLagMs"`
}

// Activity returns a series for each of the queues, or one total if queues is nil.
func (r *Reader) Activity(ctx context.Context, w Window, f SeriesFilter, queues []string) ([]ActivityPoint, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	filter := w.rows(f)
	if queues != nil {
		filter.Queues, filter.ByQueue = &queues, true
	}
	rows, err := metricrows.QueueSeries(ctx, r.db, filter)
	if err != nil {
		return nil, failed("read series", err)
	}
	points := make([]ActivityPoint, len(rows))
	for i, p := range rows {
		points[i] = ActivityPoint{p.Bucket.UTC(), w.Step, p.Name, p.PushMessages, p.PopMessages, p.DeadLetters, p.LagMaxMillis}
	}
	return points, nil
}
