package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/filter"
	"waggle/broker/internal/pop"
	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// Limits of group settings.
const (
	// MaxOpenMessages is the default of GroupSettings.MaxOpen.
	MaxOpenMessages = delivery.MaxOpen
	// MaxReadAhead is the number of open messages from which that default stops partitions with many waiting ones.
	MaxReadAhead = delivery.MaxReadAhead
	// MaxRatePerSecond is the highest rate limit.
	MaxRatePerSecond = 1e9
)

// GroupSettings are the settings of one consumer group on one queue.
type GroupSettings struct {
	// Delivery is the group's mode.
	Delivery contract.Delivery
	// MaxInFlight limits the leased messages over all consumers and brokers. Zero means no limit.
	MaxInFlight int
	// RatePerSecond limits deliveries over all brokers. Zero means no limit.
	RatePerSecond float64
	// Paused keeps the group's pops empty.
	Paused bool
	// Topics are patterns for the waggle-topic header. A group without any receives all topics.
	Topics []string
	// Filter is an RFC 9535 logical expression that messages must satisfy, or empty.
	Filter string
	// MaxOpen limits the messages that are leased, waiting for a retry or waiting behind their key. Zero means
	// MaxOpenMessages.
	MaxOpen int
	// Fair splits each pop evenly over the partitions with work.
	Fair bool
	// MaxInFlightPerPartition limits the leased messages of each partition. Zero means no limit.
	MaxInFlightPerPartition int
	// HistorySeconds is how long attempts, results and progress are kept. Zero keeps none.
	HistorySeconds int
}

// InvalidFilterError refuses a group's topics or filter.
type InvalidFilterError = filter.Error

// ConfigureGroupRequest changes the settings that are not nil.
type ConfigureGroupRequest struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is created if it does not exist.
	Queue string
	// Group is created if it does not exist. It is empty for queue mode.
	Group string
	// SubscriptionMode is as in a pop. Empty or "auto" lets the first pop choose.
	SubscriptionMode string
	// SubscriptionFrom is the time from which a new group starts, as in a pop.
	SubscriptionFrom string

	// Delivery sets or changes the mode.
	Delivery *contract.Delivery
	// MaxInFlight needs key or message delivery.
	MaxInFlight *int
	// RatePerSecond may be a fraction.
	RatePerSecond *float64
	// Paused pauses or resumes the group.
	Paused *bool
	// Topics replaces the topic patterns. An empty list removes them.
	Topics *[]string
	// Filter replaces the filter expression. An empty one removes it.
	Filter *string

	// MaxOpen is at most 5,000,000, and 0 for the default. It and the next three need key or message delivery.
	MaxOpen *int
	// Fair switches fairness between partitions on or off.
	Fair *bool
	// MaxInFlightPerPartition is 0 for no limit.
	MaxInFlightPerPartition *int
	// HistorySeconds is at most 30 days.
	HistorySeconds *int

	// Expected, if set, has the Topics and Filter that the group must have. Delivery then changes no mode.
	Expected *GroupSettings
}

// ErrFilterChanged means that a group does not have the filter that a request expects.
var ErrFilterChanged = errors.New("the group's filter has changed")

// ErrDeliveryChange is wrapped by errors that refuse a change of mode because it would skip or repeat a message.
var ErrDeliveryChange = pg.ErrDeliveryChange

// ConfigureGroup merges the settings and returns all of them. They apply to the next pop on every broker. Its errors
// include *InvalidOptionError, *InvalidFilterError, ErrDeliveryChange and ErrLimit.
func (svc *Service) ConfigureGroup(ctx context.Context, req ConfigureGroupRequest) (GroupSettings, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Register)
	defer cancel()

	req.Group = cmp.Or(req.Group, contract.QueueMode)
	if err := req.check(); err != nil {
		return GroupSettings{}, err
	}

	for range pop.MaxAttempts {
		group, err := svc.configureGroupOnce(ctx, &req)
		if errors.Is(err, pg.ErrNoQueue) {
			continue
		}
		return settingsOf(group), groupSettingsError(err)
	}
	return GroupSettings{}, contract.ErrContention
}

// groupSettingsError names the settings that the database has refused.
func groupSettingsError(err error) error {
	switch {
	case errors.Is(err, pg.ErrTooManyGroupLimits):
		return &contract.InvalidOptionError{Invalid: []string{"paused", "ratePerSecond"}, Reason: err.Error()}
	case errors.Is(err, pg.ErrFilterConflates):
		return &contract.InvalidOptionError{Invalid: []string{"topics", "filter"}, Reason: err.Error()}
	}
	return contract.MarkUnreachable(err)
}

func (svc *Service) configureGroupOnce(ctx context.Context, req *ConfigureGroupRequest) (pg.Group, error) {
	key := catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}
	queues, err := svc.catalog.Ensure(ctx, []catalog.QueueKey{key})
	if err != nil {
		return pg.Group{}, err
	}
	q := queues[key]
	if q == nil {
		return pg.Group{}, pg.ErrNoQueue
	}

	_, found, err := svc.db.FindGroup(ctx, q.ID, req.Group)
	if err == nil && !found {
		err = svc.limits.Admit(ctx, req.Tenant, pg.TenantCounts{Groups: 1})
	}
	if err != nil {
		return pg.Group{}, err
	}

	start, subscribes := svc.configuredStart(req)
	var group pg.Group
	err = svc.slots.ForQueue(ctx, q.Activity, func() (err error) {
		group, err = svc.db.ConfigureGroup(ctx, q.ID, req.Group, start, subscribes, req.merge)
		return err
	})

	svc.catalog.Invalidate(key)
	if err != nil {
		return pg.Group{}, err
	}
	svc.dispatcher.Wakes().QueueChanged(key, q.Version+1)
	return group, nil
}

// configuredStart returns where a new group starts, and whether the request says so.
func (svc *Service) configuredStart(req *ConfigureGroupRequest) (start pg.Start, subscribes bool) {
	namesMode := req.SubscriptionMode != "" && !strings.EqualFold(req.SubscriptionMode, "auto")
	if !namesMode && req.SubscriptionFrom == "" {
		return pg.Start{Mode: pg.StartAll, Provisional: req.Group != contract.QueueMode}, false
	}

	first := contract.PopRequest{
		Group:            req.Group,
		SubscriptionMode: req.SubscriptionMode,
		SubscriptionFrom: req.SubscriptionFrom,
	}
	return svc.pops.StartOf(&first, false), true
}

// check refuses values that are invalid for any group.
func (r *ConfigureGroupRequest) check() error {
	switch {
	case !contract.ValidName(r.Queue), !contract.ValidName(r.Group):
		return contract.ErrName
	case r.Delivery != nil && !contract.ValidDelivery(*r.Delivery):
		return contract.ErrInvalidDelivery
	case r.MaxInFlight != nil && (*r.MaxInFlight < 0 || *r.MaxInFlight > math.MaxInt32):
		return contract.InvalidSetting("maxInFlight", "must be between 0 and 2147483647")
	case r.RatePerSecond != nil && !(*r.RatePerSecond >= 0 && *r.RatePerSecond <= MaxRatePerSecond):
		return contract.InvalidSetting("ratePerSecond", "must be between 0 and 1000000000")
	case r.Delivery != nil && *r.Delivery == contract.PerPartition && r.MaxInFlight != nil && *r.MaxInFlight > 0:
		return errPartitionInFlight
	}

	byPartition := r.Delivery != nil && *r.Delivery == contract.PerPartition
	if err := checkJobSettings(r.mergeJobs(pg.JobSettings{}), byPartition); err != nil {
		return err
	}
	return r.checkFilter()
}

func checkJobSettings(jobs pg.JobSettings, byPartition bool) error {
	const needsJobs = "needs key or message delivery: reset it, or change delivery"
	for _, setting := range []struct {
		name           string
		value, highest int
	}{
		{"maxOpen", jobs.MaxOpen, jobinfo.HighestMaxOpen},
		{"maxInFlightPerPartition", jobs.MaxInFlightPerPartition, math.MaxInt32},
		{"historySeconds", jobs.HistorySeconds, jobinfo.MaxHistorySeconds},
	} {
		if setting.value < 0 || setting.value > setting.highest {
			return contract.InvalidSetting(setting.name, fmt.Sprintf("must be between 0 and %d", setting.highest))
		}
		if byPartition && setting.value != 0 {
			return contract.InvalidSetting(setting.name, needsJobs)
		}
	}

	if byPartition && jobs.Fair {
		return contract.InvalidSetting("fair", needsJobs)
	}
	return nil
}

func (r *ConfigureGroupRequest) mergeJobs(jobs pg.JobSettings) pg.JobSettings {
	if r.MaxOpen != nil {
		jobs.MaxOpen = *r.MaxOpen
	}
	if jobs.MaxOpen == MaxOpenMessages {
		jobs.MaxOpen = 0
	}
	if r.Fair != nil {
		jobs.Fair = *r.Fair
	}
	if r.MaxInFlightPerPartition != nil {
		jobs.MaxInFlightPerPartition = *r.MaxInFlightPerPartition
	}
	if r.HistorySeconds != nil {
		jobs.HistorySeconds = *r.HistorySeconds
	}
	return jobs
}

func (r *ConfigureGroupRequest) checkFilter() error {
	var topics []string
	if r.Topics != nil {
		topics = *r.Topics
	}
	var expression string
	if r.Filter != nil {
		expression = *r.Filter
	}
	return CheckFilter(topics, expression)
}

// CheckFilter returns the error with which ConfigureGroup would refuse the topics or the expression.
func CheckFilter(topics []string, expression string) error {
	if _, err := filter.Compile(topics, expression); err != nil {
		return err
	}
	for _, topic := range topics {
		if contract.CleanText(topic) != topic {
			return contract.InvalidSetting("topics", "must be valid UTF-8 without NUL characters")
		}
	}
	if contract.CleanText(expression) != expression {
		return contract.InvalidSetting("filter", "must be valid UTF-8 without NUL characters")
	}
	return nil
}

// merge applies the request to the stored settings.
func (r *ConfigureGroupRequest) merge(settings pg.GroupSettings) (pg.GroupSettings, error) {
	if expected := r.Expected; expected != nil {
		topics := contract.DecodeTopics(settings.Topics)
		if !slices.Equal(topics, expected.Topics) || settings.Filter != expected.Filter {
			return settings, ErrFilterChanged
		}
	}

	if r.Delivery != nil && (r.Expected == nil || settings.Delivery == pg.DeliveryUnset) {
		settings.Delivery = string(*r.Delivery)
	}
	if r.MaxInFlight != nil {
		settings.MaxInFlight = *r.MaxInFlight
	}
	if r.RatePerSecond != nil {
		settings.RatePerSecond = *r.RatePerSecond
	}
	if r.Paused != nil {
		settings.Paused = *r.Paused
	}
	if r.Topics != nil {
		settings.Topics = contract.EncodeTopics(*r.Topics)
	}
	if r.Filter != nil {
		settings.Filter = *r.Filter
	}

	if contract.Delivery(settings.Delivery) == contract.PerPartition && settings.MaxInFlight > 0 {
		return settings, errPartitionInFlight
	}

	settings.JobSettings = r.mergeJobs(settings.JobSettings)
	return settings, checkJobSettings(settings.JobSettings,
		contract.Delivery(settings.Delivery) == contract.PerPartition)
}

var errPartitionInFlight = contract.InvalidSetting(
	"maxInFlight",
	"needs key or message delivery: set it to 0, or change delivery",
)

// GroupSettings returns ErrNotFound if the queue or the group does not exist. The group is empty for queue mode.
func (svc *Service) GroupSettings(ctx context.Context, tenant uuid.UUID, queue, group string) (GroupSettings, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()

	_, found, err := svc.findGroup(ctx, tenant, queue, cmp.Or(group, contract.QueueMode))
	if err != nil {
		return GroupSettings{}, err
	}
	return settingsOf(found), nil
}

// findGroup reads a queue and one of its groups from the database, or returns ErrNotFound.
func (svc *Service) findGroup(ctx context.Context, tenant uuid.UUID, queueName, name string) (int64, pg.Group, error) {
	if !contract.ValidName(queueName) || !contract.ValidName(name) {
		return 0, pg.Group{}, contract.ErrNotFound
	}

	queues, err := svc.db.FindQueues(ctx, []pg.QueueName{{Tenant: tenant, Name: queueName}})
	if err != nil {
		return 0, pg.Group{}, contract.ReadFailure(err)
	}
	if len(queues) == 0 {
		return 0, pg.Group{}, contract.ErrNotFound
	}

	group, found, err := svc.db.FindGroup(ctx, queues[0].ID, name)
	if err != nil {
		return 0, pg.Group{}, contract.ReadFailure(err)
	}
	if !found {
		return 0, pg.Group{}, contract.ErrNotFound
	}
	return queues[0].ID, group, nil
}

func settingsOf(group pg.Group) GroupSettings {
	stored := group.Settings
	settings := GroupSettings{
		Delivery: contract.Delivery(stored.Delivery), MaxInFlight: stored.MaxInFlight,
		RatePerSecond: stored.RatePerSecond, Paused: stored.Paused,
		Topics: contract.DecodeTopics(stored.Topics), Filter: stored.Filter,
		MaxOpen: stored.MaxOpen, Fair: stored.Fair, MaxInFlightPerPartition: stored.MaxInFlightPerPartition,
		HistorySeconds: stored.HistorySeconds,
	}
	if stored.Delivery == pg.DeliveryUnset {
		settings.Delivery = contract.PerPartition
	}
	return settings
}
