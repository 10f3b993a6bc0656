package dashboard

import (
	"errors"

	"waggle/client"
	"waggle/internal/domain/health"
)

// attentionSeconds is the age of the counts that the overview reports.
const attentionSeconds = 60

type totals struct {
	Queues   int64
	Messages client.Counts
	StatsAge float64
}

func (v *visit) overview() {
	all, err := get[totals](v, "resources/totals")
	if !v.ok(err) {
		return
	}
	pending := v.measurePending()
	v.Subtitle = pending.note
	v.Stats = append([]stat{{"Queues", number(all.Queues).Text}}, countStats(pending.total(all.Messages))...)
	s := v.section("Needs attention", "Area", "Finding").orElse("Nothing needs attention.", "")
	if all.Queues == 0 {
		none := choose(v.token == "", "There are no queues yet.", "There are no queues that you may inspect.")
		s.orElse(none+" Push a first message:", pushCommand)
	}
	v.clusterFindings(s)
	if all.StatsAge > attentionSeconds {
		s.add(badge("Stale", "warn"),
			link("The counts are "+seconds(all.StatsAge).Text+" old; check the leader's jobs", href("cluster")))
	}
	addFinding(s, badge("Dead letters", "bad"), health.DeadLetters(nil, all.Messages.DeadLetter), href("dead-letters"))
	timers, err := v.client.Admin().TimerQueues(v.ctx, "", 1)
	v.available(err)
	dead := health.DeadTimers{Count: timers.Dead, MaxCount: timers.MaxCount}
	addFinding(s, badge("Timers", "bad"), dead.Check(), href("timers"))
	v.taskFindings(s)
	groups := v.groupsByLag("")
	for _, g := range groups[:min(len(groups), 5)] {
		addFinding(s, v.stateBadge(&g), checkLag(g), groupLink(g.Queue, g.Name).Href)
	}
	s.Title += v.lagNote
	v.charts("")
	v.groupTable("Groups furthest behind", groups[:min(len(groups), 5)])
}

// addFinding adds a row that links to the target, unless the finding is nil.
func addFinding(s *section, area cell, finding *health.Finding, target string) {
	if finding != nil {
		summary := link(finding.Summary, target)
		summary.Prose = true
		s.add(area, summary)
	}
}

// checkLag returns nil if the group keeps up.
func checkLag(g client.GroupSummary) *health.Finding {
	group := health.Group{Queue: g.Queue, Name: groupName(g.Name)}
	return health.Lag{Group: group, Messages: g.TotalLag, Seconds: g.DueLag()}.Check(health.MaxWait)
}

// checkSpool returns the problems of a broker's spool, which may be nil.
func checkSpool(broker string, s *client.SpoolStatus) []*health.Finding {
	if s == nil {
		return nil
	}
	state := health.Spool{
		Maintenance: s.Maintenance, WriteFailed: !s.Healthy, PendingMessages: s.PendingMessages,
		KeptFiles: s.KeptFiles, FailedMessages: s.FailedMessages, Bytes: s.Bytes, LimitBytes: s.LimitBytes,
	}
	return state.Check(broker)
}

func countStats(c client.Counts) []stat {
	return []stat{
		{"Pending", number(c.Pending).Text},
		{"Processing", number(c.Processing).Text},
		{"Dead letters", number(c.DeadLetter).Text},
	}
}

func (v *visit) clusterFindings(s *section) {
	cluster, err := v.client.Admin().Cluster(v.ctx)
	if errors.Is(err, client.ErrForbidden) && s.Command == "" {
		s.Empty = "Nothing needs attention in the queues that you may inspect. You may not see the cluster."
	}
	if !v.permitted(err) {
		return
	}
	report := func(holds bool, finding string) {
		if holds {
			s.add(badge("Cluster", "bad"), link(finding, href("cluster")))
		}
	}
	report(cluster.Leader == nil, "There is no leader, so timers, outboxes and retention wait")
	modes, err := get[maintenanceModes](v, "system/maintenance")
	report(v.permitted(err) && modes.PopMaintenanceMode, "All pops are paused")
	report(modes.MaintenanceMode || cluster.Spool != nil && cluster.Spool.Maintenance, "All pushes go to the spools")
	orphans, err := v.client.Admin().OrphanedSpools(v.ctx)
	v.ok(err)
	for _, o := range orphans[:min(len(orphans), 5)] {
		addFinding(s, badge("Cluster", "bad"), health.OrphanedSpool(o.Broker, o.Path), href("cluster"))
	}
	leader, err := v.client.Admin().Leader(v.ctx)
	v.ok(err)
	for _, j := range leader.Jobs {
		report(!j.Enabled || j.LastError != nil, "The job "+j.Name+choose(j.Enabled, " has failed", " is switched off"))
	}
	views := v.memberViews(cluster)
	for i, m := range cluster.Members {
		for _, finding := range checkSpool(m.Name, views[i].Spool) {
			addFinding(s, badge("Cluster", "bad"), finding, href("cluster"))
		}
		report(m.State == "suspect" || m.State == "dead", m.Name+" is "+m.State)
		isSilent := m.State == "alive" && m.HTTP != "" && views[i].Self == ""
		report(isSilent, m.Name+" did not respond, so the state of its spool is unknown")
	}
	list, err := v.client.Admin().Connectors(v.ctx)
	v.permitted(err)
	for _, c := range list.Connectors {
		addFinding(s, badge("Connector", "bad"), checkConnector(c), href("connectors"))
	}
}
