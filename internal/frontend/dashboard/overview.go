package dashboard

import (
	"fmt"

	"waggle/client"
)

// attentionSeconds is the lag or age that the overview reports.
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
	v.Stats = append([]stat{{"Queues", number(all.Queues).Text}}, countStats(all.Messages)...)
	s := v.section("Needs attention", "Area", "Finding").orElse("Nothing needs attention.", "")
	if all.Queues == 0 {
		s.orElse("There are no queues yet. Push a first message:", pushCommand)
	}
	v.clusterFindings(s)
	if all.StatsAge > attentionSeconds {
		s.add(badge("Stale", "warn"), link("The counts are "+seconds(all.StatsAge).Text+" old; check the leader's jobs", href("cluster")))
	}
	if all.Messages.DeadLetter > 0 {
		s.add(badge("Dead letters", "bad"), link(number(all.Messages.DeadLetter).Text+" to replay or delete", href("dead-letters")))
	}
	if timers, _ := v.client.TimerQueues(v.ctx, "", 1); timers.Dead > 0 { // fails where the feature is unavailable
		s.add(badge("Timers", "bad"), link(capped(timers.Dead, timers.MaxCount).Text+" could not be fired", href("timers")))
	}
	groups := v.groupsByLag()
	for _, g := range groups[:min(len(groups), 5)] {
		if g.MaxTimeLag >= attentionSeconds {
			s.add(badge("Lag", "warn"), link(fmt.Sprintf("%s is %s behind on %s", groupName(g.Name), seconds(g.MaxTimeLag).Text, g.Queue), groupLink(g.Queue, g.Name).Href))
		}
	}
	v.charts("")
	v.groupTable("Groups furthest behind", groups[:min(len(groups), 5)])
}

func countStats(c client.Counts) []stat {
	return []stat{{"Pending", number(c.Pending).Text}, {"In progress", number(c.Processing).Text}, {"Dead letters", number(c.DeadLetter).Text}}
}

func (v *visit) clusterFindings(s *section) {
	cluster, err := v.client.Cluster(v.ctx)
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
	orphans, err := v.client.OrphanedSpools(v.ctx)
	report(v.ok(err) && len(orphans) > 0, "A stopped broker may have left spooled messages; run waggle spool status")
	leader, err := v.client.Leader(v.ctx)
	v.ok(err)
	for _, j := range leader.Jobs {
		report(!j.Enabled || j.LastError != nil, "The job "+j.Name+choose(j.Enabled, " has failed", " is switched off"))
	}
	views := v.memberViews(cluster)
	for i, m := range cluster.Members {
		report(views[i].Spool != nil && views[i].Spool.Bytes > 0, m.Name+" has spooled messages")
		report(m.State == "suspect" || m.State == "dead", m.Name+" is "+m.State)
	}
	list, err := v.client.Connectors(v.ctx)
	v.permitted(err)
	for _, c := range list.Connectors {
		if isStuck(c) {
			s.add(badge("Connector", "bad"), link("The "+c.Kind+" "+c.Name+" is failing or delayed", href("connectors")))
		}
	}
}
