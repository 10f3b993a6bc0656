package dashboard

import (
	"time"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/feature/audittrail"
)

// auditPeriods are the choices of the parameter "since".
var auditPeriods = []struct {
	label, name string
	age         time.Duration
}{
	{"All", "", 0},
	{"1 hour", "1h", time.Hour},
	{"24 hours", "24h", 24 * time.Hour},
	{"7 days", "7d", 7 * 24 * time.Hour},
}

func (v *visit) auditTrail() {
	query := client.AuditQuery{
		Queue:   v.filter("queue", "Queue"),
		Subject: v.filter("subject", "Subject"),
		Action:  v.filter("action", "Action"),
		After:   v.param("after"),
		Limit:   pageSize,
	}

	var periods []cell
	for _, period := range auditPeriods {
		choice := link(period.label, v.here("since", period.name, "after", ""))
		if v.param("since") == period.name {
			choice.Current = true
			query.MaxAge = period.age
		}
		periods = append(periods, choice)
	}

	page, err := v.client.Audit(v.ctx, query)
	if !v.ok(err) || len(page.Rows) == 0 && !v.found(exists.AuditedQueue(v.ctx, v.client, query.Queue)) {
		return
	}

	s := v.section("Newest first", "Time", "Subject", "From", "Action", "Queue", "Target", "Change")
	s.orElse("No administrative changes found.", "")
	s.Links = periods
	v.nextAfter(s, page.Truncated, page.NextAfter)
	for _, e := range page.Rows {
		at := text(moment(&e.Time).Text) // may wrap, to leave room for the change
		s.add(at, v.auditFilter("subject", e.Subject), text(e.Via+" "+audittrail.Origin(e)),
			v.auditFilter("action", e.Action), v.auditFilter("queue", e.Queue), text(e.Target),
			cell{Text: text(audittrail.Describe(e)).Text, Class: "mono"})
	}
}

// auditFilter links to the entries that share a value.
func (v *visit) auditFilter(name, value string) cell {
	if value == "" {
		return text("")
	}
	return link(value, v.here(name, value, "after", ""))
}
