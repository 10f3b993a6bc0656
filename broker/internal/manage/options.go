package manage

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/internal/domain/ineffective"
	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// ErrKeyedMessages refuses a change of keyPartitions that would break the order of a key.
var ErrKeyedMessages = errors.New("keyPartitions cannot change while the queue holds keyed messages: " +
	"wait for retention, run `waggle queue purge`, or use a new queue")

// CheckKeyPartitions refuses a new options document that would move retained keys to other partitions, or hide
// partitions from Kafka clients.
func CheckKeyPartitions(ctx context.Context, tx pg.ConfigureTx, before, after []byte) error {
	old, _ := options.Parse(before) // unreadable options count as defaults, as in the catalog
	changed, _ := options.Parse(after)
	if old.Topic() && changed.KeyPartitions < old.KeyPartitions {
		reason := "keyPartitions cannot go below " + strconv.Itoa(old.KeyPartitions) +
			", because Kafka clients use the queue: use a new queue for fewer partitions, " +
			"or run `waggle queue unmark` if they no longer do"
		return &contract.InvalidOptionError{Invalid: []string{"keyPartitions"}, Reason: reason}
	}
	if !old.Keyed() || old.KeyPartitions == changed.KeyPartitions {
		return nil
	}
	names := make([]string, old.KeyPartitions)
	for i := range names {
		names[i] = strconv.Itoa(i)
	}
	holds, err := tx.HoldsMessages(ctx, names)
	if holds {
		return ErrKeyedMessages
	}
	return err
}

// checkUnused applies RefuseUnused to the stored options before and after a change.
func (req ConfigureRequest) checkUnused(before, after []byte) error {
	if !req.RefuseUnused {
		return nil
	}

	old, _ := options.Parse(before) // unreadable options count as defaults
	current, _ := options.Parse(after)
	reasons := ineffective.UnusedChanges(old.Echo(), current.Echo(), req.Options)
	if len(reasons) == 0 {
		return nil
	}
	name, _, _ := strings.Cut(reasons[0], " ")
	return &contract.InvalidOptionError{Invalid: []string{name}, Reason: reasons[0]}
}

// errNoEncryptionKey refuses to turn encryption on.
var errNoEncryptionKey = contract.InvalidSetting("encryptionEnabled",
	"would fail every push, because this broker has no --encryption-keys-file")

// checkKey applies RequireKey to the stored options before and after a change.
func (svc *Service) checkKey(req ConfigureRequest, before, after []byte) error {
	if !req.RequireKey || svc.keys.CanSeal() {
		return nil
	}

	old, _ := options.Parse(before) // unreadable options count as defaults
	current, _ := options.Parse(after)
	if current.EncryptionEnabled && !old.EncryptionEnabled {
		return errNoEncryptionKey
	}
	return nil
}

// optionWarnings describes the options that have no effect after a change.
func optionWarnings(before []byte, after *options.Options, sent map[string]any) []string {
	warnings := ineffective.QueueOptions(after.Echo(), sent)

	old, _ := options.Parse(before) // unreadable options had no limit
	if _, named := sent["maxBytes"]; !named && old.MaxBytes > 0 && after.MaxBytes == 0 {
		warnings = append(warnings, "mode replace has removed the size limit: set maxBytes="+
			queuesize.Exact(old.MaxBytes)+" to keep it")
	}
	return warnings
}

// previewStorage runs catalog.ChangeStorage, if the request concerns it, in a transaction that it rolls back.
func (svc *Service) previewStorage(ctx context.Context, req ConfigureRequest, before, after DeclaredQueue) error {
	sets := func(name string, value any) bool {
		return before.Options[name] != value && after.Options[name] == value
	}
	setsStore := sets("storage", objectref.StorageTiered) || sets("storage", objectref.StorageDirect)
	if !setsStore && (before.Version == 0 || !sets("compaction", true)) {
		return nil
	}

	try := func(tx pg.ConfigureTx, row pg.Queue, created bool) (_ pg.Queue, err error) {
		stored := row.Options
		sent := svc.catalog.Defaults().For(req.Options, created, false)
		row.Options, _, err = contract.MergeOptions(stored, created, false, sent)
		if err != nil {
			return row, err
		}
		if _, err := catalog.ChangeStorage(ctx, tx, stored, row); err != nil {
			return row, err
		}
		return row, ErrValidated
	}
	_, err := svc.db.ConfigureWith(ctx, catalog.NewRow(catalog.QueueKey{Tenant: req.Tenant, Name: req.Queue}), try)
	if errors.Is(err, ErrValidated) {
		return nil
	}
	return err
}
