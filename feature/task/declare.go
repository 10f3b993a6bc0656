package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

const daySeconds = 24 * 60 * 60

// queueDefaults give a job 20 attempts over about a day.
var queueDefaults = map[string]any{
	"retryLimit": 19, "retryBackoffMs": 1000, "retryBackoffMaxMs": 4 * 60 * 60 * 1000, "deliveryLimit": 5,
	"retentionEnabled": true, "completedRetentionSeconds": daySeconds,
}

// declaration is one call of Declare.
type declaration struct {
	*Service
	Caller
	warnings []string
}

// Declare creates what an app lacks, and writes nothing if that is nothing. The warnings name what the caller may not
// update.
func (s *Service) Declare(
	ctx context.Context, caller Caller, app string, schedules []client.TaskSchedule,
) (warnings []string, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	definitions, err := definitionsOf(app, schedules)
	if err != nil {
		return nil, err
	}
	queues, err := visibleQueues(ctx, app)
	if err != nil {
		return nil, err
	}

	d := &declaration{Service: s, Caller: caller, warnings: []string{}}
	found, err := d.readQueues(ctx, queues...)
	if err != nil {
		return nil, err
	}
	for _, queue := range queues {
		if err := d.declareQueue(ctx, queue, found[queue]); err != nil {
			return nil, err
		}
	}
	for i := range definitions {
		if err := d.declareSchedule(ctx, &definitions[i]); err != nil {
			return nil, err
		}
	}
	return d.warnings, nil
}

// visibleQueues lets a credential be limited to some priorities.
func visibleQueues(ctx context.Context, app string) (queues []string, _ error) {
	for _, priority := range taskinfo.Priorities {
		if queue := taskinfo.Queue(app, priority); grant.From(ctx).Allows(grant.ToSee(queue)) {
			queues = append(queues, queue)
		}
	}
	if len(queues) == 0 {
		return nil, &grant.MissingError{Grant: grant.ToProduce(taskinfo.Queue(app, "*")).String()}
	}
	return queues, nil
}

// queueState is what a declaration finds.
type queueState struct {
	// version is 0 if the queue does not exist.
	version int64
	missing map[string]any
	// needsGroup says that the group does not exist, or has no mode yet.
	needsGroup bool
	hasHistory bool
}

// declareQueue writes the group before the options. The next call then completes an interrupted one, and retention
// never sees the queue without the group.
func (d *declaration) declareQueue(ctx context.Context, queue string, found queueState) error {
	for {
		var err error
		switch {
		case !found.needsGroup && len(found.missing) == 0:
			return nil
		case !manages(ctx, queue):
			return d.declareUnmanaged(ctx, queue, found)
		case found.needsGroup || !found.hasHistory:
			err = d.configureGroup(ctx, queue, found)
		default:
			_, err = d.env.Broker.Configure(ctx, broker.ConfigureRequest{
				Tenant: d.Tenant, Queue: queue, Options: found.missing, IfVersion: found.version,
			})
		}
		if err != nil && !errors.Is(err, broker.ErrVersionConflict) {
			return err
		}

		states, err := d.readQueues(ctx, queue)
		if err != nil {
			return err
		}
		found = states[queue]
	}
}

// declareUnmanaged lets a worker create its group, as its first pop would.
func (d *declaration) declareUnmanaged(ctx context.Context, queue string, found queueState) error {
	if found.version == 0 {
		return grant.Require(ctx, grant.ToManage(queue))
	}

	mayCreate := found.needsGroup && grant.From(ctx).Allows(grant.ToConsume(queue, taskinfo.Group))
	if len(found.missing) > 0 || !mayCreate {
		d.warn("queue %s lacks the defaults for tasks; start the app once with the grant manage:%[1]s", queue)
	}
	if mayCreate {
		return d.configureGroup(ctx, queue, found)
	}
	return nil
}

// configureGroup always names the start, because the group may have been deleted since it was found.
func (d *declaration) configureGroup(ctx context.Context, queue string, found queueState) error {
	request := broker.ConfigureGroupRequest{Tenant: d.Tenant, Queue: queue, Group: taskinfo.Group}
	request.SubscriptionMode = "all"
	if found.needsGroup {
		request.Delivery = new(broker.PerKey)
	}
	if !found.hasHistory {
		request.HistorySeconds = new(daySeconds)
	}
	_, err := d.env.Broker.ConfigureGroup(ctx, request)
	return err
}

// readQueues returns the state of each queue by its name, in two round trips.
func (d *declaration) readQueues(ctx context.Context, queues ...string) (map[string]queueState, error) {
	states := map[string]queueState{}
	var names []pg.QueueName
	for _, queue := range queues {
		states[queue] = queueState{needsGroup: true}
		names = append(names, pg.QueueName{Tenant: d.Tenant, Name: queue})
	}
	rows, err := d.env.DB.FindQueues(ctx, names)
	if len(rows) == 0 {
		return states, err
	}

	var keys []pg.GroupKey
	for _, row := range rows {
		keys = append(keys, pg.GroupKey{Queue: row.ID, Name: taskinfo.Group})
	}
	groups, err := d.env.DB.FindGroups(ctx, keys)
	if err != nil {
		return nil, err
	}

	for i, row := range rows {
		if states[row.Name], err = stateOf(row, groups[i]); err != nil {
			return nil, err
		}
	}
	return states, nil
}

// stateOf takes the zero group for one that does not exist.
func stateOf(queue pg.Queue, group pg.Group) (queueState, error) {
	if group.ID != 0 && group.Settings.Delivery == string(broker.PerPartition) {
		return queueState{}, feature.Refuse(http.StatusConflict, "delivery_mismatch",
			"the group tasks of queue %s has partition delivery; change it to key delivery, or rename the app",
			queue.Name)
	}

	missing, err := missingDefaults(queue.Options)
	return queueState{
		version: queue.Version, missing: missing,
		needsGroup: !pg.TracksMessages(group.ID), hasHistory: group.Settings.HistorySeconds > 0,
	}, err
}

// missingDefaults leaves retention alone where switching it on would delete messages that are meant to stay.
func missingDefaults(storedOptions []byte) (map[string]any, error) {
	var stored map[string]any
	if err := json.Unmarshal(storedOptions, &stored); err != nil {
		return nil, fmt.Errorf("read queue options: %w", err)
	}

	missing := maps.Clone(queueDefaults)
	for name := range stored {
		delete(missing, name)
	}
	if seconds, _ := stored["retentionSeconds"].(float64); seconds > 0 || stored["compaction"] == true {
		delete(missing, "retentionEnabled")
		delete(missing, "completedRetentionSeconds")
	}
	return missing, nil
}

func (d *declaration) warn(format string, args ...any) {
	d.warnings = append(d.warnings, fmt.Sprintf(format, args...))
}
