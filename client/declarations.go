package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
)

// The kinds of a Declaration.
const (
	DeclaredQueue    = "queue"
	DeclaredGroup    = "group"
	DeclaredSchedule = "schedule"
)

// Declaration is the configuration of a queue, a consumer group or a schedule, as `waggle apply` uses it.
type Declaration struct {
	// Kind is DeclaredQueue, DeclaredGroup or DeclaredSchedule.
	Kind string `json:"kind"`
	// Queue is empty for a schedule, whose queue is a setting.
	Queue string `json:"queue,omitempty"`
	// Name is that of the group or the schedule.
	Name string `json:"name,omitempty"`
	// Settings have the names of the HTTP API, but a schedule's payload is the text payloadJSON. An absent setting
	// keeps its value, and null restores the default.
	Settings map[string]json.RawMessage `json:"settings"`
	// Note is set by the broker, and says what Settings cannot express.
	Note string `json:"note,omitempty"`
	// Omitted is set by the broker if applying the declaration elsewhere would create something else.
	Omitted bool `json:"omitted,omitempty"`
}

// Preview is what a Declaration would change.
type Preview struct {
	// Exists is false for something new. Before then has the defaults.
	Exists bool `json:"exists"`
	// Version is that of a queue's options.
	Version int64 `json:"version,omitempty"`
	// Before has all current settings.
	Before map[string]json.RawMessage `json:"before,omitempty"`
	// After has all new settings, unless there are Problems.
	After map[string]json.RawMessage `json:"after,omitempty"`
	// Problems are the reasons to refuse the declaration.
	Problems []PreviewFinding `json:"problems,omitempty"`
	// Warnings name settings that would not have their effect.
	Warnings []PreviewFinding `json:"warnings,omitempty"`
}

// PreviewFinding is a problem or a warning.
type PreviewFinding struct {
	// Setting is empty if the finding concerns the whole declaration.
	Setting string `json:"setting,omitempty"`
	// Text has the cause and the remedy.
	Text string `json:"text"`
}

// Changed returns the settings of After that differ from Before.
func (p *Preview) Changed() map[string]json.RawMessage {
	changed := map[string]json.RawMessage{}
	for name, value := range p.After {
		if !bytes.Equal(value, p.Before[name]) {
			changed[name] = value
		}
	}
	return changed
}

// Declarations lists everything of one kind, by queue and name, with the settings that are not defaults.
func (a *Admin) Declarations(ctx context.Context, kind string) ([]Declaration, error) {
	var all []Declaration
	var after Declaration
	for {
		query := url.Values{"kind": {kind}, "afterQueue": {after.Queue}, "afterName": {after.Name}}
		k := call{method: http.MethodGet, path: "/api/v1/resources/declarations?" + query.Encode()}
		var page []Declaration
		if _, err := a.client.doJSON(ctx, k, &page); err != nil {
			return nil, explainMissingRoute("declared configuration", err)
		}
		if len(page) == 0 {
			return all, nil
		}

		all = append(all, page...)
		after = page[len(page)-1]
	}
}

// PreviewDeclaration checks a declaration and changes nothing. The tenant's limits must also leave room for earlier
// others of its kind, which the caller will create first.
func (a *Admin) PreviewDeclaration(ctx context.Context, d Declaration, earlier int) (Preview, error) {
	request := struct {
		Declaration
		Earlier int `json:"earlier"`
	}{d, earlier}

	var preview Preview
	k := call{method: http.MethodPost, path: "/api/v1/configure/preview", key: d.Queue}
	err := a.client.sendJSON(ctx, k, request, &preview)
	return preview, explainMissingRoute("declared configuration", err)
}

// ApplyDeclaration makes the changes of a declaration's preview. A new group starts at the oldest message. The error
// matches ErrConflict if a queue has changed since the preview.
func (a *Admin) ApplyDeclaration(ctx context.Context, d Declaration, p Preview) error {
	if len(p.Problems) > 0 {
		return fmt.Errorf("%w: %s", ErrInvalid, p.Problems[0].Text)
	}

	switch d.Kind {
	case DeclaredQueue:
		body := map[string]any{"queue": d.Queue, "options": p.queueOptions(d), "createOnly": !p.Exists}
		if p.Exists {
			body["ifVersion"] = p.Version
		}
		k := call{method: http.MethodPost, path: "/api/v1/configure", key: d.Queue, once: true}
		return a.client.sendJSON(ctx, k, body, &struct{}{})
	case DeclaredGroup:
		return a.putDeclaredGroup(ctx, d, p)
	case DeclaredSchedule:
		settings := maps.Clone(p.After)
		if _, declared := d.Settings["paused"]; !declared && string(settings["paused"]) == "false" {
			delete(settings, "paused") // an operator may have paused the schedule since the preview
		}
		return a.putDeclaredSchedule(ctx, d.Name, settings)
	}
	return fmt.Errorf("%w: kind %q: must be queue, group or schedule", ErrInvalid, d.Kind)
}

// putDeclaredGroup names the start of an existing group too, because the group may be deleted meanwhile. The exception
// is a group that only pops single partitions, which a start would subscribe to all of them.
func (a *Admin) putDeclaredGroup(ctx context.Context, d Declaration, p Preview) error {
	isUnsubscribed := false
	if p.Exists {
		state, err := a.client.Delivery(ctx, DeliveryQuery{Queue: d.Queue, Group: d.Name, Brief: true})
		if err != nil {
			return fmt.Errorf("read the group's start: %w", err)
		}
		isUnsubscribed = state.Subscription != nil && state.Subscription.Mode == ""
	}

	body := p.Changed()
	if !isUnsubscribed {
		body["subscriptionMode"] = json.RawMessage(`"auto"`) // brokers up to 0.7.0 take it for all
	}
	_, err := a.client.callGroupSettings(ctx, http.MethodPut, d.Name, d.Queue, body)
	return err
}

// queueOptions returns the options to send. A new queue also gets those that are declared with the broker's default
// value, because a default can yield to another option.
func (p *Preview) queueOptions(d Declaration) map[string]json.RawMessage {
	options := p.Changed()
	if p.Exists {
		return options
	}

	for name := range d.Settings {
		if value, known := p.After[name]; known {
			options[name] = value
		}
	}
	return options
}

// putDeclaredSchedule inserts the payload itself, because the encoder would remove its white space.
func (a *Admin) putDeclaredSchedule(ctx context.Context, name string, settings map[string]json.RawMessage) error {
	var payload string
	if json.Unmarshal(settings["payloadJSON"], &payload) != nil || !json.Valid([]byte(payload)) {
		return fmt.Errorf("%w: payloadJSON must be JSON text", ErrInvalid)
	}
	delete(settings, "payloadJSON")

	others, err := json.Marshal(settings)
	if err != nil {
		return fmt.Errorf("encode schedule: %w", err)
	}
	body := fmt.Appendf(nil, `{"payload":%s,%s`, payload, others[1:])
	_, err = a.client.do(ctx, call{method: http.MethodPut, path: schedulePath(name), body: body})
	return err
}
