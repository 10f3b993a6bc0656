package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

var errNoGroupSettings = fmt.Errorf("group settings are %w: upgrade all brokers", ErrUnsupported)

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
}

// ConfigureGroupRequest changes the settings that it names, and keeps the others.
type ConfigureGroupRequest struct {
	// Group is created if it does not exist. It is empty for queue mode.
	Group string `json:"-"`
	// Queue is required, and is created if it does not exist.
	Queue string `json:"-"`
	// Mode selects where a new group starts, as in a PopRequest: "all" or "new".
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
}

// ConfigureGroup merges the settings and returns all of them. They apply to the next pop on every broker.
//
// The error matches ErrConflict if a change of mode would skip or repeat a message, and ErrUnsupported if the broker is
// too old or the database upgrade is not finalized.
func (c *Client) ConfigureGroup(ctx context.Context, r ConfigureGroupRequest) (GroupSettings, error) {
	return c.callGroupSettings(ctx, http.MethodPut, r.Group, r.Queue, r)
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

	// Older brokers refuse the PUT with 405, and take the GET for the description of a group that does not exist.
	var refused *Error
	switch {
	case errors.As(err, &refused) && refused.Status == http.StatusMethodNotAllowed:
		return GroupSettings{}, fmt.Errorf("%w: %w", errNoGroupSettings, err)
	case err != nil:
		return GroupSettings{}, err
	case settings.Delivery == "":
		return GroupSettings{}, errNoGroupSettings
	}
	return settings, nil
}
