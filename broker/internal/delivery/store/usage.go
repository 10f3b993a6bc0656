package store

import (
	"encoding/binary"
	"errors"
	"math"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

var errCorruptUsage = errors.New("a row of task_rate or limit_log is corrupt: delete the app's rows of those tables")

// Gate is a limit, or its part for one value.
type Gate struct {
	// Limit is a name from taskinfo.Limits.Named.
	Limit string
	// Value is the hash of a value, or 0 for the whole limit.
	Value uint64
}

// Balance is the state of a gate's rate.
type Balance struct {
	// Tokens is the number of deliveries that the rate allowed at At. They have refilled by FullAt, if it is not 0.
	Tokens float64
	// At and FullAt are in Unix microseconds.
	At, FullAt int64
	// By is as in a route. Release 0.7.0 needs it to find a balance.
	By uint64
}

// Waiter is a task that a gate has refused at one priority.
type Waiter struct {
	// Task is the name.
	Task string
	// Priority is an index of taskinfo.Priorities.
	Priority uint8
	// Since is when it was refused, in Unix microseconds.
	Since int64
	// Partition is the row ID of one in its queue, whose wake reaches its workers.
	Partition int64
}

// Usage is what one round has changed of limits: a row of waggle.limit_log, or of waggle.task_rate.
type Usage struct {
	// Version rises from row to row.
	Version int64
	// At is the time of the round. The row is needed until FullAt.
	At, FullAt time.Time
	// Balances and Waiters replace those of their gates. A row of task_rate has no waiters.
	Balances map[Gate]Balance
	Waiters  map[Gate][]Waiter
	// Replaces are the versions of rows to delete when this one is stored. It is not read.
	Replaces []int64
}

// BalancesSince selects the rows of waggle.task_rate that a cached state lacks.
type BalancesSince struct {
	// Generation is that of the state, and Version that of the last change whose balances it has.
	Generation, Version int64
}

// queueUsage adds a statement that returns rows of either table, oldest first.
func queueUsage(batch *pgx.Batch, into *[]Usage, statement string, arguments ...any) {
	batch.Queue(statements.Text(statement), arguments...).Query(func(rows pgx.Rows) (err error) {
		*into, err = pgx.CollectRows(rows, scanUsage)
		return err
	})
}

func scanUsage(row pgx.CollectableRow) (u Usage, err error) {
	var balances, waiters []byte
	if err := row.Scan(&u.Version, &u.At, &u.FullAt, &balances, &waiters); err != nil {
		return u, err
	}

	if u.Balances, err = decodeBalances(balances, u.At.UnixMicro(), u.FullAt.UnixMicro()); err != nil {
		return u, err
	}
	u.Waiters, err = decodeWaiters(waiters)
	return u, err
}

// QueueBalances stores the balances of a locked group's change when the bundle commits.
func QueueBalances(tx *pg.BundleTx, group, generation int64, u Usage) {
	encoded := encodeBalances(u.Balances)
	tx.Queue(statements.Text("insert_balances"), group, generation, u.Version, u.At, u.FullAt, encoded)
}

// QueueUsage stores a row for a locked app when the bundle commits. The database chooses its version.
func QueueUsage(tx *pg.BundleTx, app int64, u Usage) {
	tx.Queue(statements.Text("insert_usage"), app, u.At, u.FullAt, encodeBalances(u.Balances), encodeWaiters(u.Waiters))
	if len(u.Replaces) > 0 {
		tx.Queue(statements.Text("delete_usage"), app, u.Replaces)
	}
}

// appendEntry writes the length of a name in one byte, the name, and two numbers.
func appendEntry(dst []byte, name string, first, second uint64) []byte {
	dst = append(dst, byte(len(name)))
	return appendPair(append(dst, name...), first, second)
}

// cutEntry reverses appendEntry. It requires that at least more bytes follow.
func cutEntry(encoded []byte, more int) (name string, first, second uint64, rest []byte, _ error) {
	if len(encoded) == 0 || len(encoded) < 1+int(encoded[0])+pairBytes+more {
		return "", 0, 0, nil, errCorruptUsage
	}

	nameEnd := 1 + int(encoded[0])
	first, second = readPair(encoded[nameEnd:])
	return string(encoded[1:nameEnd]), first, second, encoded[nameEnd+pairBytes:], nil
}

// encodeBalances writes for each an entry with the limit, By and the value, and then Tokens.
func encodeBalances(balances map[Gate]Balance) []byte {
	encoded := []byte{}
	for gate, balance := range balances {
		encoded = appendEntry(encoded, gate.Limit, balance.By, gate.Value)
		encoded = binary.BigEndian.AppendUint64(encoded, math.Float64bits(balance.Tokens))
	}
	return encoded
}

func decodeBalances(encoded []byte, at, fullAt int64) (map[Gate]Balance, error) {
	const tokenBytes = 8

	balances := map[Gate]Balance{}
	for len(encoded) > 0 {
		limit, by, value, rest, err := cutEntry(encoded, tokenBytes)
		if err != nil {
			return nil, err
		}

		tokens := math.Float64frombits(binary.BigEndian.Uint64(rest))
		balances[Gate{Limit: limit, Value: value}] = Balance{Tokens: tokens, At: at, FullAt: fullAt, By: by}
		encoded = rest[tokenBytes:]
	}
	return balances, nil
}

// encodeWaiters writes for each gate an entry with the limit, the value and the number of waiters. Each of those is an
// entry with Task, Since and Partition, and then Priority.
func encodeWaiters(lists map[Gate][]Waiter) []byte {
	encoded := []byte{}
	for gate, waiters := range lists {
		encoded = appendEntry(encoded, gate.Limit, gate.Value, uint64(len(waiters)))
		for _, w := range waiters {
			encoded = appendEntry(encoded, w.Task, uint64(w.Since), uint64(w.Partition))
			encoded = append(encoded, w.Priority)
		}
	}
	return encoded
}

func decodeWaiters(encoded []byte) (map[Gate][]Waiter, error) {
	lists := map[Gate][]Waiter{}
	for len(encoded) > 0 {
		limit, value, count, rest, err := cutEntry(encoded, 0)
		if err != nil {
			return nil, err
		}

		var waiters []Waiter
		for range count {
			task, since, partition, after, err := cutEntry(rest, 1)
			if err != nil {
				return nil, err
			}
			w := Waiter{Task: task, Priority: after[0], Since: int64(since), Partition: int64(partition)}
			waiters = append(waiters, w)
			rest = after[1:]
		}
		lists[Gate{Limit: limit, Value: value}] = waiters
		encoded = rest
	}
	return lists, nil
}
