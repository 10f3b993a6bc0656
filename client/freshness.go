package client

import (
	"context"
	"net/http"
	"strconv"
)

// Freshness says how old the figures are that brokers sample.
type Freshness struct {
	// MetricsSeconds is the longest time for which a broker keeps counts of messages, jobs and workers to itself.
	MetricsSeconds float64 `json:"metricsSeconds"`
	// Collected says that every broker has stored its counts of jobs for this request.
	Collected bool `json:"collected"`
	// StatsAge is the time in seconds since the sizes of queues were measured, or -1 if they never were.
	StatsAge float64 `json:"statsAge"`
}

// Freshness returns the ages of the sampled figures. With collect, it first asks every broker to store its counts of
// jobs, so that Tasks and TaskActivity include all jobs that have ended. Brokers up to 0.7.0 return ErrUnsupported.
func (a *Admin) Freshness(ctx context.Context, collect bool) (Freshness, error) {
	var got Freshness
	path := "/api/v1/status/freshness?collect=" + strconv.FormatBool(collect)
	_, err := a.client.doJSON(ctx, call{method: http.MethodGet, path: path}, &got)
	return got, err
}
