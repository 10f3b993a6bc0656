package dashboard

import (
	"fmt"

	"waggle/client"
)

func (v *visit) nextAfter(s *section, more bool, after string) {
	if more {
		s.Links = []cell{link("Next", v.here("after", after))}
	}
}

func (v *visit) timers() {
	const command = "echo '{}' | waggle push reminders --delay 10m"
	queue := v.filter("queue", "Queue")
	if queue == "" {
		queues, err := v.client.Queues(v.ctx)
		v.ok(err)
		s := v.section("Choose a queue, or enter one that does not exist yet", "Queue").orElse("Schedule a message:", command)
		for _, q := range paged(v, s, queues) {
			s.add(link(q.Name, href("timers", "queue", q.Name)))
		}
		return
	}
	list, err := v.client.ListTimers(v.ctx, queue, v.param("after"), pageSize)
	v.ok(err)
	s := v.section("By key", "Key", "Due", "State", "Last error", "Action").orElse("No timers. Schedule a message:", command)
	v.nextAfter(s, list.Truncated, list.NextAfter)
	for _, t := range list.Rows {
		s.add(text(t.TimerKey), moment(&t.DeliverAt), choose(t.Dead, badge("dead", "bad"), badge("waiting", "")), text(t.LastError), v.button("cancel-timer", "queue", queue, "key", t.TimerKey))
	}
}

func (v *visit) schedules() {
	list, err := v.client.Schedules(v.ctx)
	v.ok(err)
	s := v.section("By name", "Name", "Expression", "Time zone", "Queue", "Last run", "Next run", "Action").orElse("No schedules. To create one:", "waggle schedule put --help")
	for _, c := range paged(v, s, list) {
		s.add(text(c.Name), preview([]byte(c.Cron)), text(c.Timezone), queueLink(c.Queue), moment(&c.LastAt),
			choose(c.Paused, badge("paused", "warn"), moment(&c.NextAt)), v.button("run-schedule", "name", c.Name))
	}
}

func (v *visit) keyValues() {
	const command = "waggle kv put settings limit 10"
	namespace, prefix := v.filter("namespace", "Namespace"), v.filter("prefix", "Key prefix")
	if namespace == "" {
		list, err := v.client.KVNamespaces(v.ctx)
		v.ok(err)
		s := v.section("Namespaces", "Name", "#Keys").orElse("No keys. To store one:", command)
		for _, n := range paged(v, s, list) {
			s.add(link(n.Namespace, href("kv", "namespace", n.Namespace)), number(n.Keys))
		}
		return
	}
	list, err := v.client.KVList(v.ctx, namespace, client.KVRange{Prefix: prefix, After: v.param("after"), Limit: pageSize})
	v.ok(err)
	s := v.section("Keys", "Key", "Value", "Version", "Updated", "Expires").orElse("No keys found. To store one:", command)
	v.nextAfter(s, list.Truncated, list.NextAfter)
	for _, e := range list.Rows {
		s.add(text(e.Key), preview(e.Value), preview(fmt.Append(nil, e.Version)), moment(&e.UpdatedAt), moment(&e.ExpiresAt))
	}
}

func (v *visit) ephemeral() {
	list, err := v.client.EphemeralQueues(v.ctx)
	v.ok(err)
	s := v.section("In memory", "Name", "When full", "#Depth", "#Bytes", "#Partitions", "#Groups").orElse("No ephemeral queues. A push creates one:", `waggle ephemeral push presence '{"user":7}'`)
	for _, q := range paged(v, s, list) {
		s.add(text(q.Queue), text(q.Options.Policy), number(q.Depth), number(q.Bytes), number(q.Partitions), number(q.Groups))
	}
}

func isStuck(c client.Connector) bool {
	return c.LastError != "" || c.FailedRows > 0 || c.OldestSeconds > attentionSeconds
}

func (v *visit) connectors() {
	list, err := v.client.Connectors(v.ctx)
	v.ok(err)
	outboxes := v.section("Outboxes", "Name", "Table", "State", "#Oldest row", "#Failed rows", "Last error")
	others := v.section("Sources and destinations on this broker", "Name", "Type", "Queue or table", "State", "#Messages", "Last error").
		orElse("None is configured. List them in a file:", "waggle serve --connectors connectors.yml")
	for _, c := range list.Connectors {
		state := choose(isStuck(c), badge("needs attention", "bad"), badge("ok", "good"))
		if c.Kind != "outbox" {
			others.add(text(c.Name), text(c.Type+" "+c.Kind), text(c.Target), state, number(c.Messages), text(c.LastError))
		} else if outboxes.add(text(c.Name), text(c.Target), state, seconds(c.OldestSeconds), number(c.FailedRows), text(c.LastError)); c.FailedRows > 0 {
			v.failedRows(c.Name)
		}
	}
}

func (v *visit) failedRows(outbox string) {
	rows, err := v.client.FailedOutboxRows(v.ctx, outbox)
	if !v.permitted(err) {
		return
	}
	s := v.section("Failed rows of "+outbox, "ID", "Topic", "Error")
	s.Links = []cell{v.button("retry-outbox", "name", outbox)}
	for _, r := range paged(v, s, rows) {
		s.add(text(r.ID), text(r.Topic), text(r.Error))
	}
}
