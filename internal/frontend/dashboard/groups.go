package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"waggle/client"
)

const queueMode = "__QUEUE_MODE__"

var localURL = strings.NewReplacer("http://"+localHost, "This broker", "https://"+localHost, "This broker")

func groupName(name string) string { return choose(name == queueMode, "(no group)", name) }

func groupLink(queue, group string) cell {
	return link(groupName(group), href("group", "queue", queue, "group", group))
}

func (v *visit) groupsByLag() []client.GroupSummary {
	groups, err := getLag[[]client.GroupSummary](v, "consumer-groups")
	v.ok(err)
	slices.SortStableFunc(groups, func(a, b client.GroupSummary) int {
		return cmp.Or(cmp.Compare(b.MaxTimeLag, a.MaxTimeLag), cmp.Compare(b.TotalLag, a.TotalLag))
	})
	return groups
}

func (v *visit) groups() {
	search := v.filter("search", "Group or queue contains")
	v.groupTable("By lag", slices.DeleteFunc(v.groupsByLag(), func(g client.GroupSummary) bool { return !matches(g.Name, search) && !matches(g.Queue, search) }))
}

func (v *visit) groupTable(title string, groups []client.GroupSummary) {
	s := v.section(title+v.lagNote, "Group", "Queue", "Delivery", "State", "#Lag", "#Oldest").
		orElse("No groups found. A pop creates its group:", "waggle pop orders --group billing")
	for _, g := range paged(v, s, groups) {
		state := choose(g.MaxTimeLag >= 5, badge("backlog", ""), badge("keeping up", "good"))
		if checkLag(g) != nil {
			state = badge("behind", "warn")
		}
		if g.Settings.Paused {
			state = badge("paused", "warn")
		}
		s.add(groupLink(g.Queue, g.Name), queueLink(g.Queue), text(string(g.Settings.Delivery)), state,
			number(g.TotalLag), seconds(g.MaxTimeLag))
	}
}

func (v *visit) group() {
	queue, group := v.param("queue"), cmp.Or(v.param("group"), queueMode)
	d, reasons, err := v.diagnose(v.ctx, v.client, queue, group)
	if !v.ok(err) {
		return
	}
	v.Title, v.Subtitle = groupName(group), "Consumer group of "+queue
	s := v.section("Why is this stuck?", "Finding", "What to do")
	for _, r := range reasons {
		s.add(text(localURL.Replace(r.Text)), text(r.Remedy))
	}
	if d != nil {
		v.Stats = countStats(client.Counts{Pending: d.Pending, Processing: d.Processing, DeadLetter: d.DeadLetters.Count})
		v.Buttons = []cell{link("Dead letters", href("dead-letters", "queue", queue, "group", group)), v.button("seek", "queue", queue, "group", group)}
		if d.Subscription != nil {
			v.showSettings(d)
		}
		if leasesMessages(d.Settings) || d.PendingReplays > 0 {
			v.openMessages(queue, group)
		}
		v.partitionTable(d)
	}
}

func (v *visit) partitionTable(d *client.Delivery) {
	shown := d.Partitions[:min(len(d.Partitions), 50)]
	title := fmt.Sprintf("Partitions: %d of %s, by backlog of %s",
		len(shown), number(d.PartitionCount).Text, groupName(d.Group))
	if leasesMessages(d.Settings) {
		v.openPartitionTable(title, d.Queue, shown)
		return
	}

	s := v.section(title,
		"Partition", "#Next offset", "#End offset", "#Retries", "Oldest pending", "Leased until", "Consumer").orElse("A push creates its partition:", pushCommand)
	for _, p := range shown {
		lease := cmp.Or(p.Lease, &client.DeliveryLease{})
		consumer := cmp.Or(lease.Consumer, &client.LeaseConsumer{})
		s.add(link(p.Partition, href("messages", "queue", d.Queue, "partition", p.Partition)), number(p.Next), number(p.End), number(p.Retries),
			moment(p.OldestAt), moment(&lease.ExpiresAt), text(cmp.Or(consumer.ForwardedFor, consumer.Address)))
	}
}
