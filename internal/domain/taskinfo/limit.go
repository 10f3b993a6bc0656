package taskinfo

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// The ranges of a Limit's fields, and of what changes one.
const (
	// MaxConcurrency is the highest Concurrency.
	MaxConcurrency = 1_000_000
	// MinRate is a little less than one job a day.
	MinRate = 0.00001
	// MaxRate is the highest Rate, also per second, and the highest Burst.
	MaxRate = 1_000_000
	// MinPer is the shortest Per.
	MinPer = 0.001
	// MaxPer is the longest Per.
	MaxPer = 31 * 24 * 60 * 60
	// MaxLimits is the most limits of one task.
	MaxLimits = 4
	// MaxValueBytes bounds a default, and the value of an override or a hold.
	MaxValueBytes = 1024
	// MaxHold is the longest hold.
	MaxHold = 7 * 24 * time.Hour
)

// Limit is a budget for jobs, over all priorities of an app. Its JSON form is stored.
type Limit struct {
	// Name is the same for all tasks that share the budget. It is empty for a task's own.
	Name string `json:"name,omitempty"`
	// Concurrency is the most jobs that are leased at a time, or 0.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries in Per, or 0.
	Rate float64 `json:"rate,omitempty"`
	// Per is in seconds. 0 stands for 1.
	Per float64 `json:"per,omitempty"`
	// Burst is how many deliveries can be saved up. 0 stands for those of one second, and at least one.
	Burst int `json:"burst,omitempty"`
	// By names an argument. If it is set, the limit applies to each of its values.
	By string `json:"by,omitempty"`
	// Default is the value of the task's jobs that omit that argument, as JSON text. Empty stands for null.
	Default string `json:"default,omitempty"`
}

// Check refuses an invalid limit, including the zero value. The error begins with the field.
func (l Limit) Check() error {
	if l.Name != "" {
		if err := CheckName("name", l.Name); err != nil {
			return err
		}
	}

	rateIsValid := l.Rate == 0 || l.Rate >= MinRate && l.Rate <= MaxRate
	perIsValid := l.Per == 0 || l.Per >= MinPer && l.Per <= MaxPer
	switch {
	case l.Concurrency < 0 || l.Concurrency > MaxConcurrency:
		return fmt.Errorf("concurrency must be from 1 to %d", MaxConcurrency)
	case !rateIsValid:
		return fmt.Errorf("rate must be from %.5f to %d jobs", MinRate, MaxRate)
	case l.Concurrency == 0 && l.Rate == 0:
		return errors.New("concurrency or rate must be set")
	case !perIsValid:
		return fmt.Errorf("per must be from %g to %d seconds", MinPer, MaxPer)
	case l.Burst < 0 || l.Burst > MaxRate:
		return fmt.Errorf("burst must be from 1 to %d", MaxRate)
	case l.Rate == 0 && (l.Per != 0 || l.Burst != 0):
		return errors.New("rate must be set with per or burst")
	case l.PerSecond() > MaxRate:
		return fmt.Errorf("rate must be at most %d jobs per second", MaxRate)
	case len(l.By) > MaxNameBytes || !utf8.ValidString(l.By) || strings.ContainsFunc(l.By, unicode.IsControl):
		return fmt.Errorf("by must name an argument in at most %d bytes, without control characters", MaxNameBytes)
	case l.Default != "" && l.By == "":
		return errors.New("by must be set with default")
	case len(l.Default) > MaxValueBytes:
		return fmt.Errorf("default must have at most %d bytes", MaxValueBytes)
	}
	return nil
}

// PerSecond returns the rate in deliveries per second.
func (l Limit) PerSecond() float64 { return l.Rate / cmp.Or(l.Per, 1) }

// Capacity returns how many deliveries can be saved up.
func (l Limit) Capacity() float64 { return cmp.Or(float64(l.Burst), max(l.PerSecond(), 1)) }

// Shared returns what all tasks with this limit have in common.
func (l Limit) Shared() Limit {
	l.Default = ""
	return l
}

// Override replaces the numbers of a Limit that are not 0 in it.
type Override struct {
	// Concurrency and Rate are as in the Limit, whose Per applies.
	Concurrency int
	Rate        float64
}

// With returns the limit with an override's numbers.
func (l Limit) With(override Override) Limit {
	l.Concurrency = cmp.Or(override.Concurrency, l.Concurrency)
	l.Rate = cmp.Or(override.Rate, l.Rate)
	return l
}

// Limits are those of one task. A job starts when all have room.
type Limits []Limit

// Check refuses invalid limits, too many, and a name that appears twice.
func (l Limits) Check() error {
	if len(l) > MaxLimits {
		return fmt.Errorf("a task has at most %d limits", MaxLimits)
	}

	for i, limit := range l {
		if err := limit.Check(); err != nil {
			return err
		}
		sameName := func(other Limit) bool { return other.Name == limit.Name }
		if limit.Name != "" && slices.ContainsFunc(l[:i], sameName) {
			return fmt.Errorf("name %s is repeated; give a task each limit once", limit.Name)
		}
	}
	return nil
}

// Named returns the limits with a name for each. A task's own are TASK, TASK#2 and so on. Those come first.
func (l Limits) Named(task string) Limits {
	var own, shared Limits
	for _, limit := range l {
		switch {
		case limit.Name != "":
			shared = append(shared, limit)
		case len(own) == 0:
			limit.Name = task
			own = append(own, limit)
		default:
			limit.Name = task + "#" + strconv.Itoa(len(own)+1)
			own = append(own, limit)
		}
	}
	return append(own, shared...)
}

// Plain returns the nearest limit that the columns of waggle.task can hold: the first, as a rate per second. It is zero
// if there is none.
func (l Limits) Plain() Limit {
	if len(l) == 0 {
		return Limit{}
	}
	return Limit{Concurrency: l[0].Concurrency, Rate: l[0].PerSecond(), By: l[0].By}
}

// IsPlain reports whether Plain says everything. Only such limits can be stored before migration.SharedLimits.
func (l Limits) IsPlain() bool { return len(l) == 0 || len(l) == 1 && l[0] == l.Plain() }

// WithoutDefaults returns the Shared form of each limit.
func (l Limits) WithoutDefaults() (stripped Limits) {
	for _, limit := range l {
		stripped = append(stripped, limit.Shared())
	}
	return stripped
}

// StoredLimits returns the limits of a row of waggle.task, from its columns and its list.
func StoredLimits(plain Limit, listed Limits) Limits {
	if len(listed) > 0 || plain.Concurrency == 0 && plain.Rate == 0 {
		return listed
	}
	return Limits{plain}
}
