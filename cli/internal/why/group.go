package why

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"waggle/cli/internal/show"
	"waggle/internal/lib/readable"
)

func (f *Facts) groupPaused() Reason {
	d := f.delivery
	return Reason{
		Name: "group_paused", Messages: d.Pending,
		Text:   show.Group(d.Group) + " is paused: its pops return no messages.",
		Remedy: "Run `" + f.groupCommand("configure", "--no-paused") + "`.",
	}
}

// throttle replaces the reason "ready" if a limit of the group keeps consumers from the messages.
func (f *Facts) throttle(ready Reason) Reason {
	d := f.delivery
	limit := int64(d.Settings.MaxInFlight)

	if d.Open != nil && limit > 0 && d.Open.InFlight >= limit {
		return Reason{
			Name: "max_in_flight", Messages: ready.Messages, Partition: ready.Partition,
			Text: fmt.Sprintf("%s must wait: %s has %s leased, and maxInFlight is %d.",
				show.Messages(ready.Messages), show.Group(d.Group), show.Messages(d.Open.InFlight), limit),
			Remedy: "Each ack makes room for another message. `" + f.groupCommand("configure", "--max-in-flight N") +
				"` changes the limit, and 0 removes it.",
		}
	}

	// A bucket that is half empty is drained about as fast as it fills.
	rate := d.Settings.RatePerSecond
	if d.RateBalance == nil || *d.RateBalance >= max(rate/2, 1) {
		return ready
	}

	r := Reason{
		Name: "rate_limited", Messages: ready.Messages, Partition: ready.Partition,
		Text: fmt.Sprintf("%s must wait: ratePerSecond of %s is %s, so delivering them takes about %s.",
			show.Messages(ready.Messages), show.Group(d.Group), strconv.FormatFloat(rate, 'f', -1, 64),
			readable.Seconds(timeAtRate(float64(ready.Messages)-*d.RateBalance, rate))),
		Remedy: "`" + f.groupCommand("configure", "--rate N") + "` changes the limit, and 0 removes it.",
	}
	if *d.RateBalance < 1 {
		r.Until = new(d.At.Add(timeAtRate(1-*d.RateBalance, rate)))
	}
	return r
}

// timeAtRate returns how long the deliveries take, up to a century.
func timeAtRate(deliveries, perSecond float64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(math.Min(max(deliveries, 0)/perSecond, century.Seconds()) * float64(time.Second))
}

// blockedByLeases counts the messages that wait behind the leased ones of their partitions, and the leased partitions.
func (f *Facts) blockedByLeases() (blocked int64, leases int) {
	for i := range f.delivery.Partitions {
		if p := &f.delivery.Partitions[i]; p.Lease != nil {
			blocked += max(p.End-p.Lease.To, 0)
			leases++
		}
	}
	return blocked, leases
}

// idleConsumers suggests another mode to a group whose consumers wait while partition leases block messages.
func (f *Facts) idleConsumers() []Reason {
	d := f.delivery
	blocked, leases := f.blockedByLeases()
	waiting := max(f.parked, d.Consumers.ParkedHere)
	if blocked == 0 || waiting == 0 || f.paused() || d.PopsPaused || d.Subscription.Conflation {
		return nil
	}

	// The mode cannot change under a lease, and this reason arises only while there is one.
	change := "Run `" + f.groupCommand("configure", "--paused") + "`, wait until no message is leased, then run `" +
		f.groupCommand("configure", "--delivery key --no-paused") + "`, and pop with delivery=key."
	if f.isDestination() {
		change = "Set `delivery: key` for the destination in the connectors file, and reload it."
	}

	return []Reason{{
		Name: "idle_consumers", Messages: blocked,
		Text: fmt.Sprintf("a partition serves one consumer at a time, so some consumers have no work "+
			"(waiting long polls: %d, leased partitions: %d, messages behind those leases: %d).",
			waiting, leases, blocked),
		Remedy: "Key delivery keeps only each key in order, and message delivery keeps no order; both share " +
			"a partition among all consumers. " + change,
	}}
}

// withFilter adds the reason "filtered" if the group has a filter. Which messages it skipped is not recorded, so the
// reason comes last.
func (f *Facts) withFilter(reasons []Reason) []Reason {
	d := f.delivery
	if !d.Settings.Filters() {
		return reasons
	}

	removal := "`" + f.groupCommand("configure", "--topics '' --filter ''") + "` removes the filter."
	if f.isDestination() {
		removal = "To remove the filter, delete the destination's topics and filter from the connectors file, " +
			"and reload it."
	}

	return append(reasons, Reason{
		Name: "filtered",
		Text: show.Group(d.Group) + " receives only messages that match " + show.Filter(d.Settings) +
			". Other messages count as pending until a pop skips them, and then as consumed.",
		Remedy: removal + " Only a seek delivers messages that were skipped.",
	})
}
