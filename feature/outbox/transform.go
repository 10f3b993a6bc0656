package outbox

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"waggle/feature/connector"
	"waggle/feature/outbox/store"
)

const (
	// A batch ends once its transforms have taken transformTime, or their results have transformBytes.
	transformTime, transformBytes = time.Second, 8 << 20
	// maxUnfinished bounds the rows whose results are kept for a later poll.
	maxUnfinished = 4
)

// rowVersion identifies the content of a row.
type rowVersion struct {
	sequence int64
	version  uint32
}

func versionOf(row *store.Row) rowVersion { return rowVersion{row.Sequence, row.Version} }

// transforms holds the results of the routes' transforms until their rows are moved.
type transforms struct {
	// results has the outcomes of a row by the index of their route.
	results map[rowVersion]map[int]connector.Transformed
	// budget replaces transformTime in tests. A batch makes at least one evaluation, however small it is.
	budget time.Duration
}

// target is a route, and those of its queues that no earlier route has for the topic.
type target struct {
	route  int
	queues []string
}

// targetsOf gives each queue to the first route that matches, so that a queue gets a row once.
func (r *run) targetsOf(topic string) []target {
	var targets []target
	var taken []string
	for i, pattern := range r.patterns {
		if !pattern.MatchString(topic) {
			continue
		}

		first := len(taken)
		for _, queue := range r.Config.Routes[i].Queues {
			if !slices.Contains(taken, queue) {
				taken = append(taken, queue)
			}
		}
		if len(taken) > first {
			targets = append(targets, target{route: i, queues: taken[first:]})
		}
	}
	return targets
}

// transformRows evaluates the transforms of the first rows, and returns those rows. It runs before they are claimed, so
// it takes nothing from their lease. If it stops within a row, the next poll continues there.
func (r *run) transformRows(ctx context.Context, rows []*store.Row) ([]*store.Row, error) {
	if !slices.ContainsFunc(r.Config.Routes, func(route connector.Route) bool { return route.Transform != nil }) {
		return rows, nil
	}
	if r.results == nil || len(r.results) > maxUnfinished {
		r.results = map[rowVersion]map[int]connector.Transformed{}
	}

	began, size, isFull := time.Now(), 0, false
	for i, row := range rows {
		if row.Claimed {
			return rows[:i], nil
		}

		for _, route := range r.missingResults(row) {
			if isFull {
				return rows[:i], nil
			}

			outcome, err := r.transformRow(ctx, row, route)
			if err != nil {
				return nil, err
			}
			size += len(outcome.Body)
			isFull = size >= transformBytes || time.Since(began) >= cmp.Or(r.budget, transformTime)
		}
	}
	return rows, nil
}

// missingResults returns the routes whose transforms have yet to run on a row.
func (r *run) missingResults(row *store.Row) []int {
	if row.Payload == nil {
		return nil
	}

	var routes []int
	for _, target := range r.targetsOf(row.Topic) {
		_, done := r.results[versionOf(row)][target.route]
		if !done && r.Config.Routes[target.route].Transform != nil {
			routes = append(routes, target.route)
		}
	}
	return routes
}

func (r *run) transformRow(ctx context.Context, row *store.Row, route int) (connector.Transformed, error) {
	variables := connector.Variables{MessageID: row.ID, Topic: row.Topic, Attempt: 1, Timestamp: row.ReadAt}
	_ = json.Unmarshal([]byte(row.Headers), &variables.Headers) // messagesOf reports invalid headers
	delete(variables.Headers, store.ReplayHeader)

	transform := r.Config.Routes[route].Transform
	outcome, err := transform.Apply(ctx, row.Payload, variables)
	if err != nil {
		return outcome, err
	}
	transform.WarnIfSkipped(r.Env.Logger, "outbox", r.Name, outcome, error.Error)

	if r.results[versionOf(row)] == nil {
		r.results[versionOf(row)] = map[int]connector.Transformed{}
	}
	r.results[versionOf(row)][route] = outcome
	return outcome, nil
}

// payloadFor returns what a route sends, once transformRows has returned the row.
func (r *run) payloadFor(row *store.Row, route int) ([]byte, error) {
	if r.Config.Routes[route].Transform == nil {
		return row.Payload, nil
	}

	outcome := r.results[versionOf(row)][route]
	if outcome.Refused {
		return nil, outcome.Failure
	}
	return outcome.Body, nil
}

func (r *run) forgetResults(rows []*store.Row) {
	for _, row := range rows {
		delete(r.results, versionOf(row))
	}
}
