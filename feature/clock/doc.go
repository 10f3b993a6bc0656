// Package clock notices steps of the database's clock, and limits their effects. It runs on the leader.
//
// # Detection
//
// The leader compares the database's clock with its own monotonic clock every few seconds (monitor.go, step.go). It
// also looks for stored times that lie in the future: the brokers' heartbeats, and the time that a broker stores when a
// request shows it a step forward. That finds a step back which the leader did not see, because it was corrected too
// soon or while no broker ran. The last step is one row of waggle.setting, so a new leader continues the work.
//
// # After a step back
//
// A deadline that was computed from a duration is stored with its stamp, the time of that moment. If
// the stamp lies in the future, the wait began before the step. The leader ends it once its whole duration has passed
// since the step (repair.go). So no wait is shortened, and a time that a user named, which has no stamp, stays. Nothing
// is changed until it is overdue, so a clock that is behind for a moment does not make long waits end early.
//
// Append times are never changed; see broker/internal/holdback and feature/sizelimit/sighting. Every time
// column of the schema declares its rule in columns_test.go.
//
// # After a step forward
//
// Deadlines pass early, before any broker can know. But the jobs that delete by age first ask the Monitor, which holds
// them for up to an hour, so that the clock can be corrected before data is lost.
//
// deleteByAge in node/campaign.go lists those jobs.
package clock
