package joblist

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/wireid"
	"waggle/feature/job"
	"waggle/feature/joblist/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

const (
	// maxArguments is the size limit of the arguments that a row shows.
	maxArguments = 4 << 10
	// maxErrorBytes is how much of an error a row shows.
	maxErrorBytes = 1024
	// maxMatches is the most jobs whose states are read together.
	maxMatches = 1000
)

// Row is a listed job, in the form of the HTTP API.
type Row struct {
	// Job is the string of its handle.
	Job string `json:"job"`
	// ID is its message ID.
	ID uuid.UUID `json:"id"`
	// Queue is one of its app's three, and Priority that queue's suffix.
	Queue    string `json:"queue"`
	Priority string `json:"priority"`
	// State is where the job stands.
	State jobinfo.State `json:"state"`
	// CreatedAt is when it was appended to its queue or, while it is a timer, when it was submitted.
	CreatedAt time.Time `json:"createdAt"`
	job.Details
	// Key is empty for a job without one, or with a binary one.
	Key string `json:"key,omitempty"`
	// Attempt counts its deliveries, if that is known.
	Attempt int `json:"attempt,omitempty"`
	// DueAt is the end of the delay, the lease or the retry delay, or the deadline of a suspended job.
	DueAt time.Time `json:"dueAt,omitzero"`
	// LastError is from the last negative ack of an open job, from its dead letter, or from its timer.
	LastError string `json:"lastError,omitempty"`
}

// match is a job that has passed all filters but the state.
type match struct {
	position
	queue   *store.Queue
	row     Row
	handle  job.Handle
	summary job.Summary
}

// addMatch keeps what a row needs of an entry. States are read in batches that grow while few matches have the wanted
// one.
func (s *scan) addMatch(ctx context.Context, e *entry) error {
	m := newMatch(e)
	switch {
	case e.isCancelled:
		m.summary.State = jobinfo.Cancelled
		m.handle.ID = e.id
	case e.pending != nil:
		m.describeTimer(e.pending, s.cursor.pastDelayed)
	case e.suspended != nil:
		m.describeSuspended(e.suspended)
		s.listedDue[m.handle.ID] = true // the log may yield it without its message ID
	default:
		// The ID of its place also finds a job that was delayed or spooled, and was delivered with another.
		m.handle.ID, _ = wireid.Message(e.time(), e.offset, e.partition) // zero if out of range, as in a push
	}
	m.row.ID = cmp.Or(e.id, m.handle.ID)
	s.matches = append(s.matches, m)

	if m.summary.State != "" {
		s.listedDue[e.id] = true
		return s.addMatches(ctx)
	}

	missing := s.query.Limit - len(s.page.Rows)
	if len(s.matches) < min(missing+s.rejected, maxMatches) {
		return nil
	}
	if err := s.addMatches(ctx); err != nil {
		return err
	}
	return s.mayRead()
}

func newMatch(e *entry) *match {
	key, _ := e.message.Metadata.Key()
	m := &match{position: e.position, queue: e.queue, handle: job.Handle{Queue: e.queue.Name, Group: taskinfo.Group}}
	m.row = Row{
		Queue: e.queue.Name, Priority: e.queue.Name[strings.LastIndexByte(e.queue.Name, '.')+1:],
		CreatedAt: e.time(), Details: e.message.Details(maxArguments), Key: string(key),
	}
	m.row.Task = cmp.Or(m.row.Task, e.owner)
	return m
}

func (m *match) describeTimer(pending *store.Timer, isDead bool) {
	m.row.CreatedAt = pending.CreatedAt.UTC()
	m.summary.Standing = jobinfo.Standing{State: jobinfo.Delayed, Due: pending.DeliverAt}
	if isDead {
		m.summary.Standing = jobinfo.Standing{State: jobinfo.Dropped}
	}
	m.summary.LastError = pending.LastError

	m.handle.TransactionID, m.handle.MessageID = pending.TransactionID, pending.MessageID
	if pending.Partition != nil {
		m.handle.Partition = *pending.Partition
	} else {
		m.handle.Key = m.row.Key
	}
}

func (m *match) describeSuspended(row *store.Suspended) {
	m.row.CreatedAt = row.PushedAt.UTC()
	m.summary.Standing = jobinfo.Standing{State: jobinfo.Suspended, Due: row.WakesAt}
	m.handle.ID, _ = wireid.Message(row.PushedAt, row.Offset, row.Partition)
}

// addMatches turns the waiting matches into rows. If the page becomes full, it moves the cursor back to its last row.
func (s *scan) addMatches(ctx context.Context) error {
	matches := s.matches
	s.matches = nil
	for _, queue := range s.queues {
		if err := s.readStates(ctx, queue, matches); err != nil {
			return err
		}
	}

	for _, m := range matches {
		if !s.plan.accepts(&m.summary) || s.wasListedAsSuspended(m) {
			s.rejected++
			continue
		}
		if err := m.completeRow(); err != nil {
			return err
		}

		s.page.Rows = append(s.page.Rows, &m.row)
		if len(s.page.Rows) == s.query.Limit {
			s.cursor.position = m.position
			return errPageEnd
		}
	}
	return nil
}

// wasListedAsSuspended reports whether the second phase has met a suspended job that the first may have listed. The
// first request of a list knows what it has listed, so it also shows the jobs that are suspended while it runs.
func (s *scan) wasListedAsSuspended(m *match) bool {
	if !s.cursor.pastDelayed || m.summary.State != jobinfo.Suspended {
		return false
	}
	return s.query.After != "" || s.listedDue[m.handle.ID]
}

// readStates sets the summaries of the matches in a queue's log. Without a group that takes jobs, all are unread.
func (s *scan) readStates(ctx context.Context, queue *store.Queue, matches []*match) error {
	var own []*match
	for _, m := range matches {
		if m.queue == queue && m.partition != 0 {
			m.summary.State = jobinfo.Unread
			own = append(own, m)
		}
	}
	if len(own) == 0 || !pg.TracksMessages(queue.Group) {
		return nil
	}

	slices.SortStableFunc(own, func(a, b *match) int { return cmp.Compare(a.partition, b.partition) })
	places := make([]jobinfo.Place, len(own))
	for i, m := range own {
		places[i] = placeIn(queue, m.partition, m.offset)
	}
	summaries, err := s.jobs.Summarize(ctx, places)
	for i := range summaries {
		own[i].summary = summaries[i]
	}
	if errors.Is(err, pg.ErrNoGroup) { // it was deleted during the request
		return nil
	}
	return err
}

func placeIn(queue *store.Queue, partition, offset int64) jobinfo.Place {
	return jobinfo.Place{
		Queue: queue.ID, Group: queue.Group, GroupName: taskinfo.Group, Partition: partition, Offset: offset,
	}
}

func (m *match) completeRow() (err error) {
	lastError := m.summary.LastError
	m.row.LastError = strings.ToValidUTF8(lastError[:min(len(lastError), maxErrorBytes)], "\ufffd")
	m.row.State, m.row.Attempt, m.row.DueAt = m.summary.State, m.summary.Attempt, m.summary.Due.UTC()
	m.row.Job, err = m.handle.Encode()
	return err
}
