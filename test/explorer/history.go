package explorer

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"time"

	"waggle/client"
)

// moment is the time since the round began, by the explorer's own clock.
type moment = time.Duration

// never ends a request whose outcome is unknown: a frozen broker can still carry it out later.
const never moment = math.MaxInt64

type span struct{ begin, end moment }

// history is what the clients of one sequence have done and seen. The properties are functions of it.
type history struct {
	jobs    []*job
	flows   []*flow
	permits []*permit
	copies  []copied
	// counter is a value in the key-value store. Of the increments that were tried, some were confirmed.
	counter struct{ tried, confirmed, final int }
	// duplicateTicks has the ticks of a cron task whose first attempt was told that its flow exists.
	duplicateTicks []string
	// limitRemovals has the results of `waggle task unlimit` that no earlier step can have disturbed.
	limitRemovals []limitRemoval
	limits        limitHistory
	// reportedCompletions is the sum of the activity of the tasks that run jobs, at the end.
	reportedCompletions int64
	// hasOtherGroup says that the queue may have a second group.
	hasOtherGroup bool
	// keepsOrder is false for a consumer that may receive a key's messages in any order.
	keepsOrder bool
	// keepsIdentity says that all brokers of the round keep a job's identity in a replay.
	keepsIdentity bool
	// removesCompleted says that retention may have removed messages which no job needs any more.
	removesCompleted bool
	// hasShortHistory says that the group may have forgotten how a job ended.
	hasShortHistory bool
}

// outcome is what a sender was told.
type outcome int

const (
	unknown outcome = iota
	accepted
	// refused also stands for a duplicate and for a rollback: the job must never run.
	refused
)

// job is one message. Its payload has its marker.
type job struct {
	marker string
	// work is the name of the row that sent it.
	work    string
	handler *row
	key     string
	// odd jobs are those that filters reject.
	odd bool
	// customer is the value that the shared limit counts. isOfOtherTask is false for the jobs of "run".
	customer      string
	isOfOtherTask bool

	sent    span
	outcome outcome
	// late jobs reach the log after their send has ended, through a timer, the outbox, a flow or a spool.
	late, spooled bool
	// resent jobs rely on deduplication.
	resent bool
	// ticking jobs are the payload of a schedule, which any number of messages may have.
	ticking bool
	// elsewhere jobs are in another queue than the one that the sequence administers.
	elsewhere bool
	// unique jobs all have the same unique value.
	unique bool
	// tagged jobs have a tag of their own. listed is what a list by that tag shows at the end, or nil.
	tagged bool
	listed []client.ListedJob
	// flow is nil unless the job belongs to one. A job's handler submits child, if that is set.
	flow, child *flow
	// course is nil unless the job has steps.
	course *course
	// ref is nil if the sender has no handle.
	ref *client.JobRef
	// handle is its string, for the job of a task.
	handle string
	// cancelled is when a broker said that the job will not start, or 0.
	cancelled moment

	runs []*run

	// isDeadLetter and status are read at the end. The status is nil if there is none to ask for.
	isDeadLetter bool
	status       *client.JobStatus
}

// run is one delivery to a handler.
type run struct {
	// messageID is the same for all deliveries of a stored message.
	messageID string
	// transactionID is empty if the protocol does not show it.
	transactionID string
	// idempotencyKey is empty unless the handler is a task's. isCopy says that a replay has appended its message.
	idempotencyKey string
	isCopy         bool
	// asked is when the consumer sent its pop, or 0 if a library has done that.
	asked, began moment
	verdict      verdict
	// confirmed is when a broker accepted the completion, or 0.
	confirmed moment
	// settled is when a broker said that the message will not come again, or 0. It may have ended in another way.
	settled moment
}

// flow is a submitted flow, and its report at the end.
type flow struct {
	id        string
	continues bool
	stages    [][]*job
	// parent is the job that waits for the flow, or nil. hasOtherID says that the flow's jobs have run under two IDs.
	parent     *job
	hasOtherID bool
	// report is nil if the flow was not found. outcomes has its jobs by marker.
	report   *client.Flow
	outcomes map[string]client.FlowJob
}

// copied is a successful `waggle copy`, with the markers that the group received at the target.
type copied struct {
	span
	markers map[string]bool
}

// A marker has the numbers of its sequence and of its job. A letter after it tells a payload, a result, and the values
// of a step and a signal apart.
var markerPattern = regexp.MustCompile(`(zq\d{3}n\d{3})[prsv]`)

func markerOf(sequence, job int) string { return fmt.Sprintf("zq%03dn%03d", sequence, job) }

// markerIn returns an empty string if the data has none.
func markerIn(data []byte) string {
	match := markerPattern.FindSubmatch(data)
	if match == nil {
		return ""
	}
	return string(match[1])
}

func (j *job) payloadMarker() string { return j.marker + "p" }
func (j *job) result() string        { return j.marker + "r" }
func (j *job) stepMarker() string    { return j.marker + "s" }
func (j *job) signalMarker() string  { return j.marker + "v" }

// completion returns the first run that completed the job, or nil.
func (j *job) completion() *run {
	return firstOf(j.runs, func(r *run) bool { return r.verdict.completes() })
}

// confirmation returns the first run whose completion a broker has accepted, or nil.
func (j *job) confirmation() *run {
	return firstOf(j.runs, func(r *run) bool { return r.confirmed > 0 })
}

// predecessors returns the jobs of the stage before this job's.
func (j *job) predecessors() []*job {
	if j.flow == nil {
		return nil
	}
	stage := slices.IndexFunc(j.flow.stages, func(jobs []*job) bool { return slices.Contains(jobs, j) })
	if stage == 0 {
		return nil
	}
	return j.flow.stages[stage-1]
}

func (h *history) find(marker string) *job {
	return firstOf(h.jobs, func(j *job) bool { return j.marker == marker })
}

func firstOf[T any](all []*T, matches func(*T) bool) *T {
	index := slices.IndexFunc(all, matches)
	if index < 0 {
		return nil
	}
	return all[index]
}

func lastOf[T any](all []*T, matches func(*T) bool) *T {
	for _, element := range slices.Backward(all) {
		if matches(element) {
			return element
		}
	}
	return nil
}
