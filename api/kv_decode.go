package api

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"waggle/feature"
	"waggle/feature/kv"
)

const (
	kvFamily family = "kv"

	maxKVOperations = 256
	kvKeysPerOp     = 4 // a request may name this many keys for each operation that it may have
	maxKVKeyBytes   = 512
	maxKVValueBytes = 64 << 10
	maxKVTTLSeconds = 100 * 365 * 24 * 3600
)

var kvNamespace = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`)

func readKVOperations(body []byte, limit int) (operations []kv.Operation, err error) {
	keys, written := 0, map[[2]string]bool{}
	err = kvFamily.eachOperation(body, limit, func(fields object) error {
		kind, _ := textOf(fields["op"])
		namespace, _ := textOf(fields["ns"])
		key, _ := textOf(fields["key"])
		o, err := readKVOperation(kind, namespace, key, fields)
		if err != nil {
			return err
		}
		if keys += len(o.Keys); keys > kvKeysPerOp*limit {
			return kvFamily.invalidf("too_many_keys", "more than %d keys; split the request", kvKeysPerOp*limit)
		}
		if id := [2]string{namespace, key}; o.Kind.Writes() {
			if written[id] {
				return kvFamily.invalidf("duplicate_key_in_call", "its key is written twice; send one write per key")
			}
			written[id] = true
		}
		operations = append(operations, o)
		return nil
	})
	return operations, err
}

func readKVOperation(kind, namespace, key string, fields object) (o kv.Operation, err error) {
	o = kv.Operation{Kind: kv.Kind(kind), Namespace: namespace, Keys: []string{key}}
	switch o.Kind {
	case kv.Get:
	case kv.GetMany:
		if o.Keys, err = fields.texts("keys"); isAbsent(fields["keys"]) {
			err = errors.New("keys is required")
		}
	case kv.GetPrefix:
		o.Keys = nil
		if o.Range, err = readKVRange(fields); err == nil && o.Range.Prefix == "" {
			err = kvFamily.invalidf("prefix_required", "prefix must not be empty")
		}
	case kv.Put, "putIfAbsent", kv.Delete, kv.Incr:
		err = readKVWrite(&o, fields)
	default:
		return o, kvFamily.invalidf("unknown_op", "op must be get, getMany, getPrefix, put, putIfAbsent, delete or incr")
	}
	if err == nil {
		err = kvFields[kv.Kind(kind)].check(fields)
	}
	for _, key := range o.Keys {
		err = cmp.Or(checkKVKey("key", key, 1), err)
	}
	return o, cmp.Or(checkKVNamespace(namespace), kvFamily.invalid("bad_op", err))
}

func checkKVNamespace(namespace string) error {
	if !kvNamespace.MatchString(namespace) {
		return kvFamily.invalidf("bad_namespace", "the namespace must match %s", kvNamespace)
	}
	return nil
}

func checkKVKey(field, key string, minBytes int) error {
	if len(key) < minBytes || len(key) > maxKVKeyBytes || !utf8.ValidString(key) || strings.Contains(key, "\x00") {
		return kvFamily.invalidf("bad_key", "%s must be a string of %d to %d bytes of UTF-8 without NUL", field, minBytes, maxKVKeyBytes)
	}
	return nil
}

func readKVRange(fields object) (kv.Range, error) {
	r := fieldReader{object: fields}
	limit, err := fields.number("limit", defaultPage, math.MinInt, math.MaxInt)
	keys := kv.Range{Prefix: r.text("prefix", ""), After: r.text("after", ""), Limit: clampPage(int(limit)), KeysOnly: r.flag("keysOnly")}
	return keys, cmp.Or(err, r.err, checkKVKey("prefix", keys.Prefix, 0), checkKVKey("after", keys.After, 0))
}

func readKVWrite(o *kv.Operation, fields object) (err error) {
	if o.Required, err = fields.flag("required", false); err != nil {
		return err
	}
	if raw := fields["expect"]; raw != nil {
		version, err := strconv.ParseInt(string(raw), 10, 64)
		if o.Expect = &version; err != nil || version < 0 || o.Kind == kv.Incr || o.Kind == "putIfAbsent" && version != 0 {
			return kvFamily.invalidf("bad_expect", "expect must be a version, or 0 for a key that must not exist; it applies to put and delete")
		}
	}
	switch o.Kind {
	case kv.Delete:
		return nil
	case "putIfAbsent":
		o.Kind, o.Expect = kv.Put, new(int64)
	}
	if o.TTL, err = readKVExpiry(fields); err != nil {
		return err
	}
	if o.Kind == kv.Incr {
		return readKVIncrement(o, fields)
	}
	if o.Value = fields["value"]; o.Value == nil {
		return kvFamily.invalidf("value_required", "value is required; it may be null")
	}
	if len(o.Value) > maxKVValueBytes {
		return feature.TooLarge("value", maxKVValueBytes)
	}
	return nil
}

func readKVExpiry(fields object) (time.Duration, error) {
	if forever := string(fields["forever"]) == "true"; forever != isAbsent(fields["ttlSeconds"]) {
		return 0, kvFamily.invalidf("expiry_not_specified", "set exactly one of ttlSeconds and forever:true")
	}
	seconds, err := fields.number("ttlSeconds", 0, 1, maxKVTTLSeconds)
	return time.Duration(seconds) * time.Second, kvFamily.invalid("bad_ttl", err)
}

func readKVIncrement(o *kv.Operation, fields object) (err error) {
	number := func(name string, required bool) *big.Rat {
		n := kv.ParseNumber(fields[name])
		if n == nil && (required || !isAbsent(fields[name])) {
			err = fmt.Errorf("%s must be a number of at most 1,000 digits", name)
		}
		return n
	}
	o.Delta, o.Min, o.Max = number("delta", true), number("min", false), number("max", false)
	return kvFamily.invalid("bad_delta", err)
}
