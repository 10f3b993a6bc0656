package store

import (
	"encoding/binary"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
)

// pairBytes is the size of the two hashes that a route has for each argument.
const pairBytes = 16

// Route is what the rules know of a message in a routed group. The zero value says that nothing is known.
type Route struct {
	// Known says that a round has read the message.
	Known bool
	// Task is empty for a message without a valid one.
	Task string
	// Values has two hashes for each argument that limits the task: one that says how it was read, and its value's.
	Values string
}

// WithArgument returns the route with the hashes of one more argument.
func (r Route) WithArgument(by, value uint64) Route {
	r.Values = string(appendPair([]byte(r.Values), by, value))
	return r
}

// Arguments counts the route's arguments.
func (r Route) Arguments() int { return len(r.Values) / pairBytes }

// Argument returns the hashes of one of them.
func (r Route) Argument(i int) (by, value uint64) {
	return readPair([]byte(r.Values[i*pairBytes:][:pairBytes]))
}

func appendPair(dst []byte, first, second uint64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, first)
	return binary.BigEndian.AppendUint64(dst, second)
}

func readPair(pair []byte) (first, second uint64) {
	return binary.BigEndian.Uint64(pair), binary.BigEndian.Uint64(pair[pairBytes/2:])
}

// columns returns the route as open messages store it.
func (r Route) columns() (task *string, values []byte) {
	if !r.Known {
		return nil, nil
	}
	return &r.Task, append([]byte{}, r.Values...)
}

// routeOf reverses Route.columns.
func routeOf(task *string, values []byte) Route {
	if task == nil {
		return Route{}
	}
	return Route{Known: true, Task: *task, Values: string(values)}
}

// TaskRule is a row of waggle.task that affects delivery.
type TaskRule struct {
	// Name is the task's.
	Name string
	// Limits may be empty.
	Limits taskinfo.Limits
	// Paused says that no job is delivered.
	Paused bool
	// Orphaned says that any worker may receive the jobs.
	Orphaned bool
}

func scanTaskRule(row pgx.CollectableRow) (r TaskRule, err error) {
	var plain taskinfo.Limit
	err = row.Scan(&r.Name, &plain.Concurrency, &plain.Rate, &plain.By, &r.Limits, &r.Paused, &r.Orphaned)
	r.Limits = taskinfo.StoredLimits(plain, r.Limits)
	return r, err
}
