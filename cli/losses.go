package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"waggle/cli/internal/declared"
	"waggle/cli/internal/queuecopy"
	"waggle/cli/internal/show"
	"waggle/client"
)

// This file counts what each destructive command would lose, for Confirmation.

const (
	// countedSuspended is where brokers stop counting a group's suspended jobs.
	countedSuspended = 1000
	// countedTimers is where survivingTimers stops.
	countedTimers = 100
	// sqsTimerPrefix begins the timer key of a delayed SQS message.
	sqsTimerPrefix = "sqs:"

	becomeDeadLetters = ", which will be dead-lettered"
)

// lossLine returns no line for a count of zero, and otherwise one such as "2 dead letters of queue q".
func lossLine(count int64, noun, rest string) []string {
	switch count {
	case 0:
		return nil
	case 1:
		return []string{"1 " + noun + rest}
	}
	return []string{fmt.Sprintf("%d %ss%s", count, noun, rest)}
}

func unconsumedLine(state *client.Delivery, count int64) []string {
	return lossLine(count, "message", " that "+show.Group(state.Group)+" has not consumed from "+state.Queue)
}

// replayLine ends with what becomes of the replays.
func replayLine(state *client.Delivery, fate string) []string {
	return lossLine(state.PendingReplays, "pending replay", " of "+show.Group(state.Group)+" in "+state.Queue+fate)
}

// groupLosses lists all unfinished work of a group. Its replays and suspended jobs share the fate.
func groupLosses(state *client.Delivery, fate string) []string {
	unconsumed := unconsumedLine(state, state.Pending-state.PendingReplays)
	return slices.Concat(unconsumed, replayLine(state, fate), suspendedLine(state, fate))
}

// suspendedLine ends with what becomes of the jobs.
func suspendedLine(state *client.Delivery, fate string) []string {
	line := lossLine(state.SuspendedJobs, "suspended job", " of "+show.Group(state.Group)+" in "+state.Queue+fate)
	if state.SuspendedJobs >= countedSuspended {
		line[0] = "at least " + line[0]
	}
	return line
}

// backlogLosses lists the unfinished work of each group of a queue.
func backlogLosses(ctx context.Context, cl *client.Client, queue *client.QueueDetail, fate string) ([]string, error) {
	groups, err := cl.Admin().QueueGroups(ctx, queue.Name)
	if err != nil {
		return nil, err
	}

	var losses []string
	switch {
	case len(groups) == 0:
		losses = lossLine(queue.Totals.Pending+queue.Totals.Processing, "message", " that no group has consumed")
	case queue.Options["compaction"] == true && queue.Totals.Total > 0:
		losses = []string{"the latest message of every key"}
	}
	for i := range groups {
		state, err := cl.Delivery(ctx, client.DeliveryQuery{Queue: queue.Name, Group: groups[i].Name})
		if err != nil {
			return losses, err
		}
		losses = append(losses, groupLosses(state, fate)...)
	}
	return losses, nil
}

// timerLosses counts the delayed SQS messages of a queue. Its other timers outlast a purge and its deletion.
func timerLosses(ctx context.Context, cl *client.Client, queue string) ([]string, error) {
	count, err := cl.CountTimers(ctx, queue, sqsTimerPrefix)
	if queuecopy.LacksTimers(err) {
		return nil, nil
	}
	return lossLine(count, "delayed SQS message", ""), err
}

// survivingTimers tells a user who deletes a queue that this does not cancel its other delayed messages.
func survivingTimers(ctx context.Context, cl *client.Client, queue string) []string {
	page, _ := cl.ListTimers(ctx, queue, "", countedTimers) // none of them is lost, so a failure hides no loss
	isOfSQS := func(timer client.Timer) bool { return strings.HasPrefix(timer.TimerKey, sqsTimerPrefix) }
	count := len(slices.DeleteFunc(page.Rows, isOfSQS))

	line := lossLine(int64(count), "delayed message", ", which will still be delivered and create the queue again")
	if page.Truncated && count > 0 {
		line[0] = "at least " + line[0]
	}
	return line
}

func (c *queuePurgeCmd) losses(cl *client.Client) lossCounter {
	return func(ctx context.Context) ([]string, error) {
		queue, err := cl.Queue(ctx, c.Queue)
		if err != nil {
			return nil, err
		}
		losses, err := backlogLosses(ctx, cl, &queue, becomeDeadLetters)
		if err != nil {
			return losses, err
		}

		timers, err := timerLosses(ctx, cl, c.Queue)
		return append(losses, timers...), err
	}
}

func (c *QueueDeleteCmd) losses(cl *client.Client) lossCounter {
	return func(ctx context.Context) ([]string, error) {
		queue, err := cl.Queue(ctx, c.Queue)
		if err != nil {
			return nil, err
		}
		losses, err := backlogLosses(ctx, cl, &queue, "")
		losses = append(losses, lossLine(queue.Totals.DeadLetter, "dead letter", "")...)
		if err != nil {
			return losses, err
		}

		timers, err := timerLosses(ctx, cl, c.Queue)
		return slices.Concat(losses, timers, survivingTimers(ctx, cl, c.Queue)), err
	}
}

func (c *GroupDeleteCmd) losses(cl *client.Client) lossCounter {
	return func(ctx context.Context) (losses []string, _ error) {
		groups, err := cl.Admin().QueueGroups(ctx, c.Queue)
		if err != nil {
			return nil, err
		}

		for i := range groups {
			if groups[i].Name != c.Group {
				continue
			}
			state, err := cl.Delivery(ctx, client.DeliveryQuery{Queue: groups[i].Queue, Group: c.Group})
			if err != nil {
				return losses, err
			}
			losses = append(losses, groupLosses(state, becomeDeadLetters)...)
		}
		return losses, nil
	}
}

// seekLosses takes the group's state before a seek to an offset, to a time, or without either to the end.
func seekLosses(before *client.Delivery, to *time.Time, offset *int64) []string {
	if before.Subscription == nil && before.Group != client.QueueModeGroup {
		return nil // a new group only chooses its start
	}

	skipped := before.Pending
	for i := range before.Partitions {
		p := &before.Partitions[i]
		switch {
		case offset != nil:
			skipped = min(p.Pending, max(*offset-p.Next, 0))
		case to != nil && (p.OldestAt == nil || !p.OldestAt.Before(*to)):
			skipped -= p.Pending
		}
	}
	if offset == nil && to != nil && to.Unix() <= 0 {
		skipped = 0 // also in the partitions that are not listed
	}

	skipped = min(skipped, before.Pending-before.PendingReplays)
	losses := unconsumedLine(before, max(skipped, 0))
	if len(losses) > 0 && (to != nil || offset != nil) {
		losses[0] = "up to " + losses[0]
	}
	losses = append(losses, replayLine(before, becomeDeadLetters)...)
	return append(losses, suspendedLine(before, becomeDeadLetters+" unless read again")...)
}

func ephemeralLosses(cl *client.Client, queue string) lossCounter {
	return func(ctx context.Context) ([]string, error) {
		queues, err := cl.Admin().EphemeralQueues(ctx)
		for i := range queues {
			if queues[i].Queue == queue && queues[i].Depth > 0 {
				return []string{show.Messages(queues[i].Depth)}, err
			}
		}
		return nil, err
	}
}

// settingLosses names what new settings of a queue or group can remove, by the rules of `waggle apply`. The options
// that --replace resets need no check, because brokers keep those that protect data.
func settingLosses(cl *client.Client, target client.Declaration, settings map[string]any) lossCounter {
	return func(ctx context.Context) ([]string, error) {
		if len(settings) == 0 {
			return nil, nil
		}

		target.Settings = map[string]json.RawMessage{}
		for name, value := range settings {
			encoded, err := json.Marshal(value)
			if err != nil {
				return nil, err
			}
			target.Settings[name] = encoded
		}

		preview, err := cl.Admin().PreviewDeclaration(ctx, target, 0)
		if err != nil || !preview.Exists || len(preview.Problems) > 0 { // the command itself reports a problem
			return nil, err
		}
		return declared.Removals(target.Kind, preview), nil
	}
}

func (c *groupConfigureCmd) losses(cl *client.Client) lossCounter {
	settings := map[string]any{}
	if c.Topics != nil {
		settings["topics"] = splitTopics(*c.Topics)
	}
	if c.Filter != nil {
		settings["filter"] = *c.Filter
	}
	if c.History != nil {
		settings["historySeconds"] = int(c.History.Seconds())
	}
	target := client.Declaration{Kind: client.DeclaredGroup, Queue: c.Queue, Name: c.Group}
	return settingLosses(cl, target, settings)
}
