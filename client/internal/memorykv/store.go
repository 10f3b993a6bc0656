// Package memorykv is the key-value store of tests without a broker. It follows the rules of feature/kv, which
// clients cannot import, because that would link the broker.
package memorykv

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"
	"time"

	"waggle/client"
)

const defaultPage, maxPage = 100, 1000

type place struct{ namespace, key string }

// Store holds the keys. The zero value is empty. It is not safe for concurrent use.
type Store struct {
	entries map[place]client.KVEntry
	// version is the last that a write has got.
	version int64
}

// Do runs the operations atomically. The error is a *client.RollbackError if a required write is not applied.
func (s *Store) Do(operations []client.KVOp, now time.Time) ([]client.KVResult, error) {
	if err := checkAll(operations); err != nil {
		return nil, err
	}

	s.expire(now)
	before := maps.Clone(s.entries)
	results := make([]client.KVResult, len(operations))
	for i, o := range operations {
		result := s.apply(o, now)
		if o.Required && result.Reason != "" {
			s.entries = before
			return nil, &client.RollbackError{
				Reason: "kv_precondition", FailedIndex: i, KVReason: result.Reason,
				Version: result.Version, Value: result.Value,
			}
		}
		results[i] = result
	}
	return results, nil
}

// List returns a page of a namespace.
func (s *Store) List(namespace string, keys client.KVRange, now time.Time) (client.Page[client.KVEntry], error) {
	if err := checkNamespace(namespace); err != nil {
		return client.Page[client.KVEntry]{}, err
	}

	s.expire(now)
	return s.scan(namespace, keys), nil
}

// Namespaces lists those that have keys, by name.
func (s *Store) Namespaces(now time.Time) []client.KVNamespace {
	s.expire(now)
	counts := map[string]int64{}
	for at := range s.entries {
		counts[at.namespace]++
	}

	namespaces := []client.KVNamespace{}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		namespaces = append(namespaces, client.KVNamespace{Namespace: name, Keys: counts[name]})
	}
	return namespaces
}

func (s *Store) expire(now time.Time) {
	maps.DeleteFunc(s.entries, func(_ place, entry client.KVEntry) bool {
		return !entry.ExpiresAt.IsZero() && !entry.ExpiresAt.After(now)
	})
}

func (s *Store) apply(o client.KVOp, now time.Time) client.KVResult {
	switch o.Op {
	case "get":
		entry, found := s.entries[place{o.Namespace, o.Key}]
		entry.Key = o.Key
		return client.KVResult{KVEntry: entry, Found: found}
	case "getMany":
		return s.getMany(o)
	case "getPrefix":
		page := s.scan(o.Namespace, o.KVRange)
		return client.KVResult{Rows: page.Rows, Truncated: page.Truncated, NextAfter: page.NextAfter}
	}

	entry, reason := s.write(o, now)
	shown := client.KVEntry{Key: o.Key, Value: entry.Value, Version: entry.Version}
	if entry.Version == 0 {
		shown.Value = []byte("null")
	}
	return client.KVResult{KVEntry: shown, Applied: reason == "", Reason: reason}
}

func (s *Store) getMany(o client.KVOp) (result client.KVResult) {
	for _, key := range o.Keys {
		if entry, found := s.entries[place{o.Namespace, key}]; found {
			result.Rows = append(result.Rows, entry)
		} else {
			result.Missing = append(result.Missing, key)
		}
	}
	return result
}

func (s *Store) scan(namespace string, keys client.KVRange) client.Page[client.KVEntry] {
	rows := []client.KVEntry{}
	for at, entry := range s.entries {
		if at.namespace != namespace || !strings.HasPrefix(at.key, keys.Prefix) || at.key <= keys.After {
			continue
		}
		if keys.KeysOnly {
			entry.Value = nil
		}
		rows = append(rows, entry)
	}
	slices.SortFunc(rows, func(a, b client.KVEntry) int { return strings.Compare(a.Key, b.Key) })

	limit := min(max(cmp.Or(keys.Limit, defaultPage), 1), maxPage)
	if len(rows) <= limit {
		return client.Page[client.KVEntry]{Rows: rows}
	}
	return client.Page[client.KVEntry]{Rows: rows[:limit], Truncated: true, NextAfter: rows[limit-1].Key}
}

// write returns the new entry. After a delete, or with the reason why the write is not applied, it returns the old one.
func (s *Store) write(o client.KVOp, now time.Time) (_ client.KVEntry, reason string) {
	if o.Op == "putIfAbsent" {
		o = o.IfAbsent()
	}

	at := place{o.Namespace, o.Key}
	current, exists := s.entries[at]
	mismatch := o.Expect != nil && *o.Expect != current.Version
	switch {
	case !exists && (mismatch || o.Op == "delete"):
		return current, "absent"
	case mismatch && *o.Expect == 0:
		return current, "exists"
	case mismatch:
		return current, "version"
	case o.Op == "delete":
		delete(s.entries, at)
		return current, ""
	}

	s.version++
	next := client.KVEntry{Key: o.Key, Value: o.Value, Version: s.version, UpdatedAt: now}
	if !o.Forever {
		next.ExpiresAt = now.Add(time.Duration(o.TTLSeconds) * time.Second)
	}
	if o.Op == "incr" && exists {
		next.ExpiresAt = current.ExpiresAt
	}
	if o.Op == "incr" {
		next.Value, reason = add(current.Value, o)
	}
	if reason != "" {
		return current, reason
	}

	if s.entries == nil {
		s.entries = map[place]client.KVEntry{}
	}
	s.entries[at] = next
	return next, ""
}

// add returns the sum of a stored value, which may be missing, and the operation's delta.
func add(value []byte, o client.KVOp) (_ []byte, reason string) {
	sum := numberOf(cmp.Or(string(value), "0"))
	if sum == nil {
		return nil, "type"
	}

	sum.Add(sum, numberOf(string(o.Delta)))
	least, most := numberOf(string(o.Min)), numberOf(string(o.Max))
	if least != nil && sum.Cmp(least) < 0 || most != nil && sum.Cmp(most) > 0 {
		return nil, "limit"
	}

	digits, _ := sum.FloatPrec()
	return []byte(sum.FloatString(digits)), ""
}

// numberOf returns nil for JSON that is not a number.
func numberOf(text string) *big.Rat {
	number, _ := new(big.Rat).SetString(text)
	return number
}
