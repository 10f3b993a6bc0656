package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"waggle/cli/internal/show"
	"waggle/cli/internal/why"
	"waggle/client"
)

// shownGroups is how many groups a warning names.
const shownGroups = 10

// DLQReplayCmd replays dead letters, by ID or in bulk.
type DLQReplayCmd struct {
	Connection
	Output
	IDs       []string `arg:"" optional:"" name:"id" help:"Dead letter IDs from dlq list. Omit for a bulk replay."`
	Queue     string   `env:"-" help:"Without IDs, the queue to replay. With IDs, another queue to append them to."`
	Partition string   `env:"-" help:"With IDs, another partition to append them to."`

	Scope   string `env:"-" help:"Who receives a message: group (the failed one; the default) or queue (all groups)."`
	Restart bool   `env:"-" help:"Forget the stored steps and waits of the jobs of tasks, so that they run again."`

	All           bool   `env:"-" help:"Replay all dead letters of --queue."`
	Group         string `env:"-" help:"Select the dead letters of this consumer group."`
	ErrorContains string `env:"-" help:"Select dead letters whose error contains this text. Case matters."`
	From          string `env:"-" help:"Select failures from this date, or this age such as 2h."`
	To            string `env:"-" help:"Select failures before this date or age. Defaults to now."`
	Limit         *int   `env:"-" help:"Replay at most this many, oldest failure first."`
	DryRun        bool   `env:"-" help:"Show what would be replayed, and change nothing."`

	// Task is a pointer, so that an empty value is refused and does not select every task.
	Task *string `env:"-" help:"Select the dead letters of this task: the header waggle-task, not the queue's label."`
}

// Run implements the command.
func (c *DLQReplayCmd) Run(ctx context.Context, s *Session) error {
	if err := c.check(); err != nil {
		return err
	}

	cl, err := c.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	audience := &replayAudience{client: cl, stderr: s.Stderr, warned: map[[2]string]bool{}, checked: map[string]bool{}}
	switch {
	case len(c.IDs) == 0:
		return c.replaySelected(ctx, s, cl, audience)
	case c.DryRun:
		return c.showIDs(ctx, s, cl, audience)
	}
	return c.replayIDs(ctx, s, cl, audience)
}

// scope is that of a bulk replay. With IDs, it also depends on --queue.
func (c *DLQReplayCmd) scope() client.ReplayScope {
	return cmp.Or(client.ReplayScope(c.Scope), client.ScopeGroup)
}

func (c *DLQReplayCmd) replayOf(id string) client.Replay {
	return client.Replay{
		ID: id, Queue: c.Queue, Partition: c.Partition, Scope: client.ReplayScope(c.Scope), Restart: c.Restart,
	}
}

// restartNote ends a sentence about a replay.
func (c *DLQReplayCmd) restartNote() string {
	if c.Restart {
		return ", without stored steps"
	}
	return ""
}

// check does not let --queue alone select anything: a script whose list of IDs is empty must not replay a whole queue.
func (c *DLQReplayCmd) check() error {
	byID := len(c.IDs) > 0
	selects := c.All || c.Limit != nil || c.Task != nil || cmp.Or(c.Group, c.ErrorContains, c.From, c.To) != ""

	switch {
	case c.scope() != client.ScopeQueue && c.scope() != client.ScopeGroup:
		return usageError("--scope %q: must be group or queue", c.Scope)
	case byID && selects:
		return usageError("IDs cannot be combined with --all, --group, --task, --error-contains, " +
			"--from, --to or --limit")
	case byID && c.Scope == string(client.ScopeGroup) && cmp.Or(c.Queue, c.Partition) != "":
		return usageError("--scope group keeps a message in its queue and partition: remove --queue and --partition")
	case byID:
		return nil
	case c.Queue == "" || !selects && !c.DryRun:
		return usageError("give dead letter IDs, or --queue with --all or a filter such as --group")
	case c.Partition != "":
		return usageError("--partition needs dead letter IDs: a bulk replay keeps each message in its partition")
	case c.Task != nil && *c.Task == "":
		return usageError("--task must not be empty")
	case c.Limit != nil && *c.Limit < 1:
		return usageError("--limit must be at least 1")
	}
	return nil
}

// replayIDs continues after a dead letter that cannot be replayed, and fails in the end.
func (c *DLQReplayCmd) replayIDs(ctx context.Context, s *Session, cl *client.Client, audience *replayAudience) error {
	moved := []client.Replayed{}
	for _, id := range c.IDs {
		reachesOthers := c.scope() == client.ScopeQueue && c.staysInQueue(ctx, cl, id)
		got, err := cl.ReplayDeadLetter(ctx, c.replayOf(id))
		if err != nil && got.Result != "" {
			printf(s.Stderr, "waggle: %s: %s\n", id, err)
			continue
		}
		if err != nil {
			printf(s.Stderr, "waggle: %s was not replayed: %s\n", id, err)
			continue
		}

		moved = append(moved, got)
		if got.Scope != client.ScopeGroup {
			audience.warnIfCompacted(ctx, got.Queue)
		}
		if got.Group != "" && reachesOthers {
			audience.warn(ctx, got.Queue, got.Group)
		}
	}

	err := c.print(s.Stdout, moved, func(w io.Writer) {
		for _, m := range moved {
			if m.Scope == client.ScopeGroup {
				printf(w, "%s replayed in %s/%s for %s only%s\n",
					m.DeadLetter, m.Queue, m.Partition, show.Group(m.Group), c.restartNote())
				continue
			}
			printf(w, "%s %s to %s/%s as %s%s\n",
				m.DeadLetter, m.Result, m.Queue, m.Partition, m.ReplayedAs.MessageID, c.restartNote())
		}
	})
	if err == nil && len(moved) < len(c.IDs) {
		return Fail(ExitFailed, nil)
	}
	return err
}

// staysInQueue reports whether a dead letter is replayed into its own queue. The replay reports any failure.
func (c *DLQReplayCmd) staysInQueue(ctx context.Context, cl *client.Client, id string) bool {
	if c.Queue == "" {
		return true
	}
	letter, err := cl.DeadLetter(ctx, id)
	return err == nil && letter.Queue == c.Queue
}

// showIDs is the dry run of replayIDs.
func (c *DLQReplayCmd) showIDs(ctx context.Context, s *Session, cl *client.Client, audience *replayAudience) error {
	letters := []client.DeadLetterMessage{}
	scopes := map[string]client.ReplayScope{}
	for _, id := range c.IDs {
		letter, err := cl.DeadLetter(ctx, id)
		if err == nil {
			scopes[letter.ID], err = c.replayOf(id).ScopeFor(letter)
		}
		if err != nil {
			printf(s.Stderr, "waggle: %s cannot be replayed: %s\n", id, err)
			continue
		}

		letters = append(letters, letter)
		if scopes[letter.ID] == client.ScopeGroup {
			continue
		}
		audience.warnIfCompacted(ctx, cmp.Or(c.Queue, letter.Queue))
		if c.Queue == "" || c.Queue == letter.Queue {
			audience.warn(ctx, letter.Queue, letter.Group)
		}
	}

	err := c.print(s.Stdout, letters, func(w io.Writer) {
		for i := range letters {
			l := &letters[i]
			printf(w, "%s of %s would be replayed in %s/%s with scope %s%s\n",
				l.ID, show.Group(l.Group), cmp.Or(c.Queue, l.Queue), cmp.Or(c.Partition, l.Partition),
				string(scopes[l.ID]), c.restartNote())
		}
	})
	if err == nil && len(letters) < len(c.IDs) {
		return Fail(ExitFailed, nil)
	}
	return err
}

func (c *DLQReplayCmd) replaySelected(
	ctx context.Context, s *Session, cl *client.Client, audience *replayAudience,
) error {
	request, err := c.selection(ctx, cl)
	if err != nil {
		return err
	}
	if request.Scope == client.ScopeQueue {
		audience.warnIfCompacted(ctx, c.Queue)
		audience.warn(ctx, c.Queue, c.Group)
	}

	bar := newProgress(s.Stderr, -1)
	request.Progress = func(counts client.ReplayCounts) { showReplayProgress(bar, counts, request.Limit) }
	counts, err := cl.ReplayDeadLetters(ctx, request)
	bar.finish()
	if err != nil {
		return fmt.Errorf("replay dead letters (%d were replayed): %w", counts.Replayed, err)
	}

	err = c.print(s.Stdout, counts, func(w io.Writer) {
		if c.DryRun {
			printf(w, "would replay %d of %d matching dead letters of %s with scope %s%s\n",
				replayTotal(counts, request.Limit), counts.Remaining, c.Queue, string(counts.Scope), c.restartNote())
			return
		}
		printf(w, "replayed %d dead letters of %s with scope %s%s; %d remaining\n",
			counts.Replayed, c.Queue, string(counts.Scope), c.restartNote(), counts.Remaining)
	})
	if err == nil && counts.Unreadable > 0 {
		return fmt.Errorf("the task or error of %d dead letters is unknown, so they are kept; "+
			"give the broker the key that encrypted them", counts.Unreadable)
	}
	return err
}

func (c *DLQReplayCmd) selection(ctx context.Context, cl *client.Client) (r client.ReplayManyRequest, err error) {
	r = client.ReplayManyRequest{
		Queue: c.Queue, Group: c.Group, ErrorContains: c.ErrorContains, Scope: c.scope(), DryRun: c.DryRun,
		Restart: c.Restart,
	}
	if c.Task != nil {
		r.Task = *c.Task
	}
	if c.Limit != nil {
		r.Limit = *c.Limit
	}

	if r.From, err = failureTime(ctx, cl, "--from", c.From); err != nil {
		return r, err
	}
	r.To, err = failureTime(ctx, cl, "--to", c.To)
	return r, err
}

// failureTime reads a date or an age. It returns the zero time for an empty text.
func failureTime(ctx context.Context, cl *client.Client, flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}

	position, err := parsePosition(flag, text)
	if err != nil || position.age == 0 && position.at.IsZero() {
		return time.Time{}, usageError(
			"%s %q: must be a date such as 2031-04-05 or 2031-04-05T06:07:08Z, or an age such as 2h or 7d", flag, text,
		)
	}

	at, err := position.resolve(ctx, cl, nil)
	if err != nil {
		return time.Time{}, err
	}
	return *at, nil
}

// replayTotal returns how many dead letters a run replays in all.
func replayTotal(counts client.ReplayCounts, limit int) int {
	total := counts.Replayed + counts.Remaining
	return min(total, cmp.Or(limit, total))
}

// showReplayProgress draws a bar on a terminal, and otherwise prints a line for each batch but the last.
func showReplayProgress(bar *progress, counts client.ReplayCounts, limit int) {
	total := replayTotal(counts, limit)
	switch {
	case counts.Replayed == 0 || counts.Replayed == total:
	case bar.drawn:
		bar.show("replaying", int64(counts.Replayed), int64(total))
	default:
		bar.notice(fmt.Sprintf("replayed %d of %d", counts.Replayed, total))
	}
}

// replayAudience warns about the groups that receive an appended copy although they did not fail the message.
type replayAudience struct {
	client *client.Client
	stderr io.Writer
	// warned holds pairs of queue and failed group.
	warned map[[2]string]bool
	// checked holds the queues that warnIfCompacted has read.
	checked map[string]bool
}

// warnIfCompacted warns that a copy appended to a compacted queue replaces the current value of its key.
func (a *replayAudience) warnIfCompacted(ctx context.Context, queue string) {
	if queue == "" || a.checked[queue] {
		return
	}
	a.checked[queue] = true

	// The replay itself reports a missing queue or an outage.
	detail, err := a.client.Delivery(ctx, client.DeliveryQuery{Queue: queue, Brief: true})
	if err != nil || detail.Options["compaction"] != true {
		return
	}
	printf(a.stderr, "waggle: warning: %s is compacted, so a replayed message replaces any newer value or tombstone "+
		"of its key; --scope group appends nothing\n", queue)
}

// warn takes an empty group for the dead letters of all groups.
func (a *replayAudience) warn(ctx context.Context, queue, failed string) {
	pair := [2]string{queue, failed}
	// A destination's replays reach no other group in either scope.
	if strings.HasPrefix(failed, why.DestinationGroup) || a.warned[pair] {
		return
	}
	a.warned[pair] = true

	const remedy = "--scope group replays only for the group that failed"
	names, err := a.groupsOf(ctx, queue)
	if err != nil {
		if !errors.Is(err, client.ErrUnavailable) { // the replay reports an outage
			printf(a.stderr, "waggle: warning: every group of %s will receive replayed messages; %s\n", queue, remedy)
		}
		return
	}

	names = slices.DeleteFunc(names, func(name string) bool { return name == show.Group(failed) })
	if len(names) == 0 || failed == "" && len(names) == 1 {
		return
	}
	if len(names) > shownGroups {
		names = append(names[:shownGroups], fmt.Sprintf("%d more", len(names)-shownGroups))
	}
	printf(a.stderr, "waggle: warning: in %s, groups that did not fail a message will receive it again (%s); %s\n",
		queue, strings.Join(names, ", "), remedy)
}

func (a *replayAudience) groupsOf(ctx context.Context, queue string) (names []string, err error) {
	groups, err := a.client.Admin().QueueGroups(ctx, queue)
	for i := range groups {
		names = append(names, show.Group(groups[i].Name))
	}
	return names, err
}
