package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"waggle/client"
)

var errNoName = refuse(http.StatusBadRequest, "Enter a name.")

// newQueueOptions are the options that the form for a new queue offers. All are whole numbers.
var newQueueOptions = []string{"leaseTime", "keyPartitions", "retryLimit", "retryBackoffMs", "deliveryLimit"}

func (v *visit) newQueueFields() []field {
	fields := []field{
		{Name: "queue", Label: "Name"},
		{Type: "heading", Label: "Options (an empty field keeps the broker's default)"},
	}
	for _, group := range optionGroups {
		for _, o := range group.options {
			if slices.Contains(newQueueOptions, o.name) {
				fields = append(fields, field{Name: "new." + o.name, Label: o.name, Help: o.help, Type: "number"})
			}
		}
	}
	return fields
}

func (v *visit) createQueue() error {
	if v.param("queue") == "" {
		return errNoName
	}

	options := map[string]int64{}
	for _, name := range newQueueOptions {
		typed := v.param("new." + name)
		if typed == "" {
			continue
		}
		value, err := strconv.ParseInt(typed, 10, 64)
		if err != nil {
			return refuse(http.StatusBadRequest, name+" needs a whole number.")
		}
		options[name] = value
	}
	v.changes = fmt.Sprint(options)

	err := v.send(http.MethodPost, "configure", struct {
		Queue      string           `json:"queue"`
		Options    map[string]int64 `json:"options"`
		CreateOnly bool             `json:"createOnly"`
	}{v.param("queue"), options, true})
	if hasCode(err, "queue_exists") {
		return refuse(http.StatusConflict,
			"A queue with this name already exists, and was not changed. Enter another name, or edit its options.")
	}
	return err
}

func (v *visit) newScheduleFields() []field {
	return []field{
		{Name: "name", Label: "Name"},
		{Name: "cron", Label: "Expression", Help: "Five cron fields such as 0 6 * * *, or @daily, or @every 30s"},
		{Name: "timezone", Label: "Time zone", Value: "UTC", Help: "An IANA name such as Europe/Berlin"},
		{
			Name: "catchUp", Label: "Missed ticks that fire", Value: "last", Choices: []string{"last", "all", "none"},
			Help: "After an outage",
		},
		{Name: "queue", Label: "Queue", Value: v.param("queue"), Help: "The first tick creates it if necessary"},
		{Name: "key", Label: "Key (optional)"},
		{Name: "payload", Label: "Payload (JSON)", Type: "textarea", Value: "{}"},
	}
}

func (v *visit) createSchedule() error {
	schedule := client.Schedule{
		Name: v.param("name"), Cron: v.param("cron"), Timezone: v.param("timezone"), CatchUp: v.param("catchUp"),
		Queue: v.param("queue"), Key: v.param("key"),
	}
	if schedule.Name == "" {
		return errNoName
	}
	if schedule.Queue == "" {
		return refuse(http.StatusBadRequest, "Enter a queue.")
	}
	if err := json.Unmarshal([]byte(v.param("payload")), &schedule.Payload); err != nil {
		return refuse(http.StatusBadRequest, "The payload is not valid JSON: "+err.Error())
	}
	v.changes = fmt.Sprintf("cron:%q timezone:%q catchUp:%q", schedule.Cron, schedule.Timezone, schedule.CatchUp)

	err := v.send(http.MethodPut, "schedules/"+url.PathEscape(schedule.Name), struct {
		client.Schedule
		CreateOnly bool `json:"createOnly"`
	}{schedule, true})
	if hasCode(err, "schedule_exists") {
		return refuse(http.StatusConflict,
			"A schedule with this name already exists, and was not changed. Enter another name, or delete it first.")
	}
	return err
}

// send is call for a JSON body and a response that does not matter.
func (v *visit) send(method, path string, body any) error {
	var content strings.Builder
	encoder := json.NewEncoder(&content)
	encoder.SetEscapeHTML(false) // a payload is stored as it was typed
	if err := encoder.Encode(body); err != nil {
		return fmt.Errorf("encode request: %w", err)
	}
	return errorOf(call[struct{}](v, method, path, content.String()))
}

// hasCode looks at the message too, where the routes of features put their code.
func hasCode(err error, code string) bool {
	refused, ok := errors.AsType[*client.Error](err)
	return ok && (refused.Code == code || refused.Message == code)
}
