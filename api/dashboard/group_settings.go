package dashboard

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"waggle/client"
)

// leasesMessages reports whether a group has open messages instead of partition leases.
func leasesMessages(settings client.GroupSettings) bool {
	return settings.Delivery == client.PerKey || settings.Delivery == client.PerMessage
}

func formatRate(perSecond float64) string { return strconv.FormatFloat(perSecond, 'f', -1, 64) }

// showSettings adds a group's settings, and the buttons that change them.
func (v *visit) showSettings(d *client.Delivery) {
	settings := d.Settings
	s := v.section("Settings", "Paused", "Delivery", "Leased messages", "Deliveries per second")
	for _, action := range []string{choose(settings.Paused, "resume-group", "pause-group"), "group-settings"} {
		s.Links = append(s.Links, v.button(action, "queue", d.Queue, "group", d.Group))
	}

	paused := text("No")
	if settings.Paused || d.Options["paused"] == true {
		paused = badge(choose(settings.Paused, markPaused, markQueuePaused), "warn")
	}
	s.add(
		paused,
		text("By "+string(settings.Delivery)),
		text(choose(settings.MaxInFlight > 0, "At most "+number(settings.MaxInFlight).Text, "No limit")),
		text(choose(settings.RatePerSecond > 0, "At most "+formatRate(settings.RatePerSecond), "No limit")),
	)

	v.showWarnings(settings.Warnings())
	if d.Open != nil {
		v.showJobSettings(settings, d.Open.Limit)
	}
	if settings.Filters() {
		v.showFilter(settings)
	}
}

// showJobSettings adds the settings of key and message delivery. maxOpen is the limit that is in effect.
func (v *visit) showJobSettings(settings client.GroupSettings, maxOpen int64) {
	open := "At most " + number(maxOpen).Text
	if int64(settings.MaxOpen) > maxOpen {
		open += "; maxOpen of " + number(settings.MaxOpen).Text + " needs more memory"
	}

	perPartition := settings.MaxInFlightPerPartition
	v.section("Job settings", "Open messages", "Leased per partition", "Fairness", "History").add(
		text(open),
		text(choose(perPartition > 0, "At most "+number(perPartition).Text, "No limit")),
		text(choose(settings.Fair, "Between partitions", "Off")),
		text(choose(settings.HistorySeconds > 0, seconds(float64(settings.HistorySeconds)).Text, "Off")),
	)
}

// showFilter adds the settings by which a group skips messages.
func (v *visit) showFilter(settings client.GroupSettings) {
	s := v.section("Filter", "Setting", "The group skips messages that do not match")
	if !settings.Topics.IsZero() {
		s.add(text("topics"), cell{Text: strings.Join(settings.Topics.Patterns(), ", "), Class: "mono"})
	}
	if settings.Filter != "" {
		s.add(text("filter"), cell{Text: settings.Filter, Class: "mono"})
	}
}

func (v *visit) groupSettings() (client.GroupSettings, error) {
	return v.client.GroupSettings(v.ctx, v.param("group"), v.param("queue"))
}

const deliveryWarning = "Consumers must change with the mode: pops that ask for another one are refused, " +
	"and acks mean something else. Pause the group and let its leases end first. " +
	"A change to or from partition resets retry counts."

// settingFields includes the values as shown, so that saving does not undo a concurrent change.
func (v *visit) settingFields() (fields []field) {
	// After a refused POST, act fills in what was typed. That must not depend on the database.
	var settings client.GroupSettings
	if !v.posted() {
		var err error
		settings, err = v.groupSettings()
		if !v.ok(err) {
			return nil
		}
	}

	add := func(f field) {
		fields = append(fields, field{Name: "old." + f.Name, Type: "hidden", Value: f.Value})
		f.Name = "new." + f.Name
		fields = append(fields, f)
	}
	add(field{
		Name: "delivery", Label: "delivery", Help: deliveryWarning, Value: string(settings.Delivery),
		Choices: []string{string(client.PerPartition), string(client.PerKey), string(client.PerMessage)},
	})
	add(field{
		Name: "maxInFlight", Label: "maxInFlight", Type: "number", Value: strconv.Itoa(settings.MaxInFlight),
		Help: "Leased messages over all consumers. Needs key or message delivery. 0 is off",
	})
	add(field{
		Name: "ratePerSecond", Label: "ratePerSecond", Value: formatRate(settings.RatePerSecond),
		Help: "Deliveries over all consumers; may be a fraction. 0 is off",
	})

	fields = append(fields, field{Type: "heading", Label: "With key or message delivery"})
	for _, f := range jobSettingFields(settings) {
		f.Label = f.Name
		add(f)
	}

	fields = append(fields, field{Type: "heading", Label: "Skip messages that do not match"})
	add(field{
		Name: "topics", Label: "topics: one pattern per line, such as order.*", Type: "textarea",
		Value: strings.Join(settings.Topics.Patterns(), "\n"),
	})
	add(field{
		Name: "filter", Label: "filter: an expression such as @.payload.amount > 100", Type: "textarea",
		Value: settings.Filter,
	})
	return fields
}

func jobSettingFields(settings client.GroupSettings) []field {
	return []field{
		{
			Name: "fair", Value: strconv.FormatBool(settings.Fair), Choices: []string{"false", "true"},
			Help: "Splits each pop evenly over the partitions with work",
		},
		{
			Name: "maxInFlightPerPartition", Type: "number", Value: strconv.Itoa(settings.MaxInFlightPerPartition),
			Help: "Leased messages of each partition. 0 is off",
		},
		{
			Name: "maxOpen", Type: "number", Value: strconv.Itoa(cmp.Or(settings.MaxOpen, client.DefaultMaxOpen)),
			Help: "Leased and waiting messages, up to 5,000,000. Brokers keep them in memory",
		},
		{
			Name: "historySeconds", Type: "number", Value: strconv.Itoa(settings.HistorySeconds),
			Help: "Keeps attempts, progress and results, for up to 30 days. 0 is off, and deletes them",
		},
	}
}

// changedSetting returns what was typed, and whether it differs from what the form showed.
func (v *visit) changedSetting(name string) (value string, changed bool) {
	read := func(field string) string {
		return strings.TrimSpace(strings.ReplaceAll(v.r.PostForm.Get(field), "\r\n", "\n"))
	}

	value = read("new." + name)
	changed = v.r.PostForm.Has("new."+name) && value != read("old."+name)
	if changed {
		v.changes = strings.TrimSpace(fmt.Sprintf("%s %s:%.300q", v.changes, name, value))
	}
	return value, changed
}

func (v *visit) saveSettings() error {
	var request client.ConfigureGroupRequest
	if value, ok := v.changedSetting("delivery"); ok {
		request.Delivery = client.DeliveryMode(value)
	}

	if err := v.readWholeSettings(&request); err != nil {
		return err
	}
	if value, ok := v.changedSetting("fair"); ok {
		request.Fair = new(value == "true")
	}

	if value, ok := v.changedSetting("ratePerSecond"); ok {
		rate, err := strconv.ParseFloat(value, 64)
		if err != nil || math.IsNaN(rate) || math.IsInf(rate, 0) {
			return refuse(http.StatusBadRequest, "ratePerSecond needs a number.")
		}
		request.RatePerSecond = &rate
	}

	if value, ok := v.changedSetting("topics"); ok {
		request.Topics = new(nonEmptyLines(value))
	}
	if value, ok := v.changedSetting("filter"); ok {
		request.Filter = &value
	}
	return v.configureGroup(request)
}

// readWholeSettings adds the changed settings that are whole numbers.
func (v *visit) readWholeSettings(request *client.ConfigureGroupRequest) error {
	for _, setting := range []struct {
		name string
		into **int
	}{
		{"maxInFlight", &request.MaxInFlight},
		{"maxInFlightPerPartition", &request.MaxInFlightPerPartition},
		{"maxOpen", &request.MaxOpen},
		{"historySeconds", &request.HistorySeconds},
	} {
		value, changed := v.changedSetting(setting.name)
		if !changed {
			continue
		}

		n, err := strconv.Atoi(value)
		if err != nil {
			return refuse(http.StatusBadRequest, setting.name+" needs a whole number.")
		}
		*setting.into = &n
	}
	return nil
}

func nonEmptyLines(text string) []string {
	lines := []string{}
	for line := range strings.Lines(text) {
		if trimmed := strings.TrimSpace(line); trimmed != "" {
			lines = append(lines, trimmed)
		}
	}
	return lines
}

// configureGroup refuses a group that has been deleted. One that is deleted after that check gets its old start.
func (v *visit) configureGroup(request client.ConfigureGroupRequest) error {
	request.Mode, request.From = v.groupStart()
	if _, err := v.groupSettings(); err != nil {
		return err
	}

	request.Queue, request.Group = v.param("queue"), v.param("group")
	return errorOf(v.client.ConfigureGroup(v.ctx, request))
}

// groupStart returns nothing if the group has no start, or it cannot be read. That must not prevent a pause.
func (v *visit) groupStart() (mode, from string) {
	query := client.DeliveryQuery{Queue: v.param("queue"), Group: v.param("group"), Brief: true}
	state, err := v.client.Delivery(v.ctx, query)
	if err != nil || state.Subscription == nil {
		return "", ""
	}

	start := state.Subscription
	if start.Mode == "timestamp" && start.From != nil {
		return "", start.From.Format(time.RFC3339Nano)
	}
	if start.Mode == "all" {
		return "auto", "" // the group's first pop may have yet to choose
	}
	return start.Mode, ""
}
