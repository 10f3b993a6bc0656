package task

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"waggle/client/internal/taskjson"
	"waggle/internal/domain/taskinfo"
)

// Limit bounds jobs over all brokers, workers and priorities. It needs Concurrency, Rate or both.
type Limit struct {
	// Concurrency is the most jobs that run at a time, up to 1,000,000. Suspended jobs do not count. The default is no
	// bound.
	Concurrency int
	// Rate is the most starts in Per, from 0.00001 to 1,000,000. It includes retries, and jobs that resume. The default
	// is no bound.
	Rate float64
	// Per is from a millisecond to 31 days. The default is a second.
	Per time.Duration
	// Burst is how many starts can be saved up, so no span of Per has more than Rate plus Burst. The default is those
	// of one second, and at least one.
	Burst int
	// By is the JSON name of an argument. If it is set, the limit applies to each value of that argument. A job that
	// omits it has the value that its handler gets, normally the field's zero value.
	By string
}

// Budget is what [Limited] takes: a [Limit] for the task alone, or a *[NamedLimit] that tasks share.
type Budget interface {
	addTo(*definition)
}

// Limited gives the task up to four limits, which also cover the jobs that are already queued. A job starts when all
// have room. Until then it waits in the broker, and uses no attempt. The default is none, and a second Limited adds to
// the first.
//
//	task.Limited(task.Limit{Rate: 2, Concurrency: 3, By: "customer"})
//
// Giving one Limit to two tasks makes two budgets. To share one, use [App.Limit].
//
// App.Run stores the limits, which needs the manage grant, and the worker that starts last wins. For a [Remote] task
// nothing is stored: its limits only tell senders how to keep a backlog of one value from delaying the others.
func Limited(limits ...Budget) Option {
	return func(d *definition) {
		for _, limit := range limits {
			if limit == nil {
				d.limitErr = errNilLimit
				return
			}
			limit.addTo(d)
		}
	}
}

var errNilLimit = errors.New("a limit is nil; call App.Limit before the task is defined")

func (l Limit) addTo(d *definition) { d.limits = append(d.limits, l.stored("")) }

func (l Limit) stored(name string) taskinfo.Limit {
	stored := taskinfo.Limit{Name: name, Concurrency: l.Concurrency, Rate: l.Rate, Burst: l.Burst, By: l.By}
	if l.Per != time.Second {
		stored.Per = l.Per.Seconds()
	}
	return stored
}

// checkLimits also refuses a misspelled By, with which all jobs would share one value.
func (d *definition) checkLimits() error {
	if d.limitErr != nil {
		return d.limitErr
	}
	if err := d.limits.Check(); err != nil {
		return fmt.Errorf("the limit is invalid: %w", err)
	}

	for _, limit := range d.limits.Named(d.name) {
		names, known := taskjson.FieldNames(d.argsType)
		if limit.By != "" && known && !slices.Contains(names, limit.By) {
			return fmt.Errorf("limit %q is by %q, which is not an argument; use one of the JSON names %q",
				limit.Name, limit.By, names)
		}
	}
	return nil
}

// addDefaults returns the limits with the values of jobs that omit their arguments.
func (d *definition) addDefaults() taskinfo.Limits {
	limits := slices.Clone(d.limits)
	for i, limit := range limits {
		if limit.By == "" {
			continue
		}

		value := string(taskjson.DefaultOf(d.argsType, limit.By))
		if value != "null" && len(value) <= taskinfo.MaxValueBytes {
			limits[i].Default = value
		}
	}
	return limits
}
