package jobinfo

// Reason says what removed a Dropped job. Clients of release 0.5.0 would not take a new state for final, so every way
// to lose a job is a reason of that one state. Reasons are stored.
type Reason string

// The reasons. ReasonRemoved stands for one of the four after it, if no record says which.
const (
	ReasonRemoved        Reason = "removed"
	ReasonRetention      Reason = "retention"
	ReasonSizeLimit      Reason = "size_limit"
	ReasonPurged         Reason = "purged"
	ReasonRecordsDeleted Reason = "records_deleted"
	ReasonCompacted      Reason = "compacted"
	ReasonSeek           Reason = "seek"
	ReasonFiltered       Reason = "filtered"
	ReasonQueueDeleted   Reason = "queue_deleted"
	ReasonTimerDead      Reason = "timer_dead"
	ReasonReplaced       Reason = "replaced"
)

var explanations = map[Reason]string{
	ReasonRemoved:        "its message was removed from the queue",
	ReasonRetention:      "it was older than the queue's retention or maximum wait",
	ReasonSizeLimit:      "the queue reached maxBytes and dropped its oldest messages",
	ReasonPurged:         "the queue was purged",
	ReasonRecordsDeleted: "a Kafka client deleted its record",
	ReasonCompacted:      "compaction removed its message",
	ReasonSeek:           "a seek moved the group past it",
	ReasonFiltered:       "the group's filter no longer matched it",
	ReasonQueueDeleted:   "the queue was deleted",
	ReasonTimerDead:      "its timer could not fire; fix the last error, then run `waggle timer retry`",
	ReasonReplaced:       "another timer replaced its timer",
}

// Explain returns the reason with its meaning. One of a later release is returned alone.
func (r Reason) Explain() string {
	if explanation, known := explanations[r]; known {
		return string(r) + ": " + explanation
	}
	return string(r)
}
