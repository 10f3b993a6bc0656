package commit

import (
	"context"
	"slices"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit/store"
	"waggle/broker/internal/contract"
	"waggle/internal/domain/retryqueue"
	"waggle/pg"
)

// A payload of an encrypted queue stays encrypted when the broker moves it to a queue without encryptionEnabled. Only
// the segments that hold it are encrypted: the queue's options, and so its other producers, are unaffected.

// keepSealed decides which parts of the bundle are encrypted. The append checks the queue's ID and version, so the
// decision cannot be outdated at the commit.
func (u *Tx) keepSealed(ctx context.Context) error {
	heirs, err := u.heirsOfEncryption(ctx)
	if err != nil {
		return err
	}

	unmarked := map[int64]*catalog.Queue{}
	for _, p := range u.parts {
		inherited := u.options.AlwaysSealed || slices.Contains(heirs, p.queue.ID) && p.hasDecryptedRecord()
		p.keptSealed = inherited && !p.queue.Options.EncryptionEnabled
		if p.keptSealed && !p.queue.Options.EverEncrypted {
			unmarked[p.queue.ID] = p.queue
		}
	}
	if len(unmarked) == 0 {
		return nil
	}

	// Without the mark, an autoAck pop on a broker that lacks the key would skip the messages.
	for _, q := range unmarked {
		mark := func() error { return store.MarkEncrypted(ctx, u.svc.db, q.ID) }
		if err := u.svc.slots.ForQueue(ctx, q.Activity, mark); err != nil {
			return err
		}
		u.svc.catalog.Evict(q)
	}
	return contract.ErrRetry
}

// heirsOfEncryption returns the unencrypted queues that receive decrypted records, and that replace a deleted
// encrypted queue or are the retry queue of an encrypted one.
func (u *Tx) heirsOfEncryption(ctx context.Context) ([]int64, error) {
	var origins []store.Origin
	seen := map[int64]bool{}
	for _, p := range u.parts {
		q := p.queue
		if q.Options.EncryptionEnabled || seen[q.ID] || !p.hasDecryptedRecord() {
			continue
		}

		seen[q.ID] = true
		for _, name := range append(retryqueue.Parents(q.Name), q.Name) {
			origins = append(origins, store.Origin{QueueName: pg.QueueName{Tenant: q.Tenant, Name: name}, Heir: q.ID})
		}
	}
	if len(origins) == 0 {
		return nil, nil
	}
	return store.InheritEncryption(ctx, u.svc.db, origins)
}

func (p *part) hasDecryptedRecord() bool {
	return slices.ContainsFunc(p.records, func(r *pushRecord) bool { return r.decrypted })
}
