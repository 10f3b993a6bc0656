package cli

import (
	"context"
	"io"

	"github.com/google/uuid"

	"waggle/feature/tiering"
	"waggle/internal/domain/health"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
)

const (
	// maxVerifyEntries bounds each list of a verification. Its counts are always complete.
	maxVerifyEntries = 100_000
	// shownUnknown bounds the unknown objects in the text output.
	shownUnknown = 20
)

type objectsVerifyCmd struct {
	objectAccess
	Read        bool `env:"-" help:"Also download every object and compare checksums."`
	MarkUnknown bool `env:"-" help:"Delete unknown objects of this cluster ID after the delete delay."`
}

// verification is the output of `waggle objects verify`.
type verification struct {
	Checked      objectAmount  `json:"checked"`
	Read         bool          `json:"read"`
	Damaged      int64         `json:"damaged"`
	Losses       []lostOffsets `json:"losses"`
	Unknown      objectAmount  `json:"unknown"`
	UnknownNames []string      `json:"unknownNames"`
	Marked       int64         `json:"marked"`
	Truncated    bool          `json:"truncated"`
}

type lostOffsets struct {
	Tenant    uuid.UUID `json:"tenant"`
	Queue     string    `json:"queue"`
	Partition string    `json:"partition"`
	First     int64     `json:"firstOffset"`
	Last      int64     `json:"lastOffset"`
	Object    string    `json:"object"`
	Problem   string    `json:"problem"`
}

// Run implements the command.
func (c *objectsVerifyCmd) Run(ctx context.Context, s *Session) error {
	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error { return c.verify(ctx, s, db) })
}

func (c *objectsVerifyCmd) verify(ctx context.Context, s *Session, db *pg.DB) error {
	store, err := c.store()
	if err != nil {
		return err
	}

	v := &verification{Read: c.Read, Losses: []lostOffsets{}, UnknownNames: []string{}}
	report, finish := objectProgress(s.Stderr, "verifying")
	result, err := tiering.Verify(ctx, db, store, tiering.VerifyOptions{
		Read: c.Read, MarkUnknown: c.MarkUnknown, Progress: report, OnLoss: v.addLoss, OnUnknown: v.addUnknown,
	})
	finish()
	if err != nil {
		v.writeLosses(s.Stderr) // what a long run has found so far
		return err
	}

	v.Checked, v.Unknown = objectAmount(result.Checked), objectAmount(result.Unknown)
	v.Damaged, v.Marked = result.Damaged, result.Marked
	if err := c.print(s.Stdout, v, v.write); err != nil {
		return err
	}
	if v.Damaged > 0 {
		return Fail(ExitFailed, nil)
	}
	return nil
}

func (v *verification) addLoss(loss tiering.Loss) {
	if len(v.Losses) == maxVerifyEntries {
		v.Truncated = true
		return
	}

	problem := "damaged"
	if loss.Missing {
		problem = "missing"
	}
	v.Losses = append(v.Losses, lostOffsets{
		Tenant: loss.Tenant, Queue: loss.Queue, Partition: loss.Partition, First: loss.First, Last: loss.Last,
		Object: loss.Object, Problem: problem,
	})
}

func (v *verification) addUnknown(object objectstore.Info) {
	if len(v.UnknownNames) == maxVerifyEntries {
		v.Truncated = true
		return
	}
	v.UnknownNames = append(v.UnknownNames, object.Name)
}

func (v *verification) write(w io.Writer) {
	v.writeLosses(w)
	for _, name := range v.UnknownNames[:min(len(v.UnknownNames), shownUnknown)] {
		printf(w, "unknown: %s\n", name)
	}
	if len(v.UnknownNames) > shownUnknown {
		printf(w, "--json lists more unknown objects\n")
	}
	if v.Truncated {
		printf(w, "lists end after %d entries\n", maxVerifyEntries)
	}

	printf(w, "checked %s: %d missing or damaged, %d unknown\n", v.Checked, v.Damaged, v.Unknown.Count)
	if v.Damaged > 0 {
		printf(w, "restore these objects, or move each group past their offsets with `waggle seek`\n")
	}
	if v.Marked > 0 {
		printf(w, "%s will be deleted after the delete delay\n", health.Counted(v.Marked, "unknown object"))
	} else if v.Unknown.Count > 0 {
		printf(w, "a restore leaves unknown objects; --mark-unknown schedules this cluster's for deletion\n")
	}
	if !v.Read {
		printf(w, "contents were not read; --read compares checksums\n")
	}
}

func (v *verification) writeLosses(w io.Writer) {
	if len(v.Losses) == 0 {
		return
	}

	rows := [][]string{{"QUEUE", "PARTITION", "OFFSETS", "PROBLEM", "OBJECT"}}
	for _, l := range v.Losses {
		offsets := number(l.First) + "-" + number(l.Last)
		rows = append(rows, []string{queueOfTenant(l.Tenant, l.Queue), l.Partition, offsets, l.Problem, l.Object})
	}
	table(w, rows)
}
