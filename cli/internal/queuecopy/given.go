package queuecopy

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"waggle/client"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/taskinfo"
)

// The source can remove a step, a message or a signal that a copy has given the target. The target may also have made
// some of its own, which must stay. So copies note what they give, in the target's key-value store.

// givenPerPage keeps a stored value below the key-value store's limit of 64 KiB.
const givenPerPage = 2000

// given holds the identities of what the copies of one source queue have sent. It outlasts the target queue, as signals
// do.
type given struct {
	target *client.Client
	prefix string
	// pages counts the stored values. They never change.
	pages int
	// earlier is from before this copy has read the source, and current from that read.
	earlier, current map[fingerprint]bool
}

func (q *Queue) loadGiven(ctx context.Context) (*given, error) {
	g := &given{
		target: q.To, prefix: "given/" + q.source.ID,
		earlier: map[fingerprint]bool{}, current: map[fingerprint]bool{},
	}

	for ; ; g.pages++ {
		results, err := g.target.KV(ctx, client.KVGet(namespace, g.nextKey()))
		if err != nil || !results[0].Found {
			return g, err
		}

		var page []byte
		if err := json.Unmarshal(results[0].Value, &page); err != nil || len(page)%len(fingerprint{}) != 0 {
			return nil, fmt.Errorf("the key %s in the target's namespace %s is damaged; delete it, and copy again",
				g.nextKey(), namespace)
		}
		for identity := range slices.Chunk(page, len(fingerprint{})) {
			g.earlier[fingerprint(identity)] = true
		}
	}
}

func (g *given) nextKey() string { return fmt.Sprintf("%s/%d", g.prefix, g.pages) }

// note must precede the import of the source's page, because a copy can be interrupted between the two.
func (g *given) note(ctx context.Context, page *copyinfo.Page) error {
	var added []fingerprint
	for identity := range identities(page) {
		g.current[identity] = true
		if !g.earlier[identity] {
			added = append(added, identity)
		}
	}

	for batch := range slices.Chunk(added, givenPerPage) {
		if err := g.append(ctx, batch); err != nil {
			return fmt.Errorf("note what is copied: %w", err)
		}
	}
	return nil
}

// append passes over the pages that a concurrent copy has written.
func (g *given) append(ctx context.Context, batch []fingerprint) error {
	var page []byte
	for _, identity := range batch {
		page = append(page, identity[:]...)
	}
	value, _ := json.Marshal(page) // only bytes

	for {
		results, err := g.target.KV(ctx, client.KVPut(namespace, g.nextKey(), value).IfAbsent())
		if err != nil {
			return err
		}
		g.pages++
		if results[0].Applied {
			return nil
		}
	}
}

// identities has those of a page's steps, messages and signals, each with its job's key or its signal's name. Unlike
// fingerprints, they are the same on both sides and in every state.
func identities(page *copyinfo.Page) map[fingerprint]string {
	found := map[fingerprint]string{}
	for _, job := range page.Steps {
		for i := range job.Steps {
			step := &job.Steps[i]
			found[fingerprintOf(copyinfo.PartSteps, job.Key, step.Name, step.StartedAt.UnixMicro())] = job.Key.String()
		}
	}
	for _, mailbox := range page.Mailboxes {
		for _, message := range mailbox.Messages {
			identity := fingerprintOf(copyinfo.PartMailboxes, mailbox.Key, message.ID, message.StoredAt.UnixMicro())
			found[identity] = mailbox.Key.String()
		}
	}
	for _, signal := range page.Signals {
		found[fingerprintOf(copyinfo.PartSignals, signal.Name, signal.Request)] = signal.Name
	}
	return found
}

// forgetSignals removes the target's signals that an earlier copy has given it, and that the source no longer has.
func (q *Queue) forgetSignals(ctx context.Context) error {
	if len(q.given.earlier) == 0 {
		return nil
	}

	outdated := map[fingerprint]string{}
	err := exportAll(ctx, q.To, q.Name, copyinfo.PartSignals, func(page *copyinfo.Page) error {
		maps.Copy(outdated, identities(page))
		return nil
	})
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}
	maps.DeleteFunc(outdated, func(identity fingerprint, _ string) bool { return !q.given.earlier[identity] })

	err = q.eachPage(ctx, copyinfo.PartSignals, func(page *copyinfo.Page) error {
		for identity := range identities(page) {
			delete(outdated, identity)
		}
		return nil
	})
	if err != nil {
		return err
	}

	app, _ := taskinfo.AppOf(q.Name)
	for _, name := range outdated {
		if _, err := q.To.ForgetSignal(ctx, app, name); err != nil {
			return fmt.Errorf("forget the signal %q at the target, as the source has: %w", name, err)
		}
	}
	return nil
}

// checkNotRestarted refuses an unfinished job at the target with a step or a message that the source has dropped.
func (q *Queue) checkNotRestarted(ctx context.Context) error {
	if len(q.given.earlier) == 0 {
		return nil
	}
	state, err := q.readerAt(q.To, taskinfo.Group).read(ctx)
	if err != nil {
		return fmt.Errorf("target: %w", err)
	}

	isUnfinished := map[string]bool{}
	check := func(page *copyinfo.Page) error {
		for _, job := range state.unfinished(page.Steps) {
			isUnfinished[job.Key.String()] = true
		}
		for identity, job := range identities(page) {
			if isUnfinished[job] && q.given.earlier[identity] && !q.given.current[identity] {
				return fmt.Errorf("job %s has been restarted at the source since an earlier copy; "+
					"delete the target queue and copy again", job)
			}
		}
		return nil
	}

	if err := exportAll(ctx, q.To, q.Name, copyinfo.PartSteps, check); err != nil {
		return err
	}
	return exportAll(ctx, q.To, q.Name, copyinfo.PartMailboxes, check)
}
