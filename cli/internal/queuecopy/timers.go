package queuecopy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
)

// Timers move last, because one that fires at the target appends to a partition that the copy writes.
//
// They also go on firing at the source. One that does so before the last pass is copied as a message. One that does so
// later is still moved as a timer, which is due at once, and its message at the source does not count as behind.
//
// Each timer commits with a receipt in the target's key-value store. A repeated copy therefore leaves alone what the
// target has fired or cancelled, and can cancel what the source no longer has.

// receiptKept is how long a receipt outlasts the due time of its timer.
const receiptKept = 30 * 24 * time.Hour

// timers is indexed by message ID.
type timers map[string]copyinfo.Timer

// receipt records a timer that has been moved.
type receipt struct {
	// Target is the ID of the target queue. Timers outlast its deletion.
	Target      string `json:"target"`
	TimerKey    string `json:"timerKey"`
	ID          string `json:"id"`
	Fingerprint string `json:"fingerprint"`

	version int64
}

func (q *Queue) receiptPrefix() string { return "timers/" + q.source.ID + "/" }

func (q *Queue) receiptKey(timerKey string) string {
	return fmt.Sprintf("%s%x", q.receiptPrefix(), sha256.Sum256([]byte(timerKey)))
}

// receiptOf leaves out the operation: receipts are stored in clear, and would confirm a guess of an encrypted payload.
func (q *Queue) receiptOf(t *copyinfo.Timer) receipt {
	sum := fingerprintOf(t.ID, t.DeliverAt.UnixMicro(), t.Digest)
	return receipt{Target: q.targetID, TimerKey: t.Key, ID: t.ID.String(), Fingerprint: hex.EncodeToString(sum[:])}
}

// NoteTimers reads the source's timers. Call it before the last Pass, so that those which fire afterwards can move.
func (q *Queue) NoteTimers(ctx context.Context) (err error) {
	if err := q.probe(ctx); err != nil {
		return err
	}
	q.timers, err = q.readTimers(ctx)
	return err
}

// readTimers fails for a timer that cannot move.
func (q *Queue) readTimers(ctx context.Context) (timers, error) {
	pending := timers{}
	if !q.movesJobs() {
		return pending, nil
	}

	err := q.eachPage(ctx, copyinfo.PartTimers, func(page *copyinfo.Page) error {
		for _, t := range page.Timers {
			if strings.HasPrefix(t.Key, heldKeyPrefix) && strings.HasSuffix(t.Key, t.ID.String()) {
				return fmt.Errorf("the queue has delayed SQS messages, which are not copied; "+
					"stop their senders, wait until they are due, and copy again (one is due at %s)",
					t.DeliverAt.Format(time.RFC3339))
			}
			pending[t.ID.String()] = t
		}
		return nil
	})
	return pending, err
}

// MoveTimers makes the target's timers those that Finish has found, and counts the ones that it stores.
func (q *Queue) MoveTimers(ctx context.Context) (moved int, _ error) {
	if !q.movesJobs() {
		return 0, nil
	}
	stale, err := q.readReceipts(ctx)
	if err != nil {
		return 0, err
	}

	inOrder := slices.SortedFunc(maps.Values(q.timers), func(a, b copyinfo.Timer) int {
		return a.DeliverAt.Compare(b.DeliverAt)
	})
	var changed []copyinfo.Timer
	versions := map[string]int64{}
	for i := range inOrder {
		t := &inOrder[i]
		earlier := stale[t.Key]
		delete(stale, t.Key)
		versions[t.Key], earlier.version = earlier.version, 0
		if earlier != q.receiptOf(t) {
			changed = append(changed, *t)
		}
	}

	for _, r := range stale {
		if err := q.withdraw(ctx, r); err != nil {
			return 0, err
		}
	}
	for batch := range slices.Chunk(changed, copyinfo.MaxTimers/2) { // each can have 1 MiB
		if err := q.storeTimers(ctx, batch, versions); err != nil {
			return 0, fmt.Errorf("copy timers: %w", err)
		}
	}

	hasSubject := func(t copyinfo.Timer) bool { return len(t.ProducerSub) > 0 }
	if !q.support.KeepsSubjects && q.Warn != nil && slices.ContainsFunc(changed, hasSubject) {
		q.Warn(fmt.Sprintf("queue %q: its timers now belong to the subject of --to-token, because that lacks the "+
			"admin role; senders that may only produce cannot cancel or replace them", q.Name))
	}
	return len(changed), nil
}

// storeTimers takes the versions of the receipts by timer key.
func (q *Queue) storeTimers(ctx context.Context, batch []copyinfo.Timer, versions map[string]int64) error {
	var receipts []client.KVOp
	for i := range batch {
		t := &batch[i]
		value, _ := json.Marshal(q.receiptOf(t)) // only strings
		ttl := max(time.Until(t.DeliverAt), 0) + receiptKept
		put := client.KVPut(namespace, q.receiptKey(t.Key), value).WithTTL(ttl)
		receipts = append(receipts, put.IfVersion(versions[t.Key]).OrRollback())
	}

	_, err := q.To.Copier().Import(ctx, &copyinfo.Import{Queue: q.Name, Timers: batch}, nil, receipts...)
	return err
}

// readReceipts returns them by timer key.
func (q *Queue) readReceipts(ctx context.Context) (map[string]receipt, error) {
	receipts := map[string]receipt{}
	keys := client.KVRange{Prefix: q.receiptPrefix(), Limit: openPage}
	for {
		page, err := q.To.KVList(ctx, namespace, keys)
		if err != nil {
			return nil, fmt.Errorf("list the timers of earlier copies: %w", err)
		}

		for _, entry := range page.Rows {
			r := receipt{version: entry.Version}
			if err := json.Unmarshal(entry.Value, &r); err != nil {
				return nil, fmt.Errorf("read %s: %w", entry.Key, err)
			}
			receipts[r.TimerKey] = r
		}
		if !page.Truncated {
			return receipts, nil
		}
		keys.After = page.NextAfter
	}
}

// withdrawOrphans cancels the timers that were moved for a target queue which has been deleted.
func (q *Queue) withdrawOrphans(ctx context.Context) error {
	if !q.movesJobs() {
		return nil
	}

	receipts, err := q.readReceipts(ctx)
	for _, r := range receipts {
		if err == nil && r.Target != q.targetID {
			err = q.withdraw(ctx, r)
		}
	}
	return err
}

// withdraw cancels a moved timer, unless the target has fired or replaced it, and deletes its receipt.
func (q *Queue) withdraw(ctx context.Context, r receipt) error {
	pending, err := q.To.Timer(ctx, q.Name, r.TimerKey)
	if err == nil && pending != nil && pending.MessageID == r.ID {
		_, err = q.To.Timers(ctx, client.TimerCancel(q.Name, r.TimerKey))
	}
	if err == nil {
		_, err = q.To.KV(ctx, client.KVDelete(namespace, q.receiptKey(r.TimerKey)))
	}
	if err != nil {
		return fmt.Errorf("cancel the timer %q of an earlier copy: %w", r.TimerKey, err)
	}
	return nil
}

// claimFired adds the target's next messages to the checkpoint, as far as the source's next ones have the same IDs.
// Those are moved timers that both sides have fired.
func (q *Queue) claimFired(ctx context.Context, partition string, c *checkpoint) (claimed int, _ error) {
	next, copied := c.ends()
	source, err := q.From.Copier().Fetch(ctx, q.Name, partition, next)
	if err == nil && next < source.Start {
		source, err = q.From.Copier().Fetch(ctx, q.Name, partition, source.Start)
	}
	if err != nil {
		return 0, err
	}
	target, err := q.To.Copier().Fetch(ctx, q.Name, partition, copied)
	if err != nil {
		return 0, err
	}

	for ; claimed < min(len(source.Records), len(target.Records)); claimed++ {
		original, fired := &source.Records[claimed], &target.Records[claimed]
		// Two clusters can give different messages the same ID, which consists of their time and place.
		isSame := original.ID != "" && original.ID == fired.ID && original.TransactionID == fired.TransactionID
		if !isSame || fired.Offset != copied+int64(claimed) {
			break
		}
		c.addRecord(original, source.Start)
	}
	if claimed == 0 {
		return 0, nil
	}

	results, err := q.To.KV(ctx, c.write()...)
	if err != nil {
		return 0, err
	}
	c.version = results[0].Version
	return claimed, nil
}
