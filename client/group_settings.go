package client

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"

	"waggle/internal/domain/ineffective"
	"waggle/internal/lib/topicpattern"
)

// DefaultMaxOpen is the MaxOpen of a group that has not set one.
const DefaultMaxOpen = 150_000

// TopicList is a group's topic patterns in a form that keeps GroupSettings comparable. Its method Patterns returns them
// as a slice, and IsZero reports whether there are none.
type TopicList = topicpattern.List

// GroupSettings are the settings of one consumer group on one queue.
type GroupSettings struct {
	// Delivery is PerPartition, PerKey or PerMessage.
	Delivery DeliveryMode `json:"delivery"`
	// MaxInFlight limits the group's leased messages over all consumers and brokers. Zero means no limit.
	MaxInFlight int `json:"maxInFlight"`
	// RatePerSecond limits the group's deliveries over all brokers. Zero means no limit.
	RatePerSecond float64 `json:"ratePerSecond"`
	// Paused keeps the group's pops empty.
	Paused bool `json:"paused"`
	// Topics are the patterns of which the waggle-topic header must match one. Without any, the topic does not matter.
	Topics TopicList `json:"topics,omitzero"`
	// Filter is the JSONPath expression that a message must satisfy, or empty.
	Filter string `json:"filter,omitempty"`
	// MaxOpen limits the messages that are leased or waiting. Zero means DefaultMaxOpen.
	MaxOpen int `json:"maxOpen,omitempty"`
	// Fair splits each pop evenly over the partitions with work.
	Fair bool `json:"fair,omitempty"`
	// MaxInFlightPerPartition limits the leased messages of each partition. Zero means no limit.
	MaxInFlightPerPartition int `json:"maxInFlightPerPartition,omitempty"`
	// HistorySeconds is how long attempts, results and progress are kept. Zero keeps none.
	HistorySeconds int `json:"historySeconds,omitempty"`
}

// Filters reports whether the group skips messages, by Topics or by Filter.
func (s GroupSettings) Filters() bool { return !s.Topics.IsZero() || s.Filter != "" }

// Warnings names the settings that have no effect, each with its remedy.
func (s GroupSettings) Warnings() []string {
	return ineffective.Group{
		Delivery: string(s.Delivery), MaxInFlight: s.MaxInFlight, MaxOpen: s.MaxOpen,
		MaxInFlightPerPartition: s.MaxInFlightPerPartition, HistorySeconds: s.HistorySeconds,
		Fair: s.Fair,
	}.Warnings()
}

// ConfigureGroupRequest changes the settings that it names, and keeps the others.
type ConfigureGroupRequest struct {
	// Group is created if it does not exist. It is empty for queue mode.
	Group string `json:"-"`
	// Queue is required, and is created if it does not exist.
	Queue string `json:"-"`
	// Mode selects where a new group starts, as in a PopRequest: "all" or "new". Without Mode and From, the
	// group holds all messages until its first pop chooses.
	Mode string `json:"subscriptionMode,omitempty"`
	// From is the time from which a new group starts, as in a PopRequest: an RFC 3339 time or "now".
	From string `json:"subscriptionFrom,omitempty"`

	// Delivery, if not empty, sets or changes the mode.
	Delivery DeliveryMode `json:"delivery,omitempty"`
	// MaxInFlight needs PerKey or PerMessage delivery. Zero removes the limit.
	MaxInFlight *int `json:"maxInFlight,omitempty"`
	// RatePerSecond may be a fraction. Zero removes the limit.
	RatePerSecond *float64 `json:"ratePerSecond,omitempty"`
	// Paused pauses or resumes the group.
	Paused *bool `json:"paused,omitempty"`
	// Topics are patterns for the waggle-topic header, in which * stands for text without dots and ** for any text. An
	// empty list removes them.
	Topics *[]string `json:"topics,omitempty"`
	// Filter is an RFC 9535 logical expression over @.key, @.headers, @.schemaVersion and @.payload, such as
	// "@.payload.amount > 100". An empty text removes it. A message that fails Topics or Filter is completed for this
	// group without being delivered.
	Filter *string `json:"filter,omitempty"`

	// MaxOpen is at most 5,000,000. Zero restores the default. It and the next three need PerKey or PerMessage.
	MaxOpen *int `json:"maxOpen,omitempty"`
	// Fair switches fairness between partitions on or off.
	Fair *bool `json:"fair,omitempty"`
	// MaxInFlightPerPartition is zero to remove the limit.
	MaxInFlightPerPartition *int `json:"maxInFlightPerPartition,omitempty"`
	// HistorySeconds is at most 30 days. Zero switches the history off and deletes it.
	HistorySeconds *int `json:"historySeconds,omitempty"`
}

// ignored reports whether a setting was requested, and the broker has answered with another value.
func ignored[T comparable](requested *T, stored T) bool {
	return requested != nil && *requested != stored
}

// ConfigureGroup merges the settings and returns all of them. They apply to the next pop on every broker.
//
// The error matches ErrConflict if a change of mode would skip or repeat a message, and ErrUnsupported if the broker is
// too old or the database upgrade is not finalized. It matches ErrInvalid, and names the position, if a topic pattern
// or the filter is invalid.
func (c *Client) ConfigureGroup(ctx context.Context, r ConfigureGroupRequest) (GroupSettings, error) {
	if r.MaxOpen != nil && *r.MaxOpen == 0 {
		r.MaxOpen = new(DefaultMaxOpen)
	}
	settings, err := c.callGroupSettings(ctx, http.MethodPut, r.Group, r.Queue, r)
	if err != nil {
		return settings, err
	}

	topicsIgnored := r.Topics != nil && len(*r.Topics) > 0 && settings.Topics.IsZero()
	filterIgnored := r.Filter != nil && *r.Filter != "" && settings.Filter == ""
	if topicsIgnored || filterIgnored {
		return GroupSettings{}, fmt.Errorf("group filters are %w", errBrokerTooOld)
	}

	limitIgnored := ignored(r.MaxOpen, cmp.Or(settings.MaxOpen, DefaultMaxOpen)) ||
		ignored(r.MaxInFlightPerPartition, settings.MaxInFlightPerPartition)
	if limitIgnored || ignored(r.Fair, settings.Fair) || ignored(r.HistorySeconds, settings.HistorySeconds) {
		return GroupSettings{}, fmt.Errorf("limits, fairness and history are %w", errBrokerTooOld)
	}
	return settings, nil
}

// GroupSettings returns a group's settings on a queue; group is empty for queue mode. The error matches ErrNotFound if
// either does not exist, and ErrUnsupported if the broker is too old.
func (c *Client) GroupSettings(ctx context.Context, group, queue string) (GroupSettings, error) {
	return c.callGroupSettings(ctx, http.MethodGet, group, queue, nil)
}

func (c *Client) callGroupSettings(ctx context.Context, method, group, queue string, body any) (GroupSettings, error) {
	if queue == "" {
		return GroupSettings{}, fmt.Errorf("%w: group settings require a queue", ErrInvalid)
	}

	var settings GroupSettings
	path := groupPath(cmp.Or(group, QueueMode)) + "/queues/" + url.PathEscape(queue)
	err := c.sendJSON(ctx, call{method: method, path: path, key: queue}, body, &settings)
	switch {
	case err != nil:
		return GroupSettings{}, explainMissingRoute("changing group settings", err)
	case settings.Delivery == "":
		return GroupSettings{}, fmt.Errorf("group settings are %w", errBrokerTooOld)
	case settings.MaxOpen == DefaultMaxOpen:
		settings.MaxOpen = 0 // programs compare the settings with values that lack the field
	}
	return settings, nil
}
