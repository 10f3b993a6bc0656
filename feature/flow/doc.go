// Package flow runs stages of jobs in sequence, and keeps their outcomes for the next stage.
//
// # State
//
// A flow has a row, and so has each of its jobs. A job is waiting, with its message; running, with its place in a log;
// or ended, with its outcome. Three transactions change them, each under the flow's lock:
//
//   - Recording copies outcomes from the groups' history, and counts them. The last one of a stage makes the flow
//     ready, or ends it (outcomes.go).
//   - Starting appends the next stage's messages, on condition that the flow is still ready at the stage that was read.
//     A stage therefore starts once, however many brokers try (start.go).
//   - A replay of a dead letter makes its job run again. It is part of the replay's transaction, in package pg, and
//     raises the job's number of replays. An outcome that was read before that is not recorded.
//
// Flows are locked in the order of their refs, after every other lock.
//
// # Finding jobs that have ended
//
// No path that settles a job writes to a flow. The broker that has settled jobs is told their places, and examines them
// at once (flow.go). That is only a hint. The leader polls for running jobs that their groups have passed, which covers
// crashes, purges, seeks and deletions, and for flows that are ready (poll.go). It needs no fence.
//
// The poller forgets a job that is suspended. Whatever wakes or ends it marks its row as a replay does, under the lock
// of its group alone.
//
// A group's first job of a flow sets a flag in its row. From then on its rounds give those hints, and write history,
// which stays until the flow has copied it. Other groups do no extra work.
//
// # Children of cancelled jobs
//
// The round that cancels a job also stores a request for each flow that the job waits for. Its broker then cancels
// those flows and their jobs in batches, which goes on at every depth, and deletes the requests (children.go).
// While any flow exists, the leader's poll looks for requests that are left. If the flow has not been submitted yet, an
// empty cancelled one takes its ID, which makes the submission a duplicate.
package flow
