package dashboard

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"waggle/client"
	"waggle/internal/lib/readable"
)

var openBadges = map[client.OpenState]cell{
	client.OpenLeased:    badge("leased", "blue"),
	client.OpenRetryWait: badge("waits for retry", "warn"),
	client.OpenBehindKey: badge("behind its key", ""),
	client.OpenReady:     badge("ready", "good"),
	client.OpenCancelled: badge("cancelled", ""),
}

// openMessages adds a page of the group's open messages.
func (v *visit) openMessages(queue, group string) {
	page, err := v.client.Admin().OpenMessages(v.ctx, client.OpenMessageQuery{
		Queue: queue, Group: group, State: client.OpenState(v.param("state")), After: v.param("after"), Limit: pageSize,
	})
	if !v.ok(err) {
		return
	}

	s := v.section("Open messages",
		"Partition", "#Offset", "Task", "Key", "State", "#Attempt", "Until", "Last error", "Actions").
		orElse("None. A message is open from when the group reads it until it is completed or dead-lettered.", "")
	v.stateLinks(s, page.Counts)
	v.nextAfter(s, page.NextAfter != "", page.NextAfter)

	slices.SortStableFunc(page.Messages, func(a, b client.OpenMessage) int {
		return readable.Compare(a.Partition, b.Partition)
	})
	for i := range page.Messages {
		m := &page.Messages[i]
		offset := number(m.Offset)
		if m.ID != "" {
			offset.Href = href("message", "partitionId", m.PartitionID, "id", m.ID, "transactionId", m.TransactionID)
		}
		until := text(moment(cmp.Or(m.LeaseExpiresAt, m.RetryAt)).Text) // may wrap, to leave room for the error
		if m.BehindOffset != nil {
			until = text("after offset " + number(*m.BehindOffset).Text)
		}

		state := openBadges[m.State]
		if m.Cancelling && m.State == client.OpenLeased {
			state = cancellingBadge
		}
		if m.Replayed {
			state.Text += " (replayed)"
		}
		var actions cell
		if page.Delivery != client.PerPartition {
			actions = v.openActions(queue, group, m)
		}

		key := choose(m.ReadError == "", shorten(openKeyText(m), 200), "("+m.ReadError+")")
		s.add(text(m.Partition), offset, text(visible(shorten(m.Task, 200))), text(key), state, number(m.Attempt),
			until, text(errorLine(m.LastError)), actions)
	}
	s.omitIfEmpty("Task")
}

// stateLinks filter the list by state.
func (v *visit) stateLinks(s *section, counts client.OpenCounts) {
	add := func(label string, state client.OpenState, count int64) {
		filter := link(label+" "+number(count).Text, v.here("state", string(state), "after", ""))
		filter.Current = v.param("state") == string(state)
		s.Links = append(s.Links, filter)
	}

	add("All", "", counts.Leased+counts.RetryWait+counts.BehindKey+counts.Ready)
	add("Leased", client.OpenLeased, counts.Leased)
	add("Waiting for retry", client.OpenRetryWait, counts.RetryWait)
	add("Behind their key", client.OpenBehindKey, counts.BehindKey)
	add("Ready", client.OpenReady, counts.Ready)
}

func (v *visit) openActions(queue, group string, m *client.OpenMessage) (all cell) {
	target := []string{"queue", queue, "group", group, "partition", m.Partition, "offset", fmt.Sprint(m.Offset)}
	all.Cells = []cell{jobLink(target, m.PartitionID, m.ID, m.TransactionID)}
	if m.Cancelling || m.State == client.OpenCancelled {
		return all
	}

	if m.State == client.OpenRetryWait {
		all.Cells = append(all.Cells, v.button("retry-message", target...))
	}
	all.Cells = append(all.Cells, v.button("dead-letter-message", target...))
	return all
}

func (v *visit) actOnMessage(act func(context.Context, client.OpenMessageRef) error) error {
	offset, err := strconv.ParseInt(v.param("offset"), 10, 64)
	if err != nil {
		return refuse(http.StatusBadRequest, "Select a message on the group's page.")
	}

	return act(v.ctx, client.OpenMessageRef{
		Queue: v.param("queue"), Group: v.param("group"), Partition: v.param("partition"), Offset: offset,
	})
}
