package leasework

import (
	"errors"

	"waggle/internal/domain/copyinfo"
	"waggle/pg"
)

// The refusals of an Adoption. Those before it in its list have taken effect.
var (
	// ErrOtherMessage says that the job's place holds no message with its ID.
	ErrOtherMessage = errors.New("the offset does not hold the job's message")
	// ErrTooFarAhead says that reading up to the job would exceed the group's maxOpen.
	ErrTooFarAhead = errors.New("too many unread messages precede the job")
)

// Adoption gives a job the state that it has reached in another deployment. It needs no lease, and does nothing to a
// job that is leased, suspended or settled, or that has had more attempts.
type Adoption struct {
	copyinfo.Job
	// Suspend, unless it is nil, is the Write of a Call that Suspends.
	Suspend func(tx *pg.BundleTx, job *Held) error
}
