package kv

import (
	"bytes"
	"math/big"
	"math/rand/v2"
	"regexp"
	"time"

	"waggle/feature/kv/store"
)

// Kind is the type of an operation. The contract's putIfAbsent is a Put that expects version 0.
type Kind string

// The operations.
const (
	Get       Kind = "get"
	GetMany   Kind = "getMany"
	GetPrefix Kind = "getPrefix"
	Put       Kind = "put"
	Delete    Kind = "delete"
	Incr      Kind = "incr"
)

// Writes reports whether the operation can change its key.
func (k Kind) Writes() bool { return k == Put || k == Delete || k == Incr }

type (
	// Row is a stored value.
	Row = store.Row
	// Range selects the keys of GetPrefix.
	Range = store.Range
)

// Operation is one validated step of a request.
type Operation struct {
	Kind      Kind
	Namespace string
	// Keys has one key, except for GetMany and GetPrefix.
	Keys  []string
	Range Range
	Value []byte
	// TTL is 0 for a key that never expires.
	TTL time.Duration
	// Expect is the version that the key must have; 0 means that it must not exist.
	Expect *int64
	// Required rolls the request back if the write is not applied.
	Required        bool
	Delta, Min, Max *big.Rat
}

// Result is the outcome of the operation at the same index.
type Result struct {
	// Row is the key after the operation, or before an applied Delete.
	Row Row
	// Reason says why a write was not applied: exists, absent, version, limit or type.
	Reason string

	Rows      []Row
	Missing   []string
	Truncated bool
}

// write returns the row that follows from a write, or the reason why it does not apply.
func (o *Operation) write(current Row, now time.Time) (next Row, reason string) {
	exists := current.Version != 0
	switch mismatch := o.Expect != nil && *o.Expect != current.Version; {
	case !exists && (mismatch || o.Kind == Delete):
		return next, "absent"
	case mismatch && *o.Expect == 0:
		return next, "exists"
	case mismatch:
		return next, "version"
	case o.Kind == Delete:
		return Row{ID: current.ID}, ""
	}
	// Random versions are not reused after a restore or failover, as a sequence's can be. JavaScript holds 53 bits exactly.
	next = Row{ID: current.ID, Version: 1 + rand.Int64N(1<<53-1), UpdatedAt: now}
	// Other requests of the transaction may return this row after the buffer that holds o.Value has been reused.
	next.Value = bytes.Clone(o.Value)
	if o.TTL > 0 {
		next.ExpiresAt = new(now.Add(o.TTL))
	}
	if o.Kind == Incr {
		if exists {
			next.ExpiresAt = keptExpiry(current, now)
		}
		next.Value, reason = o.add(current.Value)
	}
	return next, reason
}

func (o *Operation) add(value []byte) (text []byte, reason string) {
	sum := new(big.Rat)
	if value != nil {
		if sum = ParseNumber(value); sum == nil {
			return nil, "type"
		}
	}
	digits, _ := sum.Add(sum, o.Delta).FloatPrec()
	text = []byte(sum.FloatString(digits))
	if o.Min != nil && sum.Cmp(o.Min) < 0 || o.Max != nil && sum.Cmp(o.Max) > 0 || len(text) > maxNumberBytes {
		return nil, "limit"
	}
	return text, ""
}

const maxNumberBytes = 1000

var number = regexp.MustCompile(`^-?\d+(\.\d+)?([eE][-+]?\d{1,3})?$`)

// ParseNumber reads a JSON number exactly. It returns nil for any other value, and for one that is too long for bounded arithmetic.
func ParseNumber(text []byte) *big.Rat {
	if len(text) > maxNumberBytes || !number.Match(text) {
		return nil
	}
	n, _ := new(big.Rat).SetString(string(text))
	return n
}

// keptExpiry returns the expiry that an increment keeps. If the row was written before the clock was set back, what
// then remained of its TTL counts from now, because the increment overwrites the evidence of that step.
func keptExpiry(current Row, now time.Time) *time.Time {
	if current.ExpiresAt == nil || current.UpdatedAt.Sub(now) <= time.Second {
		return current.ExpiresAt
	}
	return new(now.Add(current.ExpiresAt.Sub(current.UpdatedAt)))
}
