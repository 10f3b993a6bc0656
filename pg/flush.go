package pg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// Segment is a stored segment. Body is nil when retention emptied it or when the caller said that it has it.
type Segment struct {
	Base      int64
	CreatedAt time.Time
	Count     int
	Format    int16
	IDs       []byte
	Body      []byte
}

// Append is one segment to be written. The segments of a partition stand together and in order.
type Append struct {
	Partition int64
	Queue     int64
	// Version is that of the queue's options as the broker knows them.
	Version int64
	Format  int16
	// Known is the head up to which the broker has compared the ids; -1 leaves the comparison out.
	Known int64
	Count int
	// Size is that of the records before compression, as answers count it.
	Size int
	IDs  []byte
	Body []byte
	// Producers lists the batches of idempotent producers that begin in the segment. Only a Flush stores them.
	Producers ProducerBatches
	// ProducersKnown is the offset below which the broker has checked the partition's Producers.
	ProducersKnown int64
	// MaxTimestamp is the result of segment.Builder.MaxTimestamp. With zero, searches by time decode the segment.
	MaxTimestamp int64
	// ObjectID and ObjectName are set if Body is a reference to that object. Only a Flush stores them.
	ObjectID   int64
	ObjectName string
}

// AppendOutcome is what became of a partition's segments.
type AppendOutcome int

// Outcomes of an append; only Appended has written anything.
const (
	Appended AppendOutcome = iota
	Skipped
	Gone
	Stale
	Clash
)

// Appending answers for one partition.
type Appending struct {
	Partition int64
	Outcome   AppendOutcome
	// Base is the offset of the first appended record, or the head.
	Base      int64
	CreatedAt time.Time
	// Missed are the segments, without bodies, at or after the known head.
	Missed []Segment
	// Producers is nil if the flush had no idempotent batch, or if its connection broke.
	Producers *ProducerCheck
	// ObjectRefused says that nothing was appended because an object can gain no reference.
	ObjectRefused bool
}

// Ack completes everything up to Upto under Lease.
type Ack struct {
	Cursor int64
	Lease  uuid.UUID
	Upto   int64
	// ResetRetry clears the retry count even if the lease goes on.
	ResetRetry bool
}

// Acking is the state of the cursor before the ack, and whether it was moved.
type Acking struct {
	Cursor    int64
	Committed int64
	BatchEnd  int64
	Leased    bool
	Moved     bool
}

// Claim is one candidate partition of a pop.
type Claim struct {
	Partition int64
	Group     int64
	Queue     int64
	Version   int64
	// Pop numbers the pop within the flush; its candidates stand together, in the order in which they are filled.
	Pop          int
	Lease        uuid.UUID
	LeaseSeconds int
	Batch        int
	Partitions   int
	// MaxBytes, if positive, lowers the limit on the segments that the pop is given. It always gets one.
	MaxBytes int
	Delay    int
	Quiet    int
	AutoAck  bool
	// LeaseRow says that the lease id names no cursor, so that a row must.
	LeaseRow bool
	// NewestOnly claims everything up to the newest visible record, and gives that one.
	NewestOnly bool
	// DelayedEnd and QuietEnd override append times that lie in the future. Records below DelayedEnd have waited for
	// Delay, and a log that ends at QuietEnd has been quiet. Zero overrides nothing.
	DelayedEnd, QuietEnd int64
	// Bodies of segments with a base in [CachedFrom, CachedTo) are not sent.
	CachedFrom int64
	CachedTo   int64
	// Recalled is what the caller has in memory for the pop: the claim is given that, or Changed, or Longer. Not with Delay, Quiet or
	// NewestOnly.
	Recalled Recalled
}

// Recalled bounds records that stand together in a log, and names the segment that holds the last of them. The zero value is none.
type Recalled struct {
	First, Last int64
	Base        int64
	CreatedAt   time.Time
	// End says that nothing may stand after that segment: the claim is given Longer then.
	End bool
}

func (r *Recalled) isNone() bool { return r.CreatedAt.IsZero() }

// ClaimOutcome is what became of a candidate.
type ClaimOutcome int

// Outcomes of a claim.
const (
	Claimed ClaimOutcome = iota
	Empty
	Leased
	Locked
	NoCursor
	ClaimStale
	NotVisible
	Beyond
	// Changed says that the cursor or the log is not as the claim recalls them. A claim that recalls nothing says more.
	Changed
	// Longer says that only the end of the log is not.
	Longer
)

// Claiming answers for one candidate, at the same index.
type Claiming struct {
	Outcome ClaimOutcome
	Cursor  int64
	// First and Last bound what is given; Newest is the partition's last offset.
	First  int64
	Last   int64
	Newest int64
	// Attempt counts the deliveries of the records up to Repeated; for those after it, it is the first.
	Attempt  int
	Repeated int64
	// Remaining is how long the lease, the delay or the quiet time still lasts.
	Remaining time.Duration
	// AfterExpiry means that the claim replaced an expired lease.
	AfterExpiry bool
	Segments    []Segment
}

// Company is whether others append to the same partitions, as far as the caller can tell. It changes what a flush costs, not what is
// stored.
type Company int

const (
	// Unsure lets the server compare the ids with those that others appended.
	Unsure Company = iota
	// Alone writes only where the head is the known one; all others are answered Skipped, whatever is the matter with them.
	Alone
	// Shared compares the ids here, before the commit is sent, for a tenth of what it costs the server.
	Shared
)

// Flush is one transaction that carries everything that waits in a lane.
type Flush struct {
	Appends []Append
	Acks    []Ack
	Claims  []Claim
	// Wait makes the partitions' lock be waited for instead of skipped.
	Wait    bool
	Company Company
	// Relaxed lets the commit return before it is on disk: for claims alone, whose loss means redelivery.
	Relaxed bool
	// History is that of the database which Known heads and duplicates were learned from.
	History History
	// BeforeCommit, if set, is told what becomes of each partition, and may add statements to the trip of the commit.
	// It is called at most once. Their results count only if Flushed.Extended is set.
	BeforeCommit func([]Appending, *pgx.Batch)

	variant variant
}

// Flushed holds an answer for each partition appended to, for each ack whose cursor was not skipped, and for each
// claim. Recovered says that the connection broke in the commit and that only Appendings could be restored.
type Flushed struct {
	Appendings []Appending
	Ackings    []Acking
	Claimings  []Claiming
	Recovered  bool
	// Extended says that the statements of BeforeCommit were committed, and their results read.
	Extended bool
	// Clock was read in the flush; zero when Recovered.
	Clock Reading
}

var flushStatements = []statementName{
	"flush_gate", "flush_lock", "flush_lock_wait", "flush_append", "flush_append_alone", "flush_ack",
	"flush_claim_recalled", "flush_claim_one", "flush_claim_each", "flush_claim", "flush_relax", "flush_refuse",
	"flush_append_one",
}

// ErrFloor says that the database has been finalized for newer builds than this one: nothing was written.
var ErrFloor = errors.New("WG0023: the database is newer than this build understands")

const (
	// flushTimeout bounds a flush from the first byte to the last. A session that hangs for longer, because the server
	// lost the process that it waits for, is given up; what became of its transaction is asked on another one.
	flushTimeout = 15 * time.Second
	// claimPatience is how long a flush that gives messages away for good may wait for its connection: pops end meanwhile.
	claimPatience = time.Second
	// popBytes and claimBytes bound the records, before compression, that one pop and all pops of a flush are given.
	popBytes   = 32 << 20
	claimBytes = 64 << 20
)

var binaryFormat = []int16{1}

// Flush runs f as one transaction. When the connection breaks in the commit it finds out what happened, and never
// reports a commit as lost or a loss as committed: ErrUnknownOutcome is left for what cannot be found out.
func (d *DB) Flush(ctx context.Context, f *Flush) (*Flushed, error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	f.variant = variantOf(f)
	asked := time.Now()
	conn, err := d.acquire(ctx, d.flushes, f.History)
	if err != nil {
		return nil, err
	}
	if time.Since(asked) > claimPatience && slices.ContainsFunc(f.Claims, func(c Claim) bool { return c.AutoAck }) {
		conn.Release()
		return nil, fmt.Errorf("%w: auto-ack claim waited too long for a connection; the client may have disconnected", errRolledBack)
	}
	result, xid, err := f.runExtended(ctx, conn.Conn(), d.knows)
	if errors.Is(err, errClash) {
		// The server says which partitions it is in, and writes the others.
		f.Company = Unsure
		result, xid, err = f.runExtended(ctx, conn.Conn(), d.knows)
	}
	on := serverOf(conn.Conn())
	conn.Release()
	if err == nil {
		return result, nil
	}
	if floorRaised(err) {
		return nil, ErrFloor
	}
	var refused *pgconn.PgError
	switch {
	case errors.As(err, &refused) && refused.Code[:2] != "57" && refused.Code[:2] != "08":
		return nil, err
	case xid == 0 && ctx.Err() != nil:
		return nil, err
	case xid == 0:
		// The commit was never sent, so the server rolls back when it finds the connection gone.
		return nil, fmt.Errorf("%w: %w", errRolledBack, err)
	}
	return d.recover(f, doubt{xid, result.Clock.Server, on, err})
}

// run returns the xid only while the outcome may be in doubt, from sending the commit on; of the result, then only the clock counts.
func (f *Flush) run(ctx context.Context, conn *pgconn.PgConn, knows Knows) (*Flushed, int64, error) {
	prepared, err := f.variant.prepared(ctx, conn)
	if err != nil {
		return nil, 0, err
	}
	pipeline := conn.StartPipeline(ctx)
	// Everything up to the Sync is one implicit transaction: an error rolls it back without a further trip.
	send := func(name preparedName, params ...[]byte) {
		// With its description at hand the server need not describe the statement again each time.
		pipeline.SendQueryStatement(prepared[statementName(name)], params, binaryFormat, binaryFormat)
		if name != "flush_relax" { // a setting
			sent.Add(1)
		}
	}
	if f.BeforeCommit != nil {
		pipeline.SendQueryParams("begin", nil, nil, nil, nil)
	}
	lockTimeout := 0
	if f.Wait {
		lockTimeout = lockWaitMillis
	}
	send("flush_gate", int4Param(knows.System), int4Param(knows.Record), int4Param(lockTimeout))
	if f.BeforeCommit == nil {
		pipeline.SendFlushRequest()
	}
	if len(f.Appends) > 0 {
		f.sendAppends(send)
	}
	if f.Relaxed {
		send("flush_relax")
	}
	if len(f.Acks) > 0 {
		send("flush_ack",
			int8s(f.Acks, func(a *Ack) int64 { return a.Cursor }),
			uuids(f.Acks, func(a *Ack) [16]byte { return a.Lease }),
			int8s(f.Acks, func(a *Ack) int64 { return a.Upto }),
			bools(f.Acks, func(a *Ack) bool { return a.ResetRetry }))
	}
	claims := f.splitClaims()
	if len(claims.recalled) > 0 {
		f.sendClaimsRecalled(send, claims.recalled)
	}
	if len(claims.each) > 0 {
		f.sendClaimsEach(send, claims.each)
	}
	if len(claims.other) > 0 {
		f.sendClaims(send, claims.other)
	}
	if f.BeforeCommit != nil {
		result, xid, err := f.readOpen(pipeline, claims)
		return result, xid, errors.Join(err, pipeline.Close())
	}
	pipeline.SendFlushRequest()
	if err := pipeline.Flush(); err != nil {
		return nil, 0, errors.Join(err, pipeline.Close())
	}
	result, xid, err := readGate(pipeline)
	if err != nil {
		return nil, 0, errors.Join(err, pipeline.Close())
	}
	if f.Company == Shared {
		if err := f.readAppendings(pipeline, result); err != nil {
			return nil, 0, rollBack(pipeline, send, err)
		}
		if f.clashes(result.Appendings) {
			return nil, 0, rollBack(pipeline, send, errClash)
		}
	}
	// Only now may the commit be sent: with the xid in hand a lost answer can be asked for.
	if err := pipeline.Sync(); err != nil {
		return result, xid, errors.Join(err, pipeline.Close())
	}
	if f.Company != Shared {
		if err := f.readAppendings(pipeline, result); err != nil {
			return result, xid, errors.Join(err, pipeline.Close())
		}
	}
	if err := f.readAnswers(pipeline, claims, result); err != nil {
		return result, xid, errors.Join(err, pipeline.Close())
	}
	return result, xid, pipeline.Close()
}

func readGate(pipeline *pgconn.Pipeline) (result *Flushed, xid int64, err error) {
	result = &Flushed{}
	err = read(pipeline, func(r *row) { xid, result.Clock = r.int64(), Reading{r.time(), time.Now()} })
	return result, xid, err
}

// appendPart is a partition of a flush: its segments stand together.
type appendPart struct {
	*Append
	// first and last bound its segments in Flush.Appends.
	first, last int
}

func (f *Flush) parts() []appendPart {
	var parts []appendPart
	for i := range f.Appends {
		if n := len(parts); n > 0 && parts[n-1].Partition == f.Appends[i].Partition {
			parts[n-1].last = i
			continue
		}
		parts = append(parts, appendPart{Append: &f.Appends[i], first: i, last: i})
	}
	return parts
}

// layout tells of each segment the number of its partition, from 1 on, and how many records of that stand before it.
func (f *Flush) layout(parts []appendPart) (number, before []int) {
	number, before = make([]int, 0, len(f.Appends)), make([]int, 0, len(f.Appends))
	for i, p := range parts {
		records := 0
		for at := p.first; at <= p.last; at++ {
			number, before = append(number, i+1), append(before, records)
			records += f.Appends[at].Count
		}
	}
	return number, before
}

func (f *Flush) sendAppends(send func(preparedName, ...[]byte)) {
	parts := f.parts()
	ids := int8s(parts, func(p *appendPart) int64 { return p.Partition })
	if f.Wait {
		send("flush_lock_wait", ids)
	} else {
		send("flush_lock", ids)
	}
	if f.hasProducers() {
		f.sendProducerCheck(send, parts)
	}
	if f.variant.objects {
		f.sendObjectCheck(send)
	}
	if f.alone(parts) {
		f.sendAppendsAlone(send, ids)
		return
	}
	if len(f.Appends) == 1 && f.Company == Shared && !f.hasProducers() && !f.variant.objects {
		f.sendAppendOne(send)
		return
	}
	number, before := f.layout(parts)
	send("flush_append", f.withOptional(ids,
		int8s(parts, func(p *appendPart) int64 { return p.Queue }),
		int8s(parts, func(p *appendPart) int64 { return p.Version }),
		int2s(parts, func(p *appendPart) int16 { return p.Format }),
		int8s(parts, func(p *appendPart) int64 { return p.Known }),
		int4s(number, func(n *int) int { return *n }),
		int4s(before, func(n *int) int { return *n }),
		int4s(f.Appends, func(a *Append) int { return a.Count }),
		int4s(f.Appends, func(a *Append) int { return a.Size }),
		byteas(f.Appends, func(a *Append) []byte { return a.IDs }),
		byteas(f.Appends, func(a *Append) []byte { return a.Body }),
		boolParam(f.Company != Shared))...)
}

func (f *Flush) sendAppendOne(send func(preparedName, ...[]byte)) {
	a := &f.Appends[0]
	params := [][]byte{
		int8Param(a.Partition), int8Param(a.Queue), int8Param(a.Version), int4Param(int(a.Format)), int8Param(a.Known),
		int4Param(a.Count), int4Param(a.Size), notNull(a.IDs), notNull(a.Body),
	}
	if f.variant.timestamps {
		params = append(params, int8Param(a.MaxTimestamp))
	}
	send("flush_append_one", params...)
}

// alone tells whether the cheap statement may write the partitions.
func (f *Flush) alone(parts []appendPart) bool {
	return f.Company == Alone && len(parts) == len(f.Appends)
}

func (f *Flush) sendAppendsAlone(send func(preparedName, ...[]byte), ids []byte) {
	send("flush_append_alone", f.withOptional(ids,
		int8s(f.Appends, func(a *Append) int64 { return a.Queue }),
		int8s(f.Appends, func(a *Append) int64 { return a.Version }),
		int2s(f.Appends, func(a *Append) int16 { return a.Format }),
		int8s(f.Appends, func(a *Append) int64 { return a.Known }),
		int4s(f.Appends, func(a *Append) int { return a.Count }),
		int4s(f.Appends, func(a *Append) int { return a.Size }),
		byteas(f.Appends, func(a *Append) []byte { return a.IDs }),
		byteas(f.Appends, func(a *Append) []byte { return a.Body }))...)
}

// splitClaims are indexes into Flush.Claims, by the statement that serves them.
type splitClaims struct{ recalled, each, other []int }

// splitClaims sends to the cheap statements what they can serve. A cursor that is named again goes to the other one, which
// runs later and then finds the lease.
func (f *Flush) splitClaims() (out splitClaims) {
	if len(f.Claims) == 0 {
		return out
	}
	type cursor struct{ partition, group int64 }
	seen := make(map[cursor]struct{}, len(f.Claims))
	for i := range f.Claims {
		c := &f.Claims[i]
		if !c.Recalled.isNone() {
			out.recalled = append(out.recalled, i)
			continue
		}
		alone := (i == 0 || f.Claims[i-1].Pop != c.Pop) && (i == len(f.Claims)-1 || f.Claims[i+1].Pop != c.Pop)
		if !alone || c.Delay > 0 || c.Quiet > 0 || c.NewestOnly || c.LeaseRow && !c.AutoAck {
			out.other = append(out.other, i)
			continue
		}
		at := cursor{c.Partition, c.Group}
		if _, twice := seen[at]; twice {
			out.other = append(out.other, i)
			continue
		}
		seen[at] = struct{}{}
		out.each = append(out.each, i)
	}
	return out
}

// columns make parameters of the claims at which.
func (f *Flush) columns(which []int) (longs func(func(*Claim) int64) []byte, ints func(func(*Claim) int) []byte) {
	longs = func(value func(*Claim) int64) []byte {
		return int8s(which, func(i *int) int64 { return value(&f.Claims[*i]) })
	}
	ints = func(value func(*Claim) int) []byte {
		return int4s(which, func(i *int) int { return value(&f.Claims[*i]) })
	}
	return longs, ints
}

func (f *Flush) sendClaimsRecalled(send func(preparedName, ...[]byte), which []int) {
	of, ints := f.columns(which)
	send("flush_claim_recalled",
		of(func(c *Claim) int64 { return c.Partition }),
		of(func(c *Claim) int64 { return c.Group }),
		of(func(c *Claim) int64 { return c.Queue }),
		of(func(c *Claim) int64 { return c.Version }),
		uuids(which, func(i *int) [16]byte { return f.Claims[*i].Lease }),
		ints(func(c *Claim) int { return c.LeaseSeconds }),
		ints((*Claim).flags),
		of(func(c *Claim) int64 { return c.Recalled.First }),
		of(func(c *Claim) int64 { return c.Recalled.Last }),
		of(func(c *Claim) int64 { return c.Recalled.Base }),
		times(which, func(i *int) time.Time { return f.Claims[*i].Recalled.CreatedAt }))
}

func (f *Flush) sendClaimsEach(send func(preparedName, ...[]byte), which []int) {
	of, ints := f.columns(which)
	name, params := preparedName("flush_claim_one"), [][]byte{
		of(func(c *Claim) int64 { return c.Partition }),
		of(func(c *Claim) int64 { return c.Group }),
		of(func(c *Claim) int64 { return c.Queue }),
		of(func(c *Claim) int64 { return c.Version }),
		uuids(which, func(i *int) [16]byte { return f.Claims[*i].Lease }),
		ints(func(c *Claim) int { return c.LeaseSeconds }),
		bools(which, func(i *int) bool { return f.Claims[*i].AutoAck }),
		of(func(c *Claim) int64 { return c.CachedFrom }),
		of(func(c *Claim) int64 { return c.CachedTo }),
		int8Param(claimBytes),
	}
	if slices.ContainsFunc(which, func(i int) bool { return f.Claims[i].Batch != 1 }) {
		name = "flush_claim_each"
		params = append(params, ints(func(c *Claim) int { return c.Batch }), ints((*Claim).byteLimit))
	}
	send(name, params...)
}

func (f *Flush) sendClaims(send func(preparedName, ...[]byte), which []int) {
	of, ints := f.columns(which)
	send("flush_claim",
		of(func(c *Claim) int64 { return c.Partition }),
		of(func(c *Claim) int64 { return c.Group }),
		of(func(c *Claim) int64 { return c.Queue }),
		of(func(c *Claim) int64 { return c.Version }),
		ints(func(c *Claim) int { return c.Pop }),
		uuids(which, func(i *int) [16]byte { return f.Claims[*i].Lease }),
		ints(func(c *Claim) int { return c.LeaseSeconds }),
		ints(func(c *Claim) int { return c.Batch }),
		ints(func(c *Claim) int { return c.Partitions }),
		ints(func(c *Claim) int { return c.Delay }),
		ints(func(c *Claim) int { return c.Quiet }),
		ints((*Claim).flags),
		of(func(c *Claim) int64 { return c.CachedFrom }),
		of(func(c *Claim) int64 { return c.CachedTo }),
		ints((*Claim).byteLimit), int8Param(claimBytes),
		of(func(c *Claim) int64 { return c.DelayedEnd }),
		of(func(c *Claim) int64 { return c.QuietEnd }))
}

func (c *Claim) byteLimit() int {
	if c.MaxBytes <= 0 {
		return popBytes
	}
	return min(c.MaxBytes, popBytes)
}

// flags says what flush_claim.sql does with the claim.
func (c *Claim) flags() (flags int) {
	for i, set := range [...]bool{c.AutoAck, c.LeaseRow, c.NewestOnly, c.Recalled.End} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

// readAppendings reads what becomes of the partitions when the flush is committed.
func (f *Flush) readAppendings(pipeline *pgconn.Pipeline, result *Flushed) error {
	if len(f.Appends) == 0 {
		return nil
	}
	if err := read(pipeline, func(*row) {}); err != nil { // the locks
		return err
	}
	parts := f.parts()
	result.Appendings = make([]Appending, len(parts))
	for i, p := range parts {
		result.Appendings[i].Partition = p.Partition
	}
	if f.hasProducers() {
		if err := readProducerCheck(pipeline, result.Appendings); err != nil {
			return err
		}
	}
	if f.variant.objects {
		if err := readObjectCheck(pipeline, result.Appendings); err != nil {
			return err
		}
	}
	if f.alone(parts) {
		return readAppendingsAlone(pipeline, result.Appendings)
	}
	if err := read(pipeline, func(r *row) { readAppending(r, result.Appendings) }); err != nil {
		return err
	}
	for i := range result.Appendings {
		slices.SortFunc(result.Appendings[i].Missed, func(a, b Segment) int { return cmp.Compare(a.Base, b.Base) })
	}
	return nil
}

// readAnswers reads what comes after the appends.
func (f *Flush) readAnswers(pipeline *pgconn.Pipeline, claims splitClaims, result *Flushed) error {
	if f.Relaxed {
		if err := read(pipeline, func(*row) {}); err != nil {
			return err
		}
	}
	if len(f.Acks) > 0 {
		err := read(pipeline, func(r *row) {
			result.Ackings = append(result.Ackings, Acking{
				Cursor: r.int64(), Committed: r.int64(), BatchEnd: r.int64(), Leased: r.bool(), Moved: r.bool(),
			})
		})
		if err != nil {
			return err
		}
	}
	if len(f.Claims) > 0 {
		result.Claimings = make([]Claiming, len(f.Claims))
		for i := range result.Claimings {
			result.Claimings[i] = Claiming{Outcome: Locked, First: -1, Last: -1, Newest: -1, Repeated: -1}
		}
		if len(claims.recalled) > 0 {
			if err := f.readClaimingsRecalled(pipeline, claims.recalled, result.Claimings); err != nil {
				return err
			}
		}
		for _, which := range [...][]int{claims.each, claims.other} {
			if len(which) == 0 {
				continue
			}
			if err := read(pipeline, func(r *row) { readClaiming(r, which, result.Claimings) }); err != nil {
				return err
			}
		}
	}
	answer, err := pipeline.GetResults()
	if err != nil {
		return err
	}
	if _, ok := answer.(*pgconn.PipelineSync); !ok {
		return fmt.Errorf("%w: got %T, expected the end of the flush", errShort, answer)
	}
	return nil
}

// read consumes one statement's answer.
func read(pipeline *pgconn.Pipeline, each func(*row)) error {
	answer, err := pipeline.GetResults()
	if err != nil {
		return err
	}
	reader, ok := answer.(*pgconn.ResultReader)
	if !ok {
		return fmt.Errorf("%w: got %T, expected rows", errShort, answer)
	}
	var misfit error
	for reader.NextRow() {
		r := &row{values: reader.Values()}
		each(r)
		if r.err != nil {
			misfit = r.err
		}
	}
	if _, err := reader.Close(); err != nil {
		return err
	}
	return misfit
}

// readAppending reads the fate of a partition, or one of the segments that it had got meanwhile.
func readAppending(r *row, all []Appending) {
	part := r.int()
	if part < 0 || part >= len(all) {
		r.err = fmt.Errorf("%w: partition %d of %d", errShort, part, len(all))
		return
	}
	a, outcome := &all[part], r.int()
	s := Segment{Base: r.int64(), CreatedAt: r.time(), Count: r.int(), IDs: r.bytes()}
	if outcome >= 0 {
		a.Outcome, a.Base, a.CreatedAt = AppendOutcome(outcome), s.Base, s.CreatedAt
		return
	}
	a.Missed = append(a.Missed, s)
}

// readAppendingsAlone reads which partitions were written, in about the order in which they were sent.
func readAppendingsAlone(pipeline *pgconn.Pipeline, all []Appending) error {
	for i := range all {
		all[i].Outcome = Skipped
	}
	at := 0
	return read(pipeline, func(r *row) {
		partition := r.int64()
		for range all {
			if all[at].Partition == partition {
				break
			}
			at = (at + 1) % len(all)
		}
		if all[at].Partition != partition {
			r.err = fmt.Errorf("%w: partition %d", errShort, partition)
			return
		}
		all[at].Outcome, all[at].Base, all[at].CreatedAt = Appended, r.int64(), r.time()
	})
}

// readClaimingsRecalled reads which candidates were claimed.
func (f *Flush) readClaimingsRecalled(pipeline *pgconn.Pipeline, which []int, all []Claiming) error {
	for _, i := range which {
		all[i].Outcome = Changed
	}
	return read(pipeline, func(r *row) {
		candidate := r.int()
		if candidate < 0 || candidate >= len(which) {
			r.err = fmt.Errorf("%w: candidate %d of %d", errShort, candidate, len(which))
			return
		}
		i := which[candidate]
		run := &f.Claims[i].Recalled
		all[i] = Claiming{Outcome: Claimed, Cursor: r.int64(), First: run.First, Last: run.Last, Newest: -1, Attempt: r.int(), Repeated: r.int64(), AfterExpiry: r.bool()}
		if all[i].Cursor == 0 {
			all[i] = Claiming{Outcome: Longer, First: -1, Last: -1, Newest: -1, Repeated: -1}
		}
	})
}

// readClaiming reads the fate of the candidate at which[n], or one of the segments that it was given.
func readClaiming(r *row, which []int, all []Claiming) {
	candidate := r.int()
	if candidate < 0 || candidate >= len(which) {
		r.err = fmt.Errorf("%w: candidate %d of %d", errShort, candidate, len(which))
		return
	}
	c := &all[which[candidate]]
	c.Outcome, c.Cursor, c.First = ClaimOutcome(r.int()), r.int64(), r.int64()
	c.Last, c.Newest = max(c.Last, r.int64()), r.int64()
	c.Attempt, c.Repeated = r.int(), r.int64()
	const leaseExpired = -2
	remaining := r.int64()
	c.Remaining, c.AfterExpiry = time.Duration(max(remaining, 0))*time.Millisecond, c.Outcome == Claimed && remaining == leaseExpired
	segment := Segment{Base: r.int64(), Count: r.int(), CreatedAt: r.time(), Format: r.int16(), IDs: r.bytes(), Body: r.bytes()}
	if segment.Base < 0 {
		return
	}
	c.Segments = append(c.Segments, segment)
	for i := len(c.Segments) - 1; i > 0 && c.Segments[i].Base < c.Segments[i-1].Base; i-- {
		c.Segments[i], c.Segments[i-1] = c.Segments[i-1], c.Segments[i]
	}
}
