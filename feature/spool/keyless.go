package spool

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/fault"
	spoolstore "waggle/feature/spool/store"
	"waggle/internal/lib/chans"
	"waggle/pg"
)

// A broker with a key encrypts all that it spools, so no queue option matters. One without a key writes in clear, and
// must not decide that on cached options:
//
//   - While the database answers, it reads the options of the queues before each write.
//   - Otherwise it spools only if the installation does not use encryption: no broker has a key, and no queue needs
//     one. Keys are deployed before a queue is encrypted, so it learns of the change before that matters.

const (
	encryptionCheckEvery = 5 * time.Second
	// optionsTimeout bounds the read before a write. After a failure, none is tried for encryptionCheckEvery.
	optionsTimeout = time.Second
)

var (
	errNoKey = fault.Cause{
		Reason: fault.Encryption,
		Detail: broker.CodeNoKey + " the queue requires encryption and this broker has no key",
	}
	errMayNeedKey = fault.Cause{
		Reason: fault.DatabaseUnreachable,
		Detail: "the database is unavailable, and this broker cannot spool because the installation uses encryption " +
			"and it has no key; retry, or give it --encryption-keys-file",
	}
)

// clearText decides what a broker without a key may spool. The spool of pushes and its sections share one.
type clearText struct {
	config *Config
	// usesEncryption is what the installation last showed. A file keeps it for a start during an outage.
	usesEncryption atomic.Bool
	// failedAt is when a read of options last failed, or nil.
	failedAt atomic.Pointer[time.Time]

	// The rest belongs to check.
	// scanned is the history of the last successful check, or nil. Queues are scanned once in each.
	scanned   *pg.History
	hasWarned bool
}

func newClearText(config *Config) *clearText {
	c := &clearText{config: config}
	_, err := os.Stat(c.markerPath())
	c.usesEncryption.Store(err == nil)
	return c
}

func (c *clearText) markerPath() string {
	return filepath.Join(c.config.Dir, "uses-encryption-"+c.config.Cluster.String())
}

// refusals returns why messages for some of a tenant's queues must not be spooled, by queue.
func (s *Spool) refusals(ctx context.Context, tenant uuid.UUID, queues []string) map[string]error {
	if s.config.Keys.CanSeal() || len(queues) == 0 {
		return nil
	}

	c := s.root.clearText
	if !s.databaseIsDown() {
		if refused, isKnown := c.readRefusals(ctx, tenant, queues); isKnown {
			return refused
		}
	}
	if !c.usesEncryption.Load() {
		return nil
	}

	refused := map[string]error{}
	for _, queue := range queues {
		refused[queue] = errMayNeedKey
	}
	return refused
}

// readRefusals asks the database which of the queues require encryption.
func (c *clearText) readRefusals(ctx context.Context, tenant uuid.UUID, queues []string,
) (refused map[string]error, isKnown bool) {
	if at := c.failedAt.Load(); at != nil && time.Since(*at) < encryptionCheckEvery {
		return nil, false
	}

	// A client that leaves must not count as a failure of the database.
	ctx, cancel := context.WithTimeout(pg.FailFast(context.WithoutCancel(ctx)), optionsTimeout)
	defer cancel()
	names := make([]pg.QueueName, len(queues))
	for i, queue := range queues {
		names[i] = pg.QueueName{Tenant: tenant, Name: queue}
	}
	rows, err := c.config.DB.FindQueues(ctx, names)
	if err != nil {
		c.failedAt.Store(new(time.Now()))
		return nil, false
	}

	refused = map[string]error{}
	for _, row := range rows {
		var options struct {
			EncryptionEnabled bool `json:"encryptionEnabled"`
		}
		_ = json.Unmarshal(row.Options, &options) // unreadable options count as defaults, as in the broker
		if options.EncryptionEnabled {
			refused[row.Name] = errNoKey
			c.usesEncryption.Store(true)
		}
	}
	return refused, true
}

// acceptedQueues returns the queues of the items that have not been refused, each once.
func acceptedQueues(tenant uuid.UUID, items []broker.PushItem, refused map[target]error) []string {
	var queues []string
	for i := range items {
		if refused[targetOf(tenant, &items[i])] == nil {
			queues = append(queues, items[i].Queue)
		}
	}
	slices.Sort(queues)
	return slices.Compact(queues)
}

// watch repeats check until ctx ends.
func (c *clearText) watch(ctx context.Context) {
	for range chans.Ticks(ctx.Done(), encryptionCheckEvery) {
		c.check(ctx)
	}
}

// check finds out whether the installation uses encryption. If the database does not answer, the last result stands.
func (c *clearText) check(ctx context.Context) {
	used := c.usesEncryption.Load()
	uses, err := c.readUse(ctx, used)
	if err != nil || !c.usesEncryption.CompareAndSwap(used, uses) {
		return
	}

	if uses && !c.hasWarned && !c.config.Keys.CanSeal() {
		c.config.Logger.Warn(
			"the installation uses encryption and this broker has no key, it will not spool in an outage",
			zap.String("code", "WG0444"),
		)
	}
	c.hasWarned = uses
	c.scanned = new(c.config.DB.CurrentHistory())
	if err := c.record(uses); err != nil {
		c.config.Logger.Warn("cannot write to the spool", zap.String("code", "WG0441"), zap.Error(err))
	}
}

func (c *clearText) readUse(ctx context.Context, used bool) (bool, error) {
	if c.config.Keys.CanSeal() {
		return true, nil // for a later start without the key
	}
	ctx, cancel := context.WithTimeout(pg.FailFast(ctx), dbTimeout)
	defer cancel()

	hasHolder, err := spoolstore.HasKeyHolder(ctx, c.config.DB)
	if err != nil || hasHolder {
		return hasHolder, err
	}
	if !used && c.scanned != nil && *c.scanned == c.config.DB.CurrentHistory() {
		return false, nil
	}
	return spoolstore.HasEncryptedQueue(ctx, c.config.DB)
}

// record creates or removes the marker.
func (c *clearText) record(usesEncryption bool) error {
	path := c.markerPath()
	_, err := os.Stat(path)
	if exists := err == nil; exists == usesEncryption {
		return nil
	}

	if usesEncryption {
		err = os.WriteFile(path, nil, 0o600)
	} else {
		err = os.Remove(path)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // a peer may share the directory
		return err
	}
	return syncDirectory(c.config.Dir)
}
