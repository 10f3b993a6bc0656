package pgconnect

const (
	BusyRequests = busyRequests
	BusyTrims    = busyTrims
)

// ManualTrim stops the group's timers, and returns the function that they would call.
func (g *Group) ManualTrim() func() {
	g.stop()
	g.running.Wait()
	return g.trim
}
