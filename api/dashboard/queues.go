package dashboard

import (
	"cmp"
	"errors"
	"slices"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/domain/ineffective"
)

const pushCommand = `echo '{"hello":"world"}' | waggle push orders`

// queueRow is a queue in the list.
type queueRow struct {
	*client.QueueSummary
	deadLetters int64
}

var queueColumns = map[string]func(queueRow) int64{
	"Pending":      func(q queueRow) int64 { return q.Messages.Pending },
	"Processing":   func(q queueRow) int64 { return q.Messages.Processing },
	"Dead letters": func(q queueRow) int64 { return q.deadLetters },
	"Partitions":   func(q queueRow) int64 { return q.Partitions },
	"Size":         func(q queueRow) int64 { return cmp.Or(q.StoredBytes, q.RetainedBytes) },
	"Name":         func(queueRow) int64 { return 0 },
}

// findQueues returns the queues whose names contain the search text.
func findQueues(queues []client.QueueSummary, letters deadLetterCounts, search string) []queueRow {
	var rows []queueRow
	for i := range queues {
		if q := &queues[i]; matches(q.Name, search) {
			rows = append(rows, queueRow{QueueSummary: q, deadLetters: letters.Queues[q.Name]})
		}
	}
	return rows
}

func (v *visit) queues() {
	search := v.filter("search", "Name contains")
	v.Buttons = []cell{v.button("create-queue"), v.button("push")}
	all, err := v.client.Queues(v.ctx)
	if !v.ok(err) {
		return
	}
	pending := v.measurePending()
	v.Subtitle = pending.note
	for i := range all {
		pending.update(&all[i])
	}
	letters := v.countDeadLetters()
	queues := findQueues(all, letters, search)

	order := choose(queueColumns[v.param("sort")] != nil, v.param("sort"), "Name")
	key := queueColumns[order]
	slices.SortFunc(queues, func(a, b queueRow) int {
		return cmp.Or(cmp.Compare(key(b), key(a)), cmp.Compare(a.Name, b.Name))
	})

	s := v.section(number(len(queues)).Text+" found"+letters.note+". Sizes are "+v.statisticsAge(),
		"Name", "Pushes, last hour", "#Pending", "#Processing", "#Dead letters", "#Partitions", "#Size").
		orElse("A push creates its queue:", pushCommand)
	if search != "" {
		s.orElse("No queue has this text in its name.", "")
	}
	for i, column := range s.Head {
		if queueColumns[column.Text] != nil {
			s.Head[i].Href, s.Head[i].Current = v.here("sort", column.Text, "offset", ""), column.Text == order
		}
	}

	var names []string
	queues = paged(v, s, queues)
	for _, q := range queues {
		names = append(names, q.Name)
	}
	for i, spark := range v.sparklines(names) {
		q := queues[i]
		s.add(queueLink(q.Name), spark, number(q.Messages.Pending), number(q.Messages.Processing), letters.cell(q.Name),
			number(q.Partitions), queueSize(q.QueueSummary))
	}
}

// manyPartitions is where the queue page leaves the partitions to the group page: each reads all of them.
const manyPartitions = 10_000

// briefly returns a queue's options and its number of partitions.
func (v *visit) briefly(queue string) (*client.Delivery, error) {
	return get[*client.Delivery](v, "status/delivery", "queue", queue, "brief", "true")
}

func (v *visit) queue() {
	name, slowest := v.param("queue"), client.GroupSummary{Name: queueMode}
	d, err := v.briefly(name)
	if errors.Is(err, client.ErrNotFound) && !v.found(exists.Queue(v.ctx, v.client, name)) || !v.ok(err) {
		return
	}
	groups := v.groupsByLag(name)
	if v.Error != "" {
		return
	}
	if len(groups) > 0 {
		slowest = slices.MaxFunc(groups, func(a, b client.GroupSummary) int {
			return cmp.Or(cmp.Compare(a.TotalLag, b.TotalLag), cmp.Compare(b.Name, a.Name))
		})
	}
	measured := d.PartitionCount <= manyPartitions || len(groups) == 0
	if measured {
		if d, err = v.client.Delivery(v.ctx, client.DeliveryQuery{Queue: name, Group: slowest.Name}); !v.ok(err) {
			return
		}
	}
	if len(groups) > 0 {
		d.Pending = slowest.TotalLag // as in the table of groups, which was read a moment earlier
	}
	paused := d.Options["paused"] == true
	v.Title, v.Subtitle = name, "Queue"+v.lagNote
	v.Stats = []stat{
		{"State", choose(paused || d.PopsPaused, "Paused", "Active")},
		{"Pending", number(d.Pending).Text},
		{"Processing", choose(measured, number(min(d.Processing, d.Pending)).Text, "–")},
		{"Partitions", number(d.PartitionCount).Text},
		{"Groups", number(len(groups)).Text},
	}
	v.Buttons = []cell{
		link("Messages", href("messages", "queue", name)),
		link("Dead letters", href("dead-letters", "queue", name)),
	}
	for _, action := range []string{"push", "options", choose(paused, "resume", "pause"), "purge"} {
		v.Buttons = append(v.Buttons, v.button(action, "queue", name))
	}
	v.Buttons = append(v.Buttons, v.button("delete-queue", "queue", name, "back", href("queues")))
	if d.Options["compaction"] == true {
		v.Buttons = slices.Insert(v.Buttons, 1, link("Look up a key", href("latest", "queue", name)))
	}
	if slices.ContainsFunc(groups, func(g client.GroupSummary) bool { return g.Name == sqsGroup }) {
		v.showProtocols(name, sqsGroup)
	}
	v.showWarnings(ineffective.QueueOptions(d.Options, nil))
	v.charts(name)
	v.groupTable("Consumer groups", groups)
	v.showSize(name)
	if measured {
		v.partitionTable(d)
	} else {
		s := v.section("Partitions").
			orElse("Each group's page lists the partitions in which it is furthest behind.", "")
		s.Links = []cell{groupLink(name, slowest.Name)}
	}
}
