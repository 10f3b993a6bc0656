package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"waggle/internal/lib/queuesize"
)

// optionUnit returns the unit of a queue option that holds a duration, or zero for any other option.
func optionUnit(name string) time.Duration {
	switch {
	case strings.HasSuffix(name, "Ms"), name == "minPopWaitTime", name == "retryDelay":
		return time.Millisecond
	case strings.HasSuffix(name, "Seconds"), name == "leaseTime", name == "delayedProcessing", name == "windowBuffer", name == "ttl":
		return time.Second
	}
	return 0
}

// optionValue converts a typed value to JSON. An empty value is null, which restores the default.
func optionValue(name, text string) (json.RawMessage, error) {
	switch unit := optionUnit(name); {
	case text == "":
		return json.RawMessage("null"), nil
	case json.Valid([]byte(text)):
		return json.RawMessage(text), nil
	case name == "maxBytes":
		bytes, err := queuesize.Parse(text)
		if err != nil {
			return nil, err
		}
		return json.Marshal(bytes)
	case unit != 0:
		d, err := readDuration(text)
		if err != nil {
			return nil, err
		}
		if d%unit != 0 {
			return nil, fmt.Errorf("%s must be a multiple of %s", text, unit)
		}
		return json.Marshal(int64(d / unit))
	case name == "retentionSinkHold", name == "defaultPartition": // holds a name, which may be TRUE
	case strings.EqualFold(text, "true"), strings.EqualFold(text, "false"):
		return json.Marshal(strings.EqualFold(text, "true"))
	}
	return json.Marshal(text)
}
