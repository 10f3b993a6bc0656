package cli

import (
	"context"
	"io"
	"time"

	"waggle/cli/internal/value"
	"waggle/feature/tiering"
	"waggle/internal/domain/health"
	"waggle/internal/domain/queuesize"
	"waggle/pg"
)

// objectsCmd works on the database and the store directly, so it needs no running broker.
type objectsCmd struct {
	Status      objectsStatusCmd `cmd:"" help:"Show the bytes in each place, tiering lag and pending deletions."`
	Verify      objectsVerifyCmd `cmd:"" help:"Find missing, damaged and unknown objects."`
	Adopt       objectsAdoptCmd  `cmd:"" help:"Take over the objects of an earlier cluster ID, as after a restore."`
	DeleteDelay objectsDelayCmd  `cmd:"" help:"Show or set how long unused objects are kept for restores."`
	ForgetStore objectsForgetCmd `cmd:"" help:"Forget the recorded bucket and prefix, once no object is left."`
	AcceptStore objectsAcceptCmd `cmd:"" help:"Resume tiering on a store whose contents are lost for good."`
}

// objectAmount is tiering.Amount in the output.
type objectAmount struct {
	Count int64 `json:"count"`
	Bytes int64 `json:"bytes"`
}

func (a objectAmount) String() string {
	return health.Counted(a.Count, "object") + " (" + queuesize.Format(a.Bytes) + ")"
}

func wholeSeconds(d time.Duration) int64 { return int64(d / time.Second) }

// secondsText writes a duration as queue options have it.
func secondsText(seconds int64) string { return value.FormatOption("Seconds", seconds) }

type objectsAdoptCmd struct {
	objectAccess
	Copy bool `env:"-" help:"Copy the objects instead. Use this if the original database still runs, or may again."`
}

// Run implements the command.
func (c *objectsAdoptCmd) Run(ctx context.Context, s *Session) error {
	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error {
		store, err := c.store()
		if err != nil {
			return err
		}
		report, finish := objectProgress(s.Stderr, "adopting")
		amount, err := tiering.Adopt(ctx, db, store, tiering.AdoptOptions{Copy: c.Copy, Progress: report})
		finish()
		if err != nil {
			return err
		}

		adopted := objectAmount(amount)
		return c.print(s.Stdout, map[string]any{"adopted": adopted, "copied": c.Copy}, func(w io.Writer) {
			switch {
			case adopted.Count == 0:
				printf(w, "nothing to adopt\n")
			case c.Copy:
				printf(w, "copied %s; the originals are unchanged\n", adopted)
			default:
				printf(w, "adopted %s; this database deletes them once they are unused\n", adopted)
			}
		})
	})
}

type objectsDelayCmd struct {
	objectAccess
	Duration *time.Duration `arg:"" optional:"" help:"The new delay, such as 30d. It must cover your oldest backup."`
}

// Run implements the command.
func (c *objectsDelayCmd) Run(ctx context.Context, s *Session) error {
	if c.Duration != nil && *c.Duration < tiering.MinDeleteDelay {
		return usageError("the delay must be at least %s", tiering.MinDeleteDelay)
	}

	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error {
		before, err := tiering.DeleteDelay(ctx, db)
		if err != nil {
			return err
		}
		delay := before
		if c.Duration != nil {
			delay = *c.Duration
			if err := tiering.SetDeleteDelay(ctx, db, delay); err != nil {
				return err
			}
		}

		seconds := wholeSeconds(delay)
		return c.print(s.Stdout, map[string]int64{"deleteDelaySeconds": seconds}, func(w io.Writer) {
			printf(w, "unused objects are kept for %s; an older backup may lack messages\n", secondsText(seconds))
			if delay < before {
				printf(w, "objects that are already unused keep their longer delay\n")
			}
		})
	})
}

type objectsForgetCmd struct{ objectAccess }

// Run implements the command.
func (c *objectsForgetCmd) Run(ctx context.Context, s *Session) error {
	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error {
		if err := tiering.ForgetLocation(ctx, db); err != nil {
			return err
		}
		return c.print(s.Stdout, map[string]bool{"forgotten": true}, func(w io.Writer) {
			printf(w, "no object store is recorded; stop the brokers that have the old one, or it is recorded again\n")
		})
	})
}

type objectsAcceptCmd struct{ objectAccess }

// Run implements the command.
func (c *objectsAcceptCmd) Run(ctx context.Context, s *Session) error {
	return c.use(ctx, s, func(ctx context.Context, db *pg.DB) error {
		store, err := c.store()
		if err != nil {
			return err
		}
		if err := tiering.AcceptStore(ctx, db, store); err != nil {
			return err
		}
		return c.print(s.Stdout, map[string]bool{"accepted": true}, func(w io.Writer) {
			printf(w, "accepted %s; `waggle objects verify` lists the messages that it lacks\n", store.Location())
		})
	})
}
