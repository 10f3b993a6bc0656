package catalog

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/internal/storage/objectref"
	"waggle/pg"
	"waggle/pg/cluster"
)

// StorageConflictError refuses options that conflict with tiered storage.
type StorageConflictError struct {
	// Code is "object_store_required" or "storage_conflict".
	Code string
	// Brokers has the names and versions of the live brokers that cannot read from the object store.
	Brokers []string

	option, reason string
}

// Error names the conflict and its remedy.
func (e *StorageConflictError) Error() string { return e.reason }

// Unwrap returns an *InvalidOptionError, for protocols that do not tell a conflict from an invalid value.
func (e *StorageConflictError) Unwrap() error {
	return &contract.InvalidOptionError{Invalid: []string{e.option}, Reason: e.reason}
}

var errTieredAndCompacted = &StorageConflictError{
	Code: "storage_conflict", option: "compaction",
	reason: "compaction needs all messages in the database: set storage=database, " +
		"and wait until `waggle objects status` shows that they are back",
}

// compactionConflict refuses a value of storage for a compacted queue.
func compactionConflict(storage string) error {
	return &StorageConflictError{
		Code: "storage_conflict", option: "storage",
		reason: "storage=" + storage + " cannot be combined with compaction: " +
			"set compaction=false, or keep storage=database",
	}
}

// storageConflict refuses compaction for a queue that has a value of storage.
func storageConflict(storage string) error {
	refusal := *errTieredAndCompacted
	refusal.reason = "the queue has storage=" + storage + ", but " + refusal.reason
	return &refusal
}

// ApplyStorage is the last step of every change of options, and returns the row to store. A new queue gets the
// operator's default storage unless that would be refused: a default must not make pushes fail.
func (c *Catalog) ApplyStorage(ctx context.Context, tx pg.ConfigureTx, before []byte, row pg.Queue, created bool,
) (pg.Queue, error) {
	if !created || !c.TiersNewQueues() {
		return ChangeStorage(ctx, tx, before, row)
	}

	var chosen options.Options // without defaults
	if err := json.Unmarshal(row.Options, &chosen); err != nil {
		return row, fmt.Errorf("read queue options: %w", err)
	}
	if chosen.Storage != "" || chosen.Compaction {
		return ChangeStorage(ctx, tx, before, row)
	}

	document, _, err := contract.MergeOptions(row.Options, false, false,
		map[string]any{"storage": c.DefaultStorage()})
	if err != nil {
		return row, err
	}
	tiered := row
	tiered.Options = document
	tiered, err = ChangeStorage(ctx, tx, before, tiered)
	if errors.As(err, new(*StorageConflictError)) {
		c.log.Warn("new queue is not tiered", zap.String("code", "WG0977"),
			zap.Stringer("tenant", row.Tenant), zap.String("queue", row.Name), zap.Error(err))
		return row, nil
	}
	return tiered, err
}

// ChangeStorage checks the row's options against those before, and prepares a queue that becomes tiered.
func ChangeStorage(ctx context.Context, tx pg.ConfigureTx, before []byte, row pg.Queue) (pg.Queue, error) {
	old, _ := options.Parse(before) // unreadable options count as defaults, as in the catalog
	changed, _ := options.Parse(row.Options)
	isTiered := objectref.UsesStore(changed.Storage)
	becomesTiered := isTiered && old.Storage != changed.Storage

	switch {
	case becomesTiered && changed.Compaction:
		return row, compactionConflict(changed.Storage)
	case old.Storage == objectref.StorageDirect && changed.Storage == objectref.StorageTiered:
		return row, nil // the way back needs nothing of the brokers
	case becomesTiered:
		row.WriteFormat = max(row.WriteFormat, objectref.Format)
		return row, enableStorage(ctx, tx, changed.Storage)
	case changed.Compaction && (isTiered || old.Storage == objectref.StorageDirect):
		// A direct write does not lock the queue, so one could begin after HoldsReferences and before this commit.
		return row, storageConflict(old.Storage)
	case changed.Compaction && !old.Compaction && old.EverTiered():
		holds, err := tx.HoldsReferences(ctx)
		if holds {
			return row, errTieredAndCompacted
		}
		return row, err
	}
	return row, nil
}

// createTiered creates the queues of a push or pop if new queues are tiered, which a plain insert cannot do.
func (c *Catalog) createTiered(ctx context.Context, queues []pg.NewQueue, document []byte) error {
	if !c.TiersNewQueues() {
		return nil
	}

	create := func(tx pg.ConfigureTx, row pg.Queue, created bool) (pg.Queue, error) {
		if !created {
			return row, contract.ErrQueueExists
		}
		row.Options = document
		return c.ApplyStorage(ctx, tx, document, row, created)
	}
	for _, queue := range queues {
		if _, err := c.db.ConfigureWith(ctx, queue, create); err != nil && !errors.Is(err, contract.ErrQueueExists) {
			return err
		}
	}
	return nil
}

func enableStorage(ctx context.Context, tx pg.ConfigureTx, storage string) error {
	live, err := cluster.LiveBrokersIn(ctx, tx.Tx())
	if err != nil {
		return err
	}
	unfit := unfitForReferences(live)
	if len(unfit) == 0 {
		return tx.EnableReferences(ctx)
	}

	setting := "storage=" + storage
	refusal := &StorageConflictError{Code: "object_store_required", option: "storage"}
	for _, other := range unfit {
		refusal.Brokers = append(refusal.Brokers, other.Name+" ("+other.Build.Version+")")
	}
	refusal.reason = setting + " needs the object store on every live broker: restart " +
		strings.Join(refusal.Brokers, ", ") + " with this release and --object-store, then configure again"
	if storesDiffer(unfit) {
		refusal.reason = setting + " needs the same bucket and prefix on every live broker: " +
			"compare --object-store of " + strings.Join(refusal.Brokers, ", ")
	}
	return refusal
}

// unfitForReferences returns the brokers that could not read a reference: all of them if their stores differ.
func unfitForReferences(live []cluster.Broker) (unfit []cluster.Broker) {
	for _, broker := range live {
		if broker.ObjectStore == "" || broker.Build.RecordKnows < int(objectref.Format) {
			unfit = append(unfit, broker)
		}
	}
	if len(unfit) == 0 && storesDiffer(live) {
		return live
	}
	return unfit
}

func storesDiffer(brokers []cluster.Broker) bool {
	return slices.ContainsFunc(brokers, func(b cluster.Broker) bool { return b.ObjectStore != brokers[0].ObjectStore })
}
