package dashboard

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"waggle/client"
)

// meshNode is a broker in the picture, linked to the responding broker at FromX and FromY.
type meshNode struct {
	X, Y, FromX, FromY int
	Name, Note, Class  string
	Leader             bool
}

func (v *visit) cluster() {
	c, err := v.client.Admin().Cluster(v.ctx)
	if !v.ok(err) {
		return
	}
	v.Stats = []stat{{"Leader", cmp.Or(c.Leader, &client.Leader{Name: "none"}).Name}, {"Registered brokers", number(c.Registered).Text}, {"Seen from", c.Self}}
	v.brokers(c)
	v.upgrade()
	v.maintenance()
	v.jobs()
}

func (v *visit) brokers(c client.Cluster) {
	s, views := v.section("Brokers", "Name", "State", "Version", "Frames", "Address", "#Spooled messages"), v.memberViews(c)
	place := func(i int) (x, y int) {
		sin, cos := math.Sincos(2 * math.Pi * float64(i) / float64(len(c.Members)))
		return 260 + int(190*sin), 110 - int(80*cos)
	}
	self := slices.IndexFunc(c.Members, func(m client.Member) bool { return m.Name == c.Self })
	for i, m := range c.Members {
		state := choose(m.Draining && m.State == "alive", "draining", m.State)
		node := meshNode{Name: shorten(m.Name, 20), Note: m.Version + ", " + state, Leader: m.Leader, Class: cmp.Or(map[string]string{"alive": "good", "dead": "bad"}[state], "warn")}
		node.X, node.Y = place(i)
		node.FromX, node.FromY = place(self)
		s.Mesh = append(s.Mesh, node)
		s.add(text(m.Name+choose(m.Leader, " (leader)", "")), badge(state, node.Class), text(m.Version), text(fmt.Sprint(m.Frames.Min, " to ", m.Frames.Max)), text(m.HTTP), spoolCell(views[i]))
	}
}

// memberViews asks each member for its own view, which includes its spool. That of an unreachable member is zero.
func (v *visit) memberViews(c client.Cluster) []client.Cluster {
	views := make([]client.Cluster, len(c.Members))
	var asking sync.WaitGroup
	for i, m := range c.Members {
		switch {
		case m.State == "dead" || m.State == "left" || m.HTTP == "":
		case m.Name == c.Self:
			views[i] = c
		default:
			asking.Go(func() {
				if peer, err := v.client.Admin().Member(m, time.Second); err == nil {
					views[i], _ = peer.Admin().Cluster(v.ctx)
				}
			})
		}
	}
	asking.Wait()
	return views
}

func spoolCell(view client.Cluster) cell {
	if view.Spool == nil {
		return cell{Text: choose(view.Self == "", "unknown", "no spool"), Class: "number"}
	}
	return number(view.Spool.PendingMessages)
}

type maintenanceModes struct{ MaintenanceMode, PopMaintenanceMode bool }

func (v *visit) maintenance() {
	modes, err := get[maintenanceModes](v, "system/maintenance")
	if !v.permitted(err) {
		return
	}
	s := v.section("Maintenance", "Switch", "State", "Action")
	add := func(label, action string, on bool) {
		s.add(text(label), choose(on, badge("on", "warn"), badge("off", "")), link(choose(on, "Turn off", "Turn on"), v.button(action, "turn", choose(on, "off", "on")).Href))
	}
	add("Spool all pushes", "push-maintenance", modes.MaintenanceMode)
	add("Pause all pops", "pop-maintenance", modes.PopMaintenanceMode)
}

func (v *visit) jobs() {
	leader, err := v.client.Admin().Leader(v.ctx)
	v.ok(err)
	s := v.section("Leader jobs", "Job", "State", "Last success", "Next run", "#Rows", "Last error")
	for _, j := range leader.Jobs {
		s.add(text(j.Name), choose(j.Enabled, badge("on", "good"), badge("off", "warn")),
			moment(j.LastSuccess), moment(j.NextDue), number(j.RowsDone),
			prose(*cmp.Or(j.LastError, new(""))))
	}
}
