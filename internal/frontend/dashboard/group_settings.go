package dashboard

import (
	"fmt"
	"math"
	"net/http"
	"strconv"
	"strings"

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
	s := v.section("Settings", "State", "Delivery", "Leased messages", "Deliveries per second")
	for _, action := range []string{choose(settings.Paused, "resume-group", "pause-group"), "group-limits"} {
		s.Links = append(s.Links, v.button(action, "queue", d.Queue, "group", d.Group))
	}

	s.add(
		choose(settings.Paused, badge("paused", "warn"), badge("active", "good")),
		text("By "+string(settings.Delivery)),
		text(choose(settings.MaxInFlight > 0, "At most "+number(settings.MaxInFlight).Text, "No limit")),
		text(choose(settings.RatePerSecond > 0, "At most "+formatRate(settings.RatePerSecond), "No limit")),
	)

	if settings.Filters() {
		v.showFilter(settings)
	}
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

// limitFields includes the values as shown, so that saving does not undo a concurrent change.
func (v *visit) limitFields() (fields []field) {
	settings, err := v.groupSettings()
	if !v.ok(err) {
		return nil
	}

	add := func(name, help, kind, value string) {
		fields = append(fields,
			field{Name: "new." + name, Label: name, Help: help, Type: kind, Value: value},
			field{Name: "old." + name, Type: "hidden", Value: value})
	}
	if leasesMessages(settings) {
		add("maxInFlight", "Leased messages over all consumers. 0 is off", "number", strconv.Itoa(settings.MaxInFlight))
	}
	rate := formatRate(settings.RatePerSecond)
	add("ratePerSecond", "Deliveries over all consumers; may be a fraction. 0 is off", "text", rate)
	return fields
}

func (v *visit) saveLimits() error {
	changed := func(name string) (string, bool) {
		value := v.r.PostForm.Get("new." + name)
		return value, value != v.r.PostForm.Get("old."+name)
	}
	var request client.ConfigureGroupRequest

	if value, ok := changed("maxInFlight"); ok {
		limit, err := strconv.Atoi(value)
		if err != nil {
			return refuse(http.StatusBadRequest, "maxInFlight needs a whole number.")
		}
		request.MaxInFlight = &limit
		v.changes = fmt.Sprintf("maxInFlight:%d ", limit)
	}

	if value, ok := changed("ratePerSecond"); ok {
		rate, err := strconv.ParseFloat(value, 64)
		if err != nil || math.IsNaN(rate) || math.IsInf(rate, 0) {
			return refuse(http.StatusBadRequest, "ratePerSecond needs a number.")
		}
		request.RatePerSecond = &rate
		v.changes += fmt.Sprintf("ratePerSecond:%g", rate)
	}
	return v.configureGroup(request)
}

// configureGroup does not create the group again if it has been deleted.
func (v *visit) configureGroup(request client.ConfigureGroupRequest) error {
	if _, err := v.groupSettings(); err != nil {
		return err
	}

	request.Queue, request.Group = v.param("queue"), v.param("group")
	return errorOf(v.client.ConfigureGroup(v.ctx, request))
}
