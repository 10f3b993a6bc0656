package dashboard_test

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

// agree checks that the lists and pages show the same figures and state for a queue's group g.
func (o operator) agree(queue, state string, pending, leased int) {
	o.Helper()
	row := fmt.Sprintf(` g %s (paused )?\w+ %s %d `, queue, state, pending)
	figures := fmt.Sprintf("Pending %d Processing %d ", pending, leased)

	assert.Contains(o, o.read("queues?search="+queue), fmt.Sprintf("per minute %d %d ", pending, leased))
	assert.Regexp(o, figures+".*"+row, o.read("queue?queue="+queue))
	assert.Regexp(o, row, o.read("groups?search="+queue))
	assert.Contains(o, o.read("group?group=g&queue="+queue), "State "+state+" "+figures)
}

func showsOnePendingFigure(o operator) {
	_, err := o.client.Push(o.Context(), []client.Item{{Queue: "unread"}, {Queue: "unread"}, {Queue: "unread"}})
	require.NoError(o, err)
	assert.Contains(o, o.read("queues?search=unread"), "per minute 3 0 0 1 ")
	assert.Contains(o, o.read("queue?queue=unread"), "Pending 3 ")
	assert.JSONEq(o, `{"queues":{}}`, o.asStranger("status/pending"))

	for _, mode := range []client.DeliveryMode{client.PerPartition, client.PerKey, client.PerMessage} {
		queue := "figure-" + string(mode)
		o.fill(queue, "g", mode, "p")
		o.agree(queue, "Keeping up", 3, 0)

		ack := o.pop(queue, "g").Messages[0].Ack()
		o.age(queue)
		o.agree(queue, "Behind", 3, 1)

		ack.Status = client.DeadLetter
		o.ack("g", ack)
		o.submit(200, "seek&group=g&queue="+queue, "to", "end")
		o.agree(queue, "Idle", 0, 0)

		o.submit(200, "replay-all&group=g&queue="+queue)
		o.agree(queue, "Keeping up", 1, 0)

		o.submit(200, "pause&queue="+queue)
		o.agree(queue, "Paused", 1, 0)
	}

	o.fill("maintained", "g", client.PerKey, "p")
	o.pop("maintained", "g")
	o.submit(200, "pop-maintenance&turn=on")
	o.agree("maintained", "Paused", 3, 1)
	assert.Regexp(o, `maintained +Paused +1 +1 +3 `, o.command("group", "list"))
	assert.Regexp(o, `maintained .* 3 +3 +1 `, o.command("queue", "list"))
	assert.Regexp(o, `pending +3 for group g`, o.command("queue", "describe", "maintained"))
	o.submit(200, "pop-maintenance&turn=off")
}

func excusesAJobThatSnoozes(o operator) {
	o.fill("snoozing", "g", client.PerKey, "p")
	ack := o.pop("snoozing", "g").Messages[0].Ack()
	o.age("snoozing")
	assert.Contains(o, o.read(""), "group g of queue snoozing has 3 messages")

	ack.Status, ack.DelayMs = client.Retry, new(time.Hour.Milliseconds())
	o.ack("g", ack)
	_, err := o.client.Pop(o.Context(), client.PopRequest{Queue: "snoozing", Group: "g", Delivery: client.PerKey})
	require.NoError(o, err)

	o.agree("snoozing", "Keeping up", 3, 0)
	assert.NotContains(o, o.read(""), "group g of queue snoozing")
	assert.Regexp(o, `snoozing +Keeping up +1 +1 +3 +0s `, o.command("group", "list"))

	groups, err := o.client.Admin().QueueGroups(o.Context(), "snoozing")
	require.NoError(o, err)
	assert.GreaterOrEqual(o, groups[0].MaxTimeLag, 3600.0)
	assert.Equal(o, "Stable", groups[0].State)
}
