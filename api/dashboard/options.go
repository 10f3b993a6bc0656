package dashboard

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"

	"waggle/api/jsonwire"
	"waggle/client"
)

type option struct{ name, help string }

// optionGroups lists the queue options that have an effect.
var optionGroups = []struct {
	title   string
	options []option
}{
	{"Delivery", []option{
		{"leaseTime", "Seconds until an unacknowledged message is delivered again"},
		{"delayedProcessing", "Seconds between push and delivery"},
		{"windowBuffer", "Seconds without a push before a partition is delivered"},
		{"minPopWaitTime", "Milliseconds that a long poll waits to fill its batch"},
		{"keyPartitions", "Partitions for keyed messages, 1 to 4,096"},
		{"defaultPartition", "Partition for messages without key or partition"},
		{"paused", "Pops return nothing"},
	}},
	{"Retries", []option{
		{"retryLimit", "Failures allowed before a message is given up"},
		{"retryBackoffMs", "Delay after the first failure; it doubles. 0 is off"},
		{"retryBackoffMaxMs", "Upper limit of that delay"},
		{"deliveryLimit", "Deliveries of a message whose lease keeps expiring. 0 is off"},
		{"deadLetterQueue", "Keep a dead letter of a message that is given up"},
		{"dlqAfterMaxRetries", "The same; messages are dropped only if both are false"},
	}},
	{"Storage", []option{
		{"retentionEnabled", "Enables the next two options"},
		{"retentionSeconds", "Delete messages at this age, consumed or not. 0 keeps them"},
		{"completedRetentionSeconds", "Delete consumed messages at this age. 0 keeps them"},
		{"maxWaitTimeSeconds", "Delete messages that have waited this long. 0 keeps them"},
		{"maxBytes", "Size limit, such as 500MB or 1GiB. 0 is no limit"},
		{"whenFull", "At that limit, reject sends (needs retention) or drop the oldest messages, consumed or not"},
		{"storage", "tiered moves old messages to the object store, direct also writes large batches there, " +
			"and database brings them back"},
		{"tierAfterSeconds", "Move messages of a tiered queue at this age"},
		{"deadLetterRetentionSeconds", "Delete dead letters at this age. 0 uses the broker's setting"},
		{"dedupWindowSeconds", "How long a repeated transaction ID is dropped. 0 is off"},
		{"encryptionEnabled", "Encrypt new messages. The brokers need a key"},
	}},
	{"Compaction", []option{
		{"compaction", "Remove a keyed message once its partition has a later one with that key"},
		{"compactionDelaySeconds", "Keep messages younger than this"},
		{"tombstoneSeconds", "Remove a null payload, which deletes its key, at this age"},
	}},
}

func (v *visit) options() (map[string]any, error) {
	d, err := v.briefly(v.param("queue"))
	if err != nil {
		return nil, err
	}
	options := map[string]any{"deadLetterRetentionSeconds": 0.0} // the API omits it at 0
	maps.Copy(options, d.Options)
	return options, nil
}

// optionFields includes the values as shown, so that saving does not undo a concurrent change.
func (v *visit) optionFields() (fields []field) {
	current, err := v.options()
	if !v.ok(err) && !v.posted() { // without the options, a refused form is still shown with what was typed
		return nil
	}
	for _, group := range optionGroups {
		fields = append(fields, field{Type: "heading", Label: group.title})
		for _, o := range group.options {
			f := field{Name: "new." + o.name, Label: o.name, Help: o.help}
			switch value := current[o.name].(type) {
			case bool:
				f.Choices, f.Value = []string{"true", "false"}, strconv.FormatBool(value)
			case float64:
				f.Type, f.Value = "number", strconv.FormatFloat(value, 'f', -1, 64)
			case string:
				f.Value = value
			}
			adaptSizeField(&f, current[o.name])
			fields = append(fields, f, field{Name: "old." + o.name, Type: "hidden", Value: f.Value})
		}
	}
	return fields
}

func (v *visit) saveOptions() error {
	changed := map[string]any{}
	for _, group := range optionGroups {
		for _, o := range group.options {
			switch value := v.r.PostForm.Get("new." + o.name); {
			case value == v.r.PostForm.Get("old."+o.name):
			case o.name == "defaultPartition", o.name == "maxBytes", o.name == "whenFull", o.name == "storage":
				changed[o.name] = json.RawMessage(jsonwire.AppendString(nil, value))
			case json.Valid([]byte(value)):
				changed[o.name] = json.RawMessage(value)
			default:
				return refuse(http.StatusBadRequest, o.name+" needs a number.")
			}
		}
	}
	v.changes = fmt.Sprintf("%s", changed)
	return v.configure(changed)
}

// configure does not create the queue again if it has been deleted.
func (v *visit) configure(options map[string]any) error {
	if _, err := v.options(); err != nil {
		return err
	}
	return errorOf(v.client.Configure(v.ctx, client.Configuration{Queue: v.param("queue"), Options: options}))
}
