package dashboard

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"waggle/client"
)

func (v *visit) pushFields() []field {
	return []field{
		{Name: "queue", Label: "Queue", Value: v.param("queue")},
		{Name: "key", Label: "Key (optional)"},
		{Name: "id", Label: "Transaction ID (optional)"},
		{Name: "payload", Label: "Payload (JSON)", Type: "textarea", Value: `{"hello": "world"}`},
	}
}

func (v *visit) push() error {
	item := client.Item{Queue: v.param("queue"), Key: v.param("key"), TransactionID: v.param("id")}
	if item.Queue == "" {
		return refuse(http.StatusBadRequest, "Enter a queue.")
	}
	if err := json.Unmarshal([]byte(v.param("payload")), &item.Payload); err != nil {
		return refuse(http.StatusBadRequest, "The payload is not valid JSON: "+err.Error())
	}
	results, err := v.client.Push(v.ctx, []client.Item{item})
	if err == nil && results[0].Status == client.Duplicate {
		return refuse(http.StatusConflict, "This transaction ID is a duplicate. Enter another one.")
	}
	return err
}

// inertOptions are accepted for compatibility and have no effect.
var inertOptions = []string{"ttl", "maxSize", "priority", "retryDelay", "retentionSinkHold", "retentionSinkHoldMaxSeconds"}

// optionUnits has the units that are not part of a name.
var optionUnits = map[string]string{"leaseTime": " (s)", "delayedProcessing": " (s)", "windowBuffer": " (s)", "minPopWaitTime": " (ms)"}

func (v *visit) options() (map[string]any, error) {
	d, err := v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: v.param("queue")})
	if err != nil {
		return nil, err
	}
	options := map[string]any{"deadLetterRetentionSeconds": 0.0} // the API omits it at 0
	maps.Copy(options, d.Options)
	for _, name := range inertOptions {
		delete(options, name)
	}
	return options, nil
}

// optionFields includes the values as shown, so that saving does not undo a concurrent change.
func (v *visit) optionFields() (fields []field) {
	options, err := v.options()
	v.ok(err)
	for _, name := range slices.Sorted(maps.Keys(options)) {
		f := field{Name: "new." + name, Label: name + optionUnits[name], Value: fmt.Sprint(options[name])}
		switch value := options[name].(type) {
		case bool:
			f.Choices = []string{"true", "false"}
		case float64:
			f.Type, f.Value = "number", strconv.FormatFloat(value, 'f', -1, 64)
		}
		fields = append(fields, f, field{Name: "old." + name, Type: "hidden", Value: f.Value})
	}
	return fields
}

func (v *visit) saveOptions() error {
	options, err := v.options()
	if err != nil {
		return err
	}
	changed := map[string]any{}
	for name, current := range options {
		value := v.r.PostForm.Get("new." + name)
		switch _, isText := current.(string); {
		case value == v.r.PostForm.Get("old."+name):
		case isText:
			changed[name] = value
		case json.Valid([]byte(value)):
			changed[name] = json.RawMessage(value)
		default:
			return refuse(http.StatusBadRequest, name+" needs a number.")
		}
	}
	v.changes = fmt.Sprintf("%s", changed)
	return v.configure(changed)
}

func (v *visit) configure(options map[string]any) error {
	return errorOf(v.client.Configure(v.ctx, client.Configuration{Queue: v.param("queue"), Options: options}))
}

func (v *visit) seekFields() []field {
	return []field{{Name: "to", Label: "Move to", Choices: []string{"time", "beginning", "end"}}, {Name: "time", Label: "Time (UTC)", Type: "datetime-local"}}
}

func (v *visit) seek() error {
	request := client.SeekRequest{Queue: v.param("queue"), Group: v.param("group")}
	switch v.param("to") {
	case "end":
	case "beginning":
		request.To = new(time.Unix(0, 0))
	default:
		at, err := time.Parse("2006-01-02T15:04", v.param("time"))
		if request.To = &at; err != nil {
			return refuse(http.StatusBadRequest, "Enter a time, or choose the beginning or the end.")
		}
	}
	return errorOf(v.client.Seek(v.ctx, request))
}

func (v *visit) cancelTimer() error {
	results, err := v.client.Timers(v.ctx, client.TimerCancel(v.param("queue"), v.param("key")))
	if err == nil && !results[0].OK {
		return refuse(http.StatusNotFound, "The timer has already fired or been cancelled.")
	}
	return err
}
