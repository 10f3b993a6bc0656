package commit

import (
	"time"

	"github.com/jackc/pgx/v5"
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// Dispatcher supplies the claims that flushes carry, and takes their results. Lanes call it without holding their
// locks. Its methods must not wait for the database.
//
// Each claim ends in exactly one of ClaimAnswered, ClaimFailed and DropAbandoned.
type Dispatcher interface {
	// ClaimsForAppend returns claims that share the transaction of an append of that many records.
	ClaimsForAppend(q *catalog.Queue, p *catalog.Partition, records int) []Claim
	// ClaimsForAcks returns up to limit claims for the partitions that the acks free, and sets PassedOn in those acks.
	ClaimsForAcks(acks []*Ack, limit int) []Claim
	// DropAbandoned ends the claims whose pop or ready set is gone, and returns the others.
	DropAbandoned(claims []Claim) []Claim
	// ClaimAnswered takes the committed result of each of the claim's rows.
	ClaimAnswered(claim Claim, results []pg.Claiming)
	// ClaimFailed ends a claim that has no result.
	ClaimFailed(claim Claim, err error)
	// ReleaseLost releases the leases that claims may have taken in a commit whose response was lost. ClaimFailed
	// follows.
	ReleaseLost(claims []Claim)

	// MayAttachClaims reports whether AttachClaims may return any for the queue by the time that a flush commits.
	MayAttachClaims(q *catalog.Queue) bool
	// AttachClaims returns up to limit claims for a segment that is appended but not committed.
	AttachClaims(q *catalog.Queue, p *catalog.Partition, appended *tail.Entry, limit int) []AttachedClaim

	// Appended announces the committed offsets from first to newest. claimed has the IDs of the groups that have taken
	// them already. The result adds the groups for which this broker will claim them.
	Appended(q *catalog.Queue, p *catalog.Partition, first, newest int64, claimed []int64) []int64
	// NewestOffset returns the partition's last offset according to a poll within maxAge, or -1.
	NewestOffset(p *catalog.Partition, maxAge time.Duration) int64
}

// Claim asks a flush to lease partitions for one pop.
type Claim interface {
	// Rows has an entry for each partition to try.
	Rows() []pg.Claim
	// Span is that of the pop, or nil.
	Span() trace.Span
	// Abandoned reports whether the pop has ended.
	Abandoned() bool
}

// AttachedClaim is a claim with key or message delivery that is sent with the commit of a flush.
type AttachedClaim interface {
	// Queue adds the claim's statement to the commit's batch. With wait, it may wait for its group's lock.
	Queue(batch *pgx.Batch, wait bool)
	// End takes the result of the flush. It returns the group's ID, and whether that has leased the messages.
	End(result *pg.Flushed, err error) (group int64, leased bool)
}

// MaxSharedClaim is the most partitions that a claim can try and still share a flush.
const MaxSharedClaim = 64

// SubmitClaim queues a claim for the lane that carries only claims. It does not wait.
func (svc *Service) SubmitClaim(claim Claim) { svc.claims.claim(claim) }
