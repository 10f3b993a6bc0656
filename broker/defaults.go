package broker

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
)

// QueueDefaults are the options that new queues start with. The zero value has none.
type QueueDefaults struct {
	options map[string]any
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
	return d, err
}

// document is the stored options of a queue created by a push or pop.
func (d *QueueDefaults) document() ([]byte, error) {
	document, _, err := mergeOptions([]byte("{}"), false, false, d.under(nil))
	return document, err
}

// under returns the defaults, overridden by the options of a request.
func (d *QueueDefaults) under(sent map[string]any) map[string]any {
	if d == nil || len(d.options) == 0 {
		return sent
	}
	merged := maps.Clone(d.options)
	maps.Copy(merged, sent)
	return merged
}

// optionsFor returns the options that a configure request sets. Defaults apply when it creates the queue or replaces its options.
func (d *QueueDefaults) optionsFor(req *ConfigureRequest, created bool) map[string]any {
	if !created && !req.Replace {
		return req.Options
	}
	merged := d.under(req.Options)
	for _, option := range routingOptions {
		if _, sent := req.Options[option]; !sent && !created {
			delete(merged, option)
		}
	}
	return merged
}
