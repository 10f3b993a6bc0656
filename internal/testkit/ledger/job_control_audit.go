package ledger

import (
	"slices"

	"waggle/client"
)

// checkCancellations compares each response with the job's leases and its final state.
func (a *jobAudit) checkCancellations() {
	holds := map[job][]hold{}
	for _, h := range a.holds {
		holds[h.job] = append(holds[h.job], h)
	}

	for _, cancel := range a.cancels {
		final := a.endings[cancel.job].state
		if final == client.JobCancelled && cancel.state != client.JobSettled {
			a.noteSettlement(cancel.job, cancel.sent)
		}
		if cancel.state == "" {
			continue
		}

		a.checkNoLaterStart(cancel, holds[cancel.job])
		completedWon := cancel.state == client.JobCancelling && final == client.JobCompleted
		if cancel.state != client.JobSettled && final != client.JobCancelled && !completedWon {
			a.report("wrong state: %v is %s after the response %s", cancel.job, final, cancel.state)
		}
	}
}

// checkNoLaterStart lets one earlier lease outlast the response "cancelling", and none outlast another response.
func (a *jobAudit) checkNoLaterStart(cancel jobCancel, holds []hold) {
	mayOutlast := cancel.state == client.JobCancelling
	for _, h := range holds {
		outlasts := h.until > cancel.answered
		if h.lease.pop.sent > cancel.answered || outlasts && !mayOutlast {
			a.report("ran after its cancel: lease %s had %v after the response %s", h.lease.id, h.job, cancel.state)
		}
		if outlasts {
			mayOutlast = false
		}
	}
}

// checkEndings requires a request that explains each final state, and the result of each completed job.
func (a *jobAudit) checkEndings() {
	if !a.group.Controlled {
		return
	}

	possible := a.checkResults()
	cancelled := map[job]bool{}
	for _, cancel := range a.cancels {
		if cancel.state != client.JobSettled {
			cancelled[cancel.job] = true
		}
	}

	for j := range a.stored {
		ending := a.endings[j]
		switch {
		case slices.Contains(a.deadLetters, j) != (ending.state == client.JobDeadLettered):
			a.report("wrong state: %v is %s, which does not match the dead letters", j, ending.state)
		case ending.state == client.JobCompleted:
			if ending.result.Job != j || !possible[ending.result] {
				a.report("wrong result: %v has %v, which none of its acks can have stored", j, ending.result)
			}
		case ending.state == client.JobDeadLettered, ending.state == client.JobCancelled && cancelled[j]:
		default:
			a.report("lost: %v is %s, which no request explains", j, ending.state)
		}
	}
}

// checkResults requires the result of each ack that has completed its job. It returns all that can have been stored.
func (a *jobAudit) checkResults() map[receipt]bool {
	possible := map[receipt]bool{}
	for _, lease := range a.leases {
		for _, ack := range lease.acks {
			if !ack.mayHaveCompleted() {
				continue
			}

			want := jobEnding{state: client.JobCompleted, result: receipt{Job: ack.job, Lease: lease.id}}
			possible[want.result] = true
			if ack.outcome == applied && a.endings[ack.job] != want {
				a.report("wrong result: lease %s completed %v, which shows %v", lease.id, ack.job, a.endings[ack.job])
			}
		}
	}
	return possible
}
