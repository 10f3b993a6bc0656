package broker

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"waggle/broker/internal/options"
	"waggle/internal/storage/objectref"
)

// Options are a queue's settings. It has a field for each queue option in docs/reference/options.md, such as
// LeaseTime for leaseTime. EverEncrypted says that encryption has been on at some time.
type Options options.Options

// MaxRetryDelay is the longest time a failed message can be withheld.
const MaxRetryDelay = options.MaxRetryDelay

// ParseOptions reads a stored options document, with defaults for what it lacks.
func ParseOptions(stored []byte) (Options, error) {
	parsed, err := options.Parse(stored)
	return Options(parsed), err
}

// ResolveOptions turns a stored options document into every option that this build knows, with its value.
func ResolveOptions(stored []byte) (map[string]any, error) {
	o, err := options.Parse(stored)
	if err != nil {
		return nil, err
	}
	return o.Echo(), nil
}

// mergeOptions is options.Merge with this package's error type.
func mergeOptions(stored []byte, created, replace bool, sent map[string]any) ([]byte, []string, error) {
	document, ignored, err := options.Merge(stored, created, replace, sent)
	if invalid, ok := errors.AsType[*options.InvalidError](err); ok {
		err = &InvalidOptionError{Invalid: invalid.Invalid, Reason: invalid.Reason}
	}
	return document, ignored, err
}

// QueueDefaults are the options that new queues start with. The zero value has none.
type QueueDefaults struct {
	options map[string]any
	// tiered stands for storage=tiered. It is not among the options, because it yields where it would be refused.
	tiered bool
}

// ParseQueueDefaults validates a JSON object of queue options. Empty text means none.
func ParseQueueDefaults(document string) (*QueueDefaults, error) {
	d := &QueueDefaults{}
	if document == "" {
		return d, nil
	}
	if err := json.Unmarshal([]byte(document), &d.options); err != nil {
		return nil, fmt.Errorf("expected a JSON object of queue options: %w", err)
	}
	_, unknown, err := mergeOptions([]byte("{}"), false, false, d.options)
	if len(unknown) > 0 {
		err = fmt.Errorf("unknown queue options: %s", strings.Join(unknown, ", "))
	}
	if err != nil || d.options["storage"] != objectref.StorageTiered {
		return d, err
	}

	if d.options["compaction"] == true {
		return d, errCompactedAndTiered
	}
	d.tiered = true
	delete(d.options, "storage")
	return d, nil
}

// isTiered may be called on nil.
func (d *QueueDefaults) isTiered() bool { return d != nil && d.tiered }

// expected returns the defaults, storage included, of a queue that is created with the sent options.
func (d *QueueDefaults) expected(sent map[string]any) options.Defaults {
	if !d.isTiered() || sent["compaction"] == true {
		return d.values()
	}
	return d.values().Under(map[string]any{"storage": objectref.StorageTiered})
}

// values may be called on nil.
func (d *QueueDefaults) values() options.Defaults {
	if d == nil {
		return nil
	}
	return d.options
}

// document is the stored options of a queue created by a push or pop.
func (d *QueueDefaults) document() ([]byte, error) {
	document, _, err := mergeOptions([]byte("{}"), false, false, d.values())
	return document, err
}
