package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"strconv"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/broker/internal/options"
	"waggle/pg"
)

// DeclaredQueue is a queue's configuration.
type DeclaredQueue struct {
	// Name is the queue's name.
	Name string
	// Options has every option, and namespace and task.
	Options map[string]any
	// Version is zero for a queue that does not exist.
	Version int64
	// HasProtocolSettings says that Kafka or SQS clients have stored settings that are not options.
	HasProtocolSettings bool
}

func declaredQueue(row pg.Queue) DeclaredQueue {
	parsed, _ := options.Parse(row.Options) // unreadable options count as defaults, as in the catalog
	all := parsed.Echo()
	all["namespace"], all["task"] = row.Namespace, row.Task
	all["deadLetterRetentionSeconds"] = json.Number(strconv.Itoa(parsed.DeadLetterRetentionSeconds))

	return DeclaredQueue{
		Name: row.Name, Options: all, Version: row.Version,
		HasProtocolSettings: len(parsed.SQS()) > len("{}") || len(parsed.TopicSettings()) > len("{}"),
	}
}

// DeclaredQueues returns a page of queues by name. It leaves out the options that Configure gives a new queue both with
// and without the operator's defaults.
func (svc *Service) DeclaredQueues(ctx context.Context, tenant uuid.UUID, after string, limit int,
) ([]DeclaredQueue, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	rows, err := svc.db.QueuesAfter(ctx, pg.QueueName{Tenant: tenant, Name: after}, limit)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	builtIn := declaredQueue(newConfigured(nil)).Options
	local := declaredQueue(newConfigured(svc.catalog.DefaultsFor(nil))).Options
	isDefault := func(name string, value any) bool { return value == builtIn[name] && value == local[name] }

	queues := make([]DeclaredQueue, len(rows))
	for i, row := range rows {
		queues[i] = declaredQueue(row)
		maps.DeleteFunc(queues[i].Options, isDefault)
	}
	return queues, nil
}

// newConfigured returns the row that Configure creates for a request without options.
func newConfigured(defaults options.Defaults) pg.Queue {
	document, _, _ := contract.MergeOptions([]byte("{}"), true, false, defaults) // ParseQueueDefaults has checked them
	return pg.Queue{Options: document}
}

// PreviewQueue makes the checks of Configure for a request's Options, Namespace and Task, and stores nothing. The
// caller will create earlier other queues first. before is also valid if the options are refused.
func (svc *Service) PreviewQueue(ctx context.Context, req ConfigureRequest, earlier int64,
) (before, after DeclaredQueue, err error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Database)
	defer cancel()
	found, err := svc.db.FindQueues(ctx, []pg.QueueName{{Tenant: req.Tenant, Name: req.Queue}})
	if err != nil {
		return before, after, contract.MarkUnreachable(err)
	}

	row := newConfigured(svc.catalog.DefaultsFor(req.Options))
	if len(found) > 0 {
		row = found[0]
	}
	before = declaredQueue(row)
	stored := row.Options

	if req.Namespace != nil {
		row.Namespace = *req.Namespace
	}
	if req.Task != nil {
		row.Task = *req.Task
	}
	if len(found) == 0 {
		sent := svc.catalog.DefaultsFor(req.Options).Under(req.Options)
		row.Options, _, err = contract.MergeOptions([]byte("{}"), true, false, sent)
	} else {
		row.Options, _, err = contract.MergeOptions(row.Options, false, false, req.Options)
	}
	if err == nil {
		err = req.checkUnused(stored, row.Options)
	}
	if err != nil {
		return before, after, err
	}
	after = declaredQueue(row)

	err = svc.checkPreviewedKey(req.Options, before, after)
	if err == nil {
		err = svc.previewStorage(ctx, req, before, after)
	}
	switch {
	case err != nil:
	case len(found) == 0:
		err = svc.limits.Fits(ctx, req.Tenant, pg.TenantCounts{Queues: earlier + 1})
	case before.Options["keyPartitions"] != after.Options["keyPartitions"]:
		err = svc.tryKeyPartitions(ctx, catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}, row.Options)
	}
	return before, after, contract.MarkUnreachable(err)
}

// checkPreviewedKey refuses a declaration that turns encryption on if this broker cannot encrypt.
func (svc *Service) checkPreviewedKey(sent map[string]any, before, after DeclaredQueue) error {
	const name = "encryptionEnabled"
	if sent[name] == true && before.Options[name] != after.Options[name] && !svc.keys.CanSeal() {
		return errNoEncryptionKey
	}
	return nil
}

// tryKeyPartitions runs CheckKeyPartitions in a transaction that it rolls back.
func (svc *Service) tryKeyPartitions(ctx context.Context, key catalog.QueueKey, document []byte) error {
	try := func(tx pg.ConfigureTx, row pg.Queue, _ bool) (pg.Queue, error) {
		if err := CheckKeyPartitions(ctx, tx, row.Options, document); err != nil {
			return row, err
		}
		return row, ErrValidated
	}

	_, err := svc.db.ConfigureWith(ctx, catalog.NewRow(key), try)
	if errors.Is(err, ErrValidated) {
		return nil
	}
	return err
}

// DeclaredGroup is a consumer group's configuration.
type DeclaredGroup struct {
	// Queue and Name identify the group.
	Queue, Name string
	// Settings have no Delivery while the group's first pop can still choose it.
	Settings GroupSettings
	// Registered is false for a group that reads only the partitions that it names.
	Registered bool
	// Conflation is fixed by the group's first pop.
	Conflation bool
}

func declaredSettings(stored pg.GroupSettings) GroupSettings {
	settings := settingsOf(pg.Group{Settings: stored})
	if stored.Delivery == pg.DeliveryUnset {
		settings.Delivery = ""
	}
	return settings
}

// DeclaredGroups returns the groups that follow the given one, by queue and name.
func (svc *Service) DeclaredGroups(ctx context.Context, tenant uuid.UUID, queue, group string, limit int,
) ([]DeclaredGroup, error) {
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	rows, err := store.GroupsAfter(ctx, svc.db, pg.QueueName{Tenant: tenant, Name: queue}, contract.CleanText(group),
		limit)
	if err != nil {
		return nil, contract.MarkUnreachable(err)
	}

	groups := make([]DeclaredGroup, len(rows))
	for i, row := range rows {
		groups[i] = DeclaredGroup{
			Queue: row.Queue, Name: row.Name, Settings: declaredSettings(row.GroupSettings),
			Registered: row.Registered, Conflation: row.Conflation,
		}
	}
	return groups, nil
}

// GroupPreview is what ConfigureGroup would do.
type GroupPreview struct {
	// Exists is false if the group would be created.
	Exists bool
	// Before and After are as in DeclaredGroup.
	Before, After GroupSettings
}

// PreviewGroup makes the checks of ConfigureGroup, and stores nothing. The caller will create earlier other groups
// first.
func (svc *Service) PreviewGroup(ctx context.Context, req ConfigureGroupRequest, earlier int64) (GroupPreview, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), svc.timing.Register)
	defer cancel()

	req.Group = cmp.Or(req.Group, contract.QueueMode)
	queue, group, err := svc.findGroup(ctx, req.Tenant, req.Queue, req.Group)
	preview := GroupPreview{Exists: err == nil}
	if errors.Is(err, contract.ErrNotFound) {
		group.Settings.Delivery = pg.DeliveryUnset
	} else if err != nil {
		return preview, err
	}

	merged, err := req.merge(group.Settings)
	preview.Before, preview.After = declaredSettings(group.Settings), declaredSettings(merged)
	if err != nil || preview.Exists && reflect.DeepEqual(preview.Before, preview.After) {
		return preview, err
	}

	if err := req.check(); err != nil {
		return preview, err
	}
	if !preview.Exists {
		return preview, contract.MarkUnreachable(svc.limits.Fits(ctx, req.Tenant, pg.TenantCounts{Groups: earlier + 1}))
	}
	return preview, groupSettingsError(svc.db.TryGroupSettings(ctx, queue, req.Group, merged))
}
