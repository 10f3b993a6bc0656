package kafkatxn

import (
	"fmt"
	"time"

	"waggle/fault"
	"waggle/feature/kafkatxn/store"
)

// staleAfter is how long a request must have waited before its age counts. The age includes the time that the
// database's response took, so prompt requests would otherwise be refused now and then.
const staleAfter = time.Second

// errStale makes a client that still waits send its request again.
var errStale = fmt.Errorf("the request is late, and its client may have repeated it: %w",
	fault.Cause{Reason: fault.Contention})

// checkFresh refuses a request whose client may have repeated it and moved on. All transactions of a producer have the
// same epoch, so a late request would act on the next one. The ID must be locked. t is nil if it does not exist.
func (s Sender) checkFresh(t *store.Transaction) error {
	select {
	case <-s.Gone:
		return errStale
	default:
	}
	if t == nil || s.Arrived.IsZero() {
		return nil
	}

	// Durations need no agreement between the two clocks. A negative one means that the database's was set back.
	waited := time.Since(s.Arrived)
	unchanged := t.ReadAt.Sub(t.ChangedAt)
	if waited > staleAfter && unchanged >= 0 && unchanged < waited {
		return errStale
	}
	return nil
}
