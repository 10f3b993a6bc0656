package store

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// valueBytes is the size of a stored By and Value.
const valueBytes = 16

var errCorruptBalances = errors.New("a row of task_rate is corrupt: delete the group's rows of that table")

// Route is what the rules know of a message in a routed group. The zero value says that nothing is known.
type Route struct {
	// Known says that a round has read the message.
	Known bool
	// Task is empty for a message without a valid one.
	Task string
	// By and Value are hashes of the argument that limits the task and of its value. Both are 0 if there was none.
	By, Value uint64
}

// columns returns the route as open messages store it.
func (r Route) columns() (task *string, value []byte) {
	if !r.Known {
		return nil, nil
	}
	if r.By == 0 {
		return &r.Task, []byte{}
	}
	return &r.Task, r.appendValue(nil)
}

func (r Route) appendValue(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, r.By)
	return binary.BigEndian.AppendUint64(dst, r.Value)
}

// routeOf reverses Route.columns.
func routeOf(task *string, value []byte) Route {
	if task == nil {
		return Route{}
	}

	route := Route{Known: true, Task: *task}
	if len(value) == valueBytes {
		route.By = binary.BigEndian.Uint64(value)
		route.Value = binary.BigEndian.Uint64(value[valueBytes/2:])
	}
	return route
}

// TaskRule is a row of waggle.task that affects delivery.
type TaskRule struct {
	// Name is the task's.
	Name string
	taskinfo.Limit
	// Paused says that no job is delivered.
	Paused bool
	// Orphaned says that any worker may receive the jobs.
	Orphaned bool
}

// Balance is the state of one rate limit.
type Balance struct {
	// Tokens is the number of deliveries that the limit allowed at At.
	Tokens float64
	// At is in Unix microseconds.
	At int64
}

// Balances is a row of waggle.task_rate.
type Balances struct {
	// Version is that of the change which has used the tokens.
	Version int64
	// Of has the balances afterwards.
	Of map[Route]Balance
}

// BalancesSince selects the rows of waggle.task_rate that a cached state lacks.
type BalancesSince struct {
	// Generation is that of the state, and Version that of the last change whose balances it has.
	Generation, Version int64
}

// queueBalances adds a statement that returns rows of waggle.task_rate, oldest first.
func queueBalances(batch *pgx.Batch, into *[]Balances, statement string, arguments ...any) {
	batch.Queue(statements.Text(statement), arguments...).Query(func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectRows(rows, scanBalances)
		return err
	})
}

func scanBalances(row pgx.CollectableRow) (b Balances, err error) {
	var takenAt time.Time
	var encoded []byte
	if err := row.Scan(&b.Version, &takenAt, &encoded); err != nil {
		return b, err
	}

	b.Of, err = decodeBalances(encoded, takenAt.UnixMicro())
	return b, err
}

// encodeBalances writes for each: the length of the task's name in one byte, the name, By, Value and Tokens.
func encodeBalances(balances map[Route]Balance) (encoded []byte) {
	for route, balance := range balances {
		encoded = append(encoded, byte(len(route.Task)))
		encoded = append(encoded, route.Task...)
		encoded = route.appendValue(encoded)
		encoded = binary.BigEndian.AppendUint64(encoded, math.Float64bits(balance.Tokens))
	}
	return encoded
}

func decodeBalances(encoded []byte, at int64) (map[Route]Balance, error) {
	const tokenBytes = 8

	balances := map[Route]Balance{}
	for len(encoded) > 0 {
		nameEnd := 1 + int(encoded[0])
		valueEnd := nameEnd + valueBytes
		if len(encoded) < valueEnd+tokenBytes {
			return nil, errCorruptBalances
		}

		task := string(encoded[1:nameEnd])
		tokens := math.Float64frombits(binary.BigEndian.Uint64(encoded[valueEnd:]))
		balances[routeOf(&task, encoded[nameEnd:valueEnd])] = Balance{Tokens: tokens, At: at}
		encoded = encoded[valueEnd+tokenBytes:]
	}
	return balances, nil
}

// QueueBalances stores the balances of a locked group's change when the bundle commits. All are as of takenAt, and
// have refilled by fullAt.
func QueueBalances(tx *pg.BundleTx, group, generation int64, balances Balances, takenAt, fullAt time.Time) {
	encoded := encodeBalances(balances.Of)
	tx.Queue(statements.Text("insert_balances"), group, generation, balances.Version, takenAt, fullAt, encoded)
}

func scanTaskRule(row pgx.CollectableRow) (r TaskRule, err error) {
	err = row.Scan(&r.Name, &r.Concurrency, &r.Rate, &r.By, &r.Paused, &r.Orphaned)
	return r, err
}
