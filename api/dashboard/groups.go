package dashboard

import (
	"cmp"
	"net/http"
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

// groupsByLag lists the groups of a queue, or of all queues if the name is empty.
func (v *visit) groupsByLag(queue string) []client.GroupSummary {
	groups, err := getLag[[]client.GroupSummary](v, "consumer-groups", "queue", queue)
	v.ok(err)
	slices.SortStableFunc(groups, func(a, b client.GroupSummary) int {
		return cmp.Or(cmp.Compare(b.DueLag(), a.DueLag()), cmp.Compare(b.TotalLag, a.TotalLag))
	})
	return groups
}

func (v *visit) groups() {
	search := v.filter("search", "Group or queue contains")
	groups := slices.DeleteFunc(v.groupsByLag(""), func(g client.GroupSummary) bool {
		return !matches(g.Name, search) && !matches(g.Queue, search)
	})
	v.groupTable("Longest wait first", groups)
}

func (v *visit) groupTable(title string, groups []client.GroupSummary) {
	s := v.section(title+v.lagNote, "Group", "Queue", "Delivery", "State", "#Pending", "#Longest wait").
		orElse("No groups found. A pop creates its group:", "waggle pop orders --group billing")
	for _, g := range paged(v, s, groups) {
		s.add(groupLink(g.Queue, g.Name), queueLink(g.Queue), text(string(g.Settings.Delivery)), v.stateBadge(&g),
			number(g.TotalLag), seconds(g.DueLag()))
	}
}

func (v *visit) group() {
	queue, group := v.param("queue"), cmp.Or(v.param("group"), queueMode)
	d, reasons, err := v.diagnose(v.ctx, v.client, queue, group)
	if !v.ok(err) {
		return
	}
	v.Title, v.Subtitle = groupName(group), "Consumer group of "+queue
	if d == nil {
		v.showReasons(stateUnknown, reasons)
		return
	}

	state := groupState(d, v.longestWait(d))
	v.Subtitle += choose(v.lagNote == "", "", "; its state"+strings.TrimPrefix(v.lagNote, ","))
	counts := client.Counts{Pending: d.Pending, Processing: d.Processing, DeadLetter: d.DeadLetters.Count}
	v.Stats = append([]stat{{"State", state}}, countStats(counts)...)
	v.Buttons = []cell{
		link("Queue", queueLink(queue).Href),
		link("Dead letters", href("dead-letters", "queue", queue, "group", group)),
	}
	v.showReasons(state, reasons)

	if d.Subscription != nil {
		v.Buttons = append(v.Buttons,
			v.button("seek", "queue", queue, "group", group),
			v.button("delete-group", "queue", queue, "group", group, "back", queueLink(queue).Href))
		v.showProtocols(queue, group)
		v.groupActivity(queue, group)
		v.showSettings(d)
	}
	if leasesMessages(d.Settings) || d.PendingReplays > 0 {
		v.openMessages(queue, group)
	}
	v.partitionTable(d)
}

func (v *visit) deleteGroup() error {
	// Without a queue, the API would delete the group in all of them.
	if v.param("queue") == "" || v.param("group") == "" {
		return refuse(http.StatusBadRequest, "Select a group on the page of consumer groups.")
	}
	if _, err := v.groupSettings(); err != nil {
		return err
	}

	_, err := v.client.DeleteGroup(v.ctx, v.param("group"), v.param("queue"), true)
	return err
}
