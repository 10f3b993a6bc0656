package options

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
)

// configuredLeaseTime is what configure writes when the caller names none; a queue made by a push has 60.
const configuredLeaseTime = 300

var sinkHold = regexp.MustCompile(`^[A-Za-z0-9._-]{0,64}$`)

// optionRules says what each option may hold; the values are what JSON decoding makes of them.
var optionRules = map[string]func(any) (any, bool){
	"leaseTime":                   wholeNumber(0, math.MaxInt32),
	"retryLimit":                  wholeNumber(0, math.MaxInt32),
	"retryDelay":                  wholeNumber(0, math.MaxInt32),
	"priority":                    wholeNumber(math.MinInt32, math.MaxInt32),
	"maxSize":                     wholeNumber(0, math.MaxInt32),
	"ttl":                         wholeNumber(0, math.MaxInt32),
	"deadLetterQueue":             boolean,
	"dlqAfterMaxRetries":          boolean,
	"delayedProcessing":           wholeNumber(0, math.MaxInt32),
	"windowBuffer":                wholeNumber(0, math.MaxInt32),
	"retentionEnabled":            boolean,
	"retentionSeconds":            wholeNumber(0, math.MaxInt32),
	"completedRetentionSeconds":   wholeNumber(0, math.MaxInt32),
	"maxWaitTimeSeconds":          wholeNumber(0, math.MaxInt32),
	"encryptionEnabled":           boolean,
	"minPopWaitTime":              clamped(0, MaxMinPopWait),
	"dedupWindowSeconds":          wholeNumber(0, math.MaxInt32),
	"retentionSinkHold":           matching(sinkHold),
	"retentionSinkHoldMaxSeconds": wholeNumber(60, 31536000),
	"deadLetterRetentionSeconds":  wholeNumber(0, math.MaxInt32),
	"keyPartitions":               wholeNumber(1, MaxKeyPartitions),
	DefaultPartitionOption:        partitionName,
	"retryBackoffMs":              wholeNumber(0, MaxRetryDelay.Milliseconds()),
	"retryBackoffMaxMs":           wholeNumber(1, MaxRetryDelay.Milliseconds()),
	"deliveryLimit":               wholeNumber(0, math.MaxInt32),
	"paused":                      boolean,
	"compaction":                  boolean,
	"compactionDelaySeconds":      wholeNumber(0, math.MaxInt32),
	"tombstoneSeconds":            wholeNumber(0, math.MaxInt32),
	"maxBytes":                    byteSize,
	"whenFull":                    fullPolicy,
	"storage":                     storagePlace,
	"tierAfterSeconds":            wholeNumber(1, math.MaxInt32),
}

// placingOptions decide which partition a message goes to, and where its body is kept. They survive replace, so that a
// program that does not know them moves no data.
var placingOptions = []string{"keyPartitions", DefaultPartitionOption, "storage", "tierAfterSeconds"}

// queenStorage is the top-level member "storage" of a configure response. A request that sends it back means no option.
const queenStorage = "segments"

func integer(v any) (int64, bool) {
	switch n := v.(type) {
	case int:
		return int64(n), true
	case int64:
		return n, true
	case float64:
		return int64(n), n == math.Trunc(n) && math.Abs(n) < 1<<53
	case json.Number:
		if i, err := n.Int64(); err == nil {
			return i, true
		}
		f, err := n.Float64()
		return int64(f), err == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53
	default:
		return 0, false
	}
}

func wholeNumber(low, high int64) func(any) (any, bool) {
	return func(v any) (any, bool) {
		n, ok := integer(v)
		return n, ok && n >= low && n <= high
	}
}

func clamped(low, high int64) func(any) (any, bool) {
	return func(v any) (any, bool) {
		n, ok := integer(v)
		return min(max(n, low), high), ok
	}
}

// partitionName is the rule of defaultPartition. Like a fetch, it takes a number for the partition of that name.
func partitionName(v any) (any, bool) {
	if n, isNumber := integer(v); isNumber {
		return strconv.FormatInt(n, 10), n >= 0
	}
	name, isText := v.(string)
	isStorable := len(name) <= MaxName && utf8.ValidString(name)
	return name, isText && name != "" && isStorable && !strings.ContainsFunc(name, unicode.IsControl)
}

func storagePlace(v any) (any, bool) {
	return v, v == objectref.StorageDatabase || objectref.UsesStore(v)
}

func boolean(v any) (any, bool) {
	b, ok := v.(bool)
	return b, ok
}

func matching(pattern *regexp.Regexp) func(any) (any, bool) {
	return func(v any) (any, bool) {
		s, ok := v.(string)
		return s, ok && pattern.MatchString(s)
	}
}

// InvalidError refuses values that options cannot have.
type InvalidError struct {
	// Invalid has the names of those options, in order.
	Invalid []string
	// Reason is the error's text.
	Reason string
}

func (e *InvalidError) Error() string { return e.Reason }

// Merge turns a stored document into the one to store: absent keys keep their value, nil sets one back to its
// default, and with replace every option that this build knows goes back first. Keys of other builds survive.
func Merge(stored []byte, created, replace bool, sent map[string]any) (document []byte, ignored []string, err error) {
	merged := map[string]any{}
	if err := json.Unmarshal(stored, &merged); err != nil {
		return nil, nil, fmt.Errorf("read queue options: %w", err)
	}
	wasEncrypted := merged["encryptionEnabled"] == true
	if replace {
		maps.DeleteFunc(merged, func(key string, _ any) bool {
			if key == "paused" {
				return false // an application that repeats its options must not undo an operator's pause
			}
			return optionRules[key] != nil && !slices.Contains(placingOptions, key)
		})
	}
	if created || replace {
		merged["leaseTime"] = configuredLeaseTime
	}
	var invalid, reasons []string
	for key, value := range sent {
		rule := optionRules[key]
		switch {
		case rule == nil, key == "storage" && value == queenStorage:
			ignored = append(ignored, key)
		case value == nil && key == "leaseTime":
			merged[key] = configuredLeaseTime
		case value == nil:
			delete(merged, key)
		default:
			kept, ok := rule(value)
			if !ok {
				invalid = append(invalid, key)
				reasons = append(reasons, fmt.Sprintf("%s cannot be %v%s", key, value, valueHints[key]))
				continue
			}
			merged[key] = kept
		}
	}
	if len(invalid) > 0 {
		slices.Sort(invalid)
		slices.Sort(reasons)
		return nil, nil, &InvalidError{Invalid: invalid, Reason: "invalid options: " + strings.Join(reasons, ", ")}
	}
	if wasEncrypted || merged["encryptionEnabled"] == true {
		merged[everEncrypted] = true
	}
	if merged["compaction"] == true {
		merged[everCompacted] = true
	}
	if objectref.UsesStore(merged["storage"]) {
		merged[objectref.TieredMarker] = true
	}
	slices.Sort(ignored)
	if limit, _ := integer(merged["maxBytes"]); limit == 0 {
		delete(merged, "maxBytes") // the leader finds limited queues by this key
	}
	if merged["maxBytes"] == nil || merged["whenFull"] == queuesize.DropOldest {
		delete(merged, queuesize.FullMarker)
	}

	document, err = json.Marshal(merged)
	if err != nil {
		return nil, nil, err
	}
	return document, ignored, checkLimit(document)
}
