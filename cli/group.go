package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"waggle/api/frontend/exists"
	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/lib/readable"
)

// GroupCmd groups the commands about consumer groups.
type GroupCmd struct {
	List     GroupListCmd     `cmd:"" help:"List consumer groups and their lag."`
	Lagging  GroupLaggingCmd  `cmd:"" help:"List partitions with old unconsumed messages."`
	Describe GroupDescribeCmd `cmd:"" aliases:"show" help:"Show a group's settings and position in each partition."`
	Delete   GroupDeleteCmd   `cmd:"" help:"Delete a group's cursors and its registered start position."`

	Configure  groupConfigureCmd  `cmd:"" help:"Show or change a group's delivery mode, limits, filter and pause."`
	Messages   GroupMessagesCmd   `cmd:"" help:"List the open messages of a group with key or message delivery."`
	Retry      GroupRetryCmd      `cmd:"" help:"End the retry delay of an open message."`
	DeadLetter GroupDeadLetterCmd `cmd:"" help:"Dead-letter an open message, which frees its key."`
}

// GroupListCmd lists groups.
type GroupListCmd struct {
	Connection
	Output
	Queue string `arg:"" optional:"" help:"Filter by queue."`
}

// Run implements the command.
func (c *GroupListCmd) Run(ctx context.Context, s *Session) error {
	var pausedQueues []string
	var allPaused bool
	send := func(cl *client.Client) ([]client.GroupSummary, error) {
		groups, err := cl.Admin().QueueGroups(ctx, c.Queue)
		if err != nil {
			return nil, named("list groups", err)
		}
		if len(groups) == 0 {
			return orEmpty(groups), exists.Queue(ctx, cl, c.Queue)
		}

		if c.Output.Output != "json" {
			pausedQueues, allPaused, err = cl.Admin().PausedQueues(ctx)
		}
		return groups, named("list paused queues", err)
	}
	return request(c, s, send, func(w io.Writer, shown []client.GroupSummary) {
		rows := [][]string{
			{"GROUP", "QUEUE", "STATE", "PARTITIONS", "BEHIND", "PENDING", "WAITING", "MODE", "DELIVERY"},
		}
		for _, g := range shown {
			paused := allPaused || g.Settings.Paused || slices.Contains(pausedQueues, g.Queue)
			state := health.Lag{Messages: g.TotalLag, Seconds: g.DueLag()}.State(paused)
			rows = append(rows, []string{
				g.Name, g.Queue, state, number(g.Members), number(g.PartitionsWithLag), number(g.TotalLag),
				seconds(g.DueLag()), show.OrDash(g.SubscriptionMode), show.OrDash(summarizeSettings(g.Settings)),
			})
		}
		table(w, rows)
	})
}

// summarizeSettings names the delivery mode and the settings that are not at their default.
func summarizeSettings(settings client.GroupSettings) string {
	text := string(settings.Delivery)
	if settings.MaxInFlight > 0 {
		text += fmt.Sprintf(", at most %d in flight", settings.MaxInFlight)
	}
	if settings.RatePerSecond > 0 {
		text += ", " + strconv.FormatFloat(settings.RatePerSecond, 'f', -1, 64) + "/s"
	}
	if jobs := show.JobSettings(settings); jobs != "" {
		text += ", " + jobs
	}
	if settings.Filters() {
		text += ", filtered"
	}
	if settings.Paused {
		text += ", paused"
	}
	return text
}

func seconds(n float64) string {
	return readable.Seconds(time.Duration(n * float64(time.Second)))
}

// GroupLaggingCmd lists partitions that wait.
type GroupLaggingCmd struct {
	Connection
	Output
	MinLag time.Duration `default:"1m" help:"Minimum age of a partition's oldest unconsumed message."`
}

// Run implements the command.
func (c *GroupLaggingCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) ([]client.LaggingPartition, error) {
		lagging, err := cl.Admin().Lagging(ctx, c.MinLag)
		return orEmpty(lagging), named("list lagging partitions", err)
	}
	return request(c, s, send, func(w io.Writer, lagging []client.LaggingPartition) {
		rows := [][]string{{"GROUP", "QUEUE", "PARTITION", "PENDING", "WAITING"}}
		for _, l := range lagging {
			rows = append(rows, []string{l.Group, l.Queue, l.Partition, number(l.OffsetLag), seconds(l.TimeLagSeconds)})
		}
		table(w, rows)
	})
}

// GroupDescribeCmd describes one group.
type GroupDescribeCmd struct {
	Connection
	Output
	Group string `arg:"" help:"Group name. Use __QUEUE_MODE__ for pops without a group."`
}

// Run implements the command; a group that nobody knows is a failure.
func (c *GroupDescribeCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (map[string]client.GroupQueue, error) {
		queues, err := cl.Admin().Group(ctx, c.Group)
		if err == nil && len(queues) == 0 {
			return nil, fmt.Errorf("group %q not found; run `waggle group list` to list groups", c.Group)
		}
		return queues, named("describe group", err)
	}
	return request(c, s, send, func(w io.Writer, queues map[string]client.GroupQueue) {
		rows := [][]string{{"QUEUE", "PARTITION", "CONSUMED", "PENDING", "WAITING", "LEASED"}}
		for _, queue := range slices.Sorted(maps.Keys(queues)) {
			first := len(rows)
			for _, p := range queues[queue].Partitions {
				rows = append(rows, []string{
					queue, p.Partition, number(p.TotalConsumed), number(p.OffsetLag), seconds(p.TimeLagSeconds),
					strconv.FormatBool(p.LeaseActive),
				})
			}
			sortRows(rows[first:], 1)
		}
		table(w, rows)
		c.writeSettings(w, queues)
		writeKafkaGroup(w, queues)
	})
}

// writeKafkaGroup prints the group's Kafka membership once, if it has one.
func writeKafkaGroup(w io.Writer, queues map[string]client.GroupQueue) {
	for _, queue := range queues {
		if queue.Kafka != nil {
			_, _ = fmt.Fprintln(w)
			table(w, [][]string{
				{"KAFKA STATE", "MEMBERS", "PROTOCOL"},
				{queue.Kafka.State, number(queue.Kafka.Members), cmp.Or(queue.Kafka.Protocol, "classic")},
			})
			return
		}
	}
}

// writeSettings prints nothing for a broker without group settings.
func (c *GroupDescribeCmd) writeSettings(w io.Writer, queues map[string]client.GroupQueue) {
	settings := map[string]client.GroupSettings{}
	for name, queue := range queues {
		if queue.Settings.Delivery != "" {
			settings[name] = queue.Settings
		}
	}

	if len(settings) > 0 {
		_, _ = fmt.Fprintln(w)
		writeGroupSettings(w, c.Group, settings)
	}
}

// GroupDeleteCmd deletes a group.
type GroupDeleteCmd struct {
	Connection
	Output
	Confirmation
	Group            string `arg:"" help:"Group name."`
	Queue            string `env:"-" help:"Delete the group from this queue only."`
	KeepRegistration bool   `env:"-" help:"Keep the registered start position, so the group's next pop restarts from it."`
}

// Help is the command's detailed help.
func (c *GroupDeleteCmd) Help() string {
	return "The group's pending replays and suspended jobs become dead letters."
}

// Run implements the command. Deleting what is not there succeeds, and says so.
func (c *GroupDeleteCmd) Run(ctx context.Context, s *Session) error {
	send := func(cl *client.Client) (client.GroupDeletion, error) {
		if err := c.confirm(ctx, s, "Delete group "+c.Group, c.losses(cl)); err != nil {
			return client.GroupDeletion{}, err
		}
		got, err := cl.DeleteGroup(ctx, c.Group, c.Queue, !c.KeepRegistration)
		return got, named("delete group", err)
	}
	return request(c, s, send, func(w io.Writer, got client.GroupDeletion) {
		if got.Partitions == 0 && !got.MetadataDeleted && !c.KeepRegistration {
			printf(w, "group %s does not exist\n", c.Group)
			return
		}
		printf(w, "deleted %s in %d partitions\n", c.Group, got.Partitions)
	})
}
