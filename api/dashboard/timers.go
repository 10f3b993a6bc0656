package dashboard

import (
	"cmp"
	"net/http"
	"strconv"

	"waggle/api/frontend/exists"
	"waggle/client"
)

const timerCommand = "echo '{}' | waggle push reminders --delay 10m"

// capped marks a count that stopped at its limit.
func capped(n, limit int64) cell {
	c := number(n)
	c.Text += choose(n == limit, "+", "")
	return c
}

func timerState(t *client.Timer) cell {
	return choose(t.Dead, badge("dead", "bad"), choose(t.LastError != "", badge("retrying", "warn"), badge("waiting", "")))
}

func (v *visit) timers() {
	queue, onlyDead := v.filter("queue", "Queue"), v.param("state") == "dead"
	if queue == "" {
		v.timerQueues()
		return
	}
	list, err := choose(onlyDead, v.client.ListDeadTimers, v.client.ListTimers)(v.ctx, queue, v.param("after"), pageSize)
	if !v.ok(err) || len(list.Rows) == 0 && !v.found(exists.TimerQueue(v.ctx, v.client, queue)) {
		return
	}

	s := v.section("By key", "Key", "Due", "State", "Last error", "Action").orElse("No timers found. Schedule a message:", timerCommand)
	s.Links = []cell{
		{Text: "All", Href: v.here("state", "", "after", ""), Current: !onlyDead},
		{Text: "Dead", Href: v.here("state", "dead", "after", ""), Current: onlyDead},
	}
	v.nextAfter(s, list.Truncated, list.NextAfter)
	for _, t := range list.Rows {
		s.add(link(t.TimerKey, href("timer", "queue", queue, "key", t.TimerKey)), moment(&t.DeliverAt),
			timerState(&t), prose(t.LastError),
			v.button(choose(t.Dead, "retry-timer", "cancel-timer"), "queue", queue, "key", t.TimerKey))
	}
}

func (v *visit) timerQueues() {
	list, err := v.client.Admin().TimerQueues(v.ctx, v.param("after"), pageSize)
	v.ok(err)
	s := v.section("By queue", "Queue", "#Timers", "#Dead").orElse("No timers. Schedule a message:", timerCommand)
	v.nextAfter(s, list.Truncated, list.NextAfter)
	for _, q := range list.Rows {
		dead := capped(q.Dead, list.MaxCount)
		if q.Dead > 0 {
			dead.Class, dead.Href = "number bad", href("timers", "queue", q.Queue, "state", "dead")
		}
		s.add(link(q.Queue, href("timers", "queue", q.Queue)), capped(q.Timers, list.MaxCount), dead)
	}
}

var errNoTimer = refuse(http.StatusNotFound, "The timer has already fired or been cancelled.")

func (v *visit) findTimer() (*client.Timer, error) {
	t, err := v.client.Timer(v.ctx, v.param("queue"), v.param("key"))
	if t == nil {
		return nil, cmp.Or(err, errNoTimer)
	}
	return t, err
}

func (v *visit) timer() {
	t, err := v.findTimer()
	if !v.ok(err) {
		return
	}
	v.Title, v.Subtitle = shorten(t.TimerKey, 300), "Timer for "+t.Queue
	for _, action := range choose(t.Dead, []string{"retry-timer", "cancel-timer"}, []string{"cancel-timer"}) {
		v.Buttons = append(v.Buttons, v.button(action, "queue", t.Queue, "key", t.TimerKey, "back", href("timers", "queue", t.Queue)))
	}
	if t.PayloadZstd {
		v.section("Payload").Empty = "It is compressed; `waggle timer get QUEUE KEY --json` prints it as base64."
	} else {
		v.showPayload(t.Payload, t.Wire)
	}
	s := v.section("Metadata", "Field", "Value")
	s.add(text("State"), timerState(t))
	if t.LastError != "" {
		s.add(text("Last error"), prose(t.LastError))
	}
	fields := []stat{
		{"Due", moment(&t.DeliverAt).Text},
		{"Failed attempts", strconv.Itoa(t.Attempts)},
		{"Message ID", t.MessageID},
		{"Transaction ID", t.TransactionID},
		{"Partition", t.Partition},
	}
	s.addMessageFields(fields, t.Key, t.Headers, t.Wire)
}

func (v *visit) cancelTimer() error {
	results, err := v.client.Timers(v.ctx, client.TimerCancel(v.param("queue"), v.param("key")))
	if err == nil && !results[0].OK {
		return errNoTimer
	}
	return err
}

// retryTimer refuses a live timer, which could fire before it is scheduled again and so be delivered twice.
func (v *visit) retryTimer() error {
	t, err := v.findTimer()
	if err != nil || !t.Dead {
		return cmp.Or(err, refuse(http.StatusConflict, "The timer is not dead and will fire by itself."))
	}
	return errorOf(v.client.Timers(v.ctx, t.Reschedule()))
}
