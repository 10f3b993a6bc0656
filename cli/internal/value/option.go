package value

import (
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"waggle/internal/domain/queuesize"
)

// optionUnit returns the unit of a queue option that holds a duration, or zero for any other option.
func optionUnit(name string) time.Duration {
	switch {
	case strings.HasSuffix(name, "Ms"), name == "minPopWaitTime", name == "retryDelay":
		return time.Millisecond
	case strings.HasSuffix(name, "Seconds"), name == "leaseTime", name == "delayedProcessing",
		name == "windowBuffer", name == "ttl":
		return time.Second
	}
	return 0
}

// Option converts a typed value to JSON. An empty value is null, which restores the default.
func Option(name, text string) (json.RawMessage, error) {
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
		d, err := Duration(text)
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

// FormatOption writes a number in the largest unit that Option reads back exactly.
func FormatOption(name string, number int64) string {
	if name == "maxBytes" && number > 0 {
		return queuesize.Exact(number)
	}

	unit := optionUnit(name)
	if unit == 0 || number <= 0 || number > math.MaxInt32 {
		return strconv.FormatInt(number, 10)
	}

	d := time.Duration(number) * unit
	for _, larger := range []struct {
		size   time.Duration
		suffix string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}} {
		if d%larger.size == 0 {
			return fmt.Sprintf("%d%s", d/larger.size, larger.suffix)
		}
	}
	return fmt.Sprintf("%dms", d.Milliseconds())
}
