package action

import (
	"context"
	"maps"
	"slices"

	"waggle/api/sqs/protocol"
	"waggle/broker"
)

// The options of a new queue.
const (
	defaultVisibilitySeconds = 30
	defaultRetentionSeconds  = 4 * 24 * 60 * 60
	deletedRetentionSeconds  = 60
	fifoDedupWindowSeconds   = 5 * 60
)

// queueConfig is a queue's configuration while attributes are read from it or applied to it.
type queueConfig struct {
	service *Service
	name    string
	// options includes what is in changed, as far as an attribute shows it.
	options  broker.Options
	settings settings
	// changed has the options to store, by their stored names.
	changed map[string]any
}

// configOf returns the configuration of an existing queue. Applying attributes to it leaves q as it is.
func (s *Service) configOf(q *queue) *queueConfig {
	c := &queueConfig{service: s, name: q.Name(), options: q.Options(), settings: q.settings}
	c.changed = map[string]any{}
	return c
}

// newConfig returns what a new queue has in place of the operator's defaults.
func (s *Service) newConfig(name string) *queueConfig {
	c := &queueConfig{service: s, name: name}
	c.options = broker.Options{RetentionEnabled: true, RetentionSeconds: defaultRetentionSeconds}
	c.changed = map[string]any{
		"leaseTime":                 defaultVisibilitySeconds,
		"retentionEnabled":          true,
		"retentionSeconds":          defaultRetentionSeconds,
		"completedRetentionSeconds": deletedRetentionSeconds,
		// Compaction would remove all but the last message of each message group.
		"compaction": nil,
		// These would contradict MessageRetentionPeriod and DelaySeconds.
		"maxWaitTimeSeconds": nil,
		"delayedProcessing":  nil,
		"windowBuffer":       nil,
	}
	if isFIFO(name) {
		c.changed["dedupWindowSeconds"] = fifoDedupWindowSeconds
		c.changed["delayedProcessing"] = 0
	}
	return c
}

// withoutAddedRules returns a copy for reading, without the options that attributes report but do not set.
func (c *queueConfig) withoutAddedRules() *queueConfig {
	own := *c
	own.options.MaxWaitTimeSeconds = 0
	own.options.WindowBuffer = 0
	if !isFIFO(c.name) {
		own.options.DelayedProcessing = 0
	}
	return &own
}

// apply sets the attributes, in the order of their names so that a request always gets the same error.
func (c *queueConfig) apply(values map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		attribute, known := queueAttributes[name]
		if !known {
			return protocol.InvalidAttributeName.Errorf("%.80q is not a queue attribute that can be set", name)
		}
		if attribute.fifoOnly && !isFIFO(c.name) {
			return protocol.InvalidAttributeName.Errorf("the attribute %s is only for FIFO queues", name)
		}

		err := attribute.set(c, values[name])
		if err != nil && attribute.isPolicy {
			return protocol.InvalidParameterValue.Errorf("invalid value for the parameter %s: %v", name, err)
		}
		if err != nil {
			return protocol.InvalidAttributeValue.Errorf("invalid value for the parameter %s: %v", name, err)
		}
	}
	return nil
}

// check refuses attributes that contradict each other.
func (c *queueConfig) check() error {
	if c.settings.ThroughputPerGroup && !c.settings.DeduplicatePerGroup {
		return protocol.InvalidAttributeValue.Errorf(
			"FifoThroughputLimit can be perMessageGroupId only while DeduplicationScope is messageGroup",
		)
	}
	return nil
}

// change returns what to store, given the text of the stored settings.
func (c *queueConfig) change(stored string) (broker.SQSChange, error) {
	encoded, err := c.settings.encodeOver(stored)
	return broker.SQSChange{Options: c.changed, Settings: encoded}, err
}

// alterQueue lets edit change the current configuration under the queue's lock. edit must not use the database.
func (s *Service) alterQueue(ctx context.Context, caller *Caller, name string, edit func(*queueConfig) error) error {
	merge := func(options broker.Options, stored string) (broker.SQSChange, error) {
		current, err := parseSettings(stored)
		if err != nil {
			return broker.SQSChange{}, err
		}

		c := &queueConfig{service: s, name: name, options: options, settings: current, changed: map[string]any{}}
		if err := edit(c); err != nil {
			return broker.SQSChange{}, err
		}
		return c.change(stored)
	}
	return s.broker.AlterSQSQueue(ctx, caller.Tenant, name, merge)
}
