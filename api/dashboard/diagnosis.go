package dashboard

import (
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/health"
)

// stateUnknown is the state of a group that does not exist yet, and is therefore in no list.
const stateUnknown = "Not started"

var stateTones = map[string]string{
	health.StateKeepingUp: "good", health.StateBehind: "warn", health.StatePaused: "warn",
}

// groupState judges a group whose oldest message has been due for the given time.
func groupState(d *client.Delivery, waited time.Duration) string {
	if d.Subscription == nil {
		return stateUnknown
	}
	paused := d.PopsPaused || d.Settings.Paused || d.Options["paused"] == true
	return health.Lag{Messages: d.Pending, Seconds: waited.Seconds()}.State(paused)
}

// stateBadge is groupState for a group in a list.
func (v *visit) stateBadge(g *client.GroupSummary) cell {
	if v.paused().isUnknown {
		return badge("Unknown", "")
	}

	paused := v.paused().all || v.paused().groupMark(g.Queue, g.Name) != ""
	state := health.Lag{Messages: g.TotalLag, Seconds: g.DueLag()}.State(paused)
	return badge(state, stateTones[state])
}

// longestWait returns for how long the group's oldest message has been due. The queue's own delay does not count.
func (v *visit) longestWait(d *client.Delivery) time.Duration {
	delayed, _ := d.Options["delayedProcessing"].(float64)
	buffered, _ := d.Options["windowBuffer"].(float64)
	held := time.Duration(max(delayed, buffered)) * time.Second

	longest := time.Duration(d.ReplayLagSeconds) * time.Second
	for i := range d.Partitions {
		if oldest := d.Partitions[i].OldestAt; oldest != nil {
			longest = max(longest, d.At.Sub(*oldest)-held)
		}
	}

	// Only the partitions with the largest backlog are listed, and the oldest message may be in another one.
	listed := len(d.Partitions)
	complete := int64(listed) >= d.PartitionCount || listed == 0 || d.Partitions[listed-1].Pending == 0
	if longest < health.MaxWait && complete {
		return longest
	}

	// Only the list of groups knows which of the old messages are due.
	for _, g := range v.groupsByLag(d.Queue) {
		switch {
		case g.Queue != d.Queue || g.Name != d.Group:
		case g.MaxDueLag != nil:
			return time.Duration(*g.MaxDueLag) * time.Second
		default:
			return max(longest, time.Duration(g.MaxTimeLag)*time.Second)
		}
	}
	return longest
}

// showReasons explains a group that is behind in full, and any other only where something is unusual.
func (v *visit) showReasons(state string, reasons []Reason) {
	title := "Notes"
	blocked := slices.ContainsFunc(reasons, func(r Reason) bool { return r.Blocks })
	switch {
	case state == health.StateBehind && blocked:
		title = "Why is this behind? Deliveries are blocked"
	case state == health.StateBehind:
		title = "Why is this behind?"
	default:
		reasons = slices.DeleteFunc(reasons, func(r Reason) bool { return r.Routine && !r.Blocks })
	}
	v.reasonTable(title, reasons)
}

func (v *visit) reasonTable(title string, reasons []Reason) {
	if len(reasons) == 0 {
		return
	}

	s := v.section(title, "Finding", "What to do")
	for _, r := range reasons {
		s.add(prose(localURL.Replace(r.Text)), prose(r.Remedy))
	}
}
