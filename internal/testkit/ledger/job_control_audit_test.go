package ledger

import (
	"testing"

	"waggle/client"
)

var controlled = JobGroup{Delivery: client.PerKey, Controlled: true}

// cancelled adds a cancellation of a0 that took a millisecond.
func (h *jobHistory) cancelled(sent int, state client.JobState) {
	h.cancels = append(h.cancels, jobCancel{span: during(sent, sent+1), job: a0, state: state})
}

// ended sets the final status of a0. The lease of its result may be empty.
func (h *jobHistory) ended(state client.JobState, lease string) {
	h.stored[a0] = a0.String()
	h.endings = map[job]jobEnding{a0: {state: state, result: receipt{Job: a0, Lease: lease}}}
}

func TestJobAuditFindsCancelledJobsThatRan(t *testing.T) {
	requireViolations(t, controlled, map[string]func(*jobHistory){
		"the response was lost": func(h *jobHistory) {
			h.cancelled(0, "")
			h.cancelled(5, client.JobSettled)
			h.ended(client.JobCancelled, "")
		},
		"a completed ack wins": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(10)
			h.cancelled(5, client.JobCancelling)
			h.ended(client.JobCompleted, "0")
		},
		"a waiting pop gets it => ran after its cancel": func(h *jobHistory) {
			h.cancelled(5, client.JobCancelled)
			h.popped(during(0, 10), a0)
			h.ended(client.JobCancelled, "")
		},
		"it is retried for a waiting pop => ran after its cancel": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(10, a0, client.Retry, applied)
			h.cancelled(5, client.JobCancelling)
			h.popped(during(2, 20), a0).completed(30)
			h.ended(client.JobCompleted, "1")
		},
		"a later pop gets it => ran after its cancel": func(h *jobHistory) {
			h.cancelled(5, client.JobCancelling)
			h.popped(during(10, 11), a0)
			h.ended(client.JobCancelled, "")
		},
		"it is dead-lettered => wrong state": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(10, a0, client.DeadLetter, applied).deadLettered = true
			h.cancelled(5, client.JobCancelling)
			h.deadLetters = []job{a0}
			h.ended(client.JobDeadLettered, "")
		},
		"no client cancelled it => lost": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(10, a0, client.Completed, unknown)
			h.ended(client.JobCancelled, "")
		},
	})
}

func TestJobAuditFindsLostResults(t *testing.T) {
	requireViolations(t, controlled, map[string]func(*jobHistory){
		"no history => lost, wrong result": func(h *jobHistory) {
			h.popped(during(0, 1), a0).completed(10)
			h.ended(client.JobSettled, "")
		},
		"no result after a lost response => wrong result": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(10, a0, client.Completed, unknown)
			h.ended(client.JobCompleted, "")
		},
		"that of an expired lease => wrong result": func(h *jobHistory) {
			h.popped(during(0, 1), a0).acked(3000, a0, client.Completed, unknown)
			h.popped(during(2000, 2001), a0).completed(2010)
			h.ended(client.JobCompleted, "0")
		},
	})
}

func TestJobAuditCountsLeasesPerPartition(t *testing.T) {
	leaseBoth := func(partitions map[job]string) func(*jobHistory) {
		return func(h *jobHistory) {
			h.partitions = partitions
			h.popped(during(0, 1), a0).completed(10)
			h.popped(during(2, 3), b0).completed(10)
		}
	}
	requireViolations(t, JobGroup{MaxInFlightPerPartition: 1}, map[string]func(*jobHistory){
		"two partitions": leaseBoth(map[job]string{a0: "p", b0: "q"}),
		"one partition => maxInFlightPerPartition exceeded": leaseBoth(map[job]string{a0: "p", b0: "p"}),
	})
}
