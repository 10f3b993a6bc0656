package api

import (
	"context"
	"errors"
	"fmt"
	"unicode/utf8"

	"waggle/api/internal/web"
	"waggle/client"
	"waggle/feature/job"
	"waggle/internal/domain/taskinfo"
)

// listLimits is GET /api/v1/tasks/limits.
func (s *taskHandlers) listLimits(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	const defaultValues, maxValues = 100, 1000
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	q := client.LimitQuery{
		App: parameters.text("app"), Name: parameters.text("name"), Value: parameters.optional("value"),
		After: parameters.text("after"), Limit: parameters.number("limit", defaultValues),
	}

	err := errors.Join(parameters.err, taskinfo.CheckName("app", q.App))
	if q.Name != "" {
		err = errors.Join(err, checkName("name", q.Name))
	}
	if q.After != "" {
		err = errors.Join(err, checkName("after", q.After))
	}
	if q.Value != nil && (len(*q.Value) > taskinfo.MaxValueBytes || !utf8.ValidString(*q.Value)) {
		err = fmt.Errorf("value must be text of at most %d bytes", taskinfo.MaxValueBytes)
	}
	if q.Limit < 1 || q.Limit > maxValues {
		err = fmt.Errorf("limit must be between 1 and %d", maxValues)
	}
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	return s.tasks.Stats.Limits(ctx, x.Tenant, q)
}
