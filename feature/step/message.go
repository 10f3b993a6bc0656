package step

import (
	"cmp"
	"context"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"net/http"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/feature"
	"waggle/feature/job"
	jobstore "waggle/feature/job/store"
	"waggle/feature/step/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// The refusals of a message.
var (
	ErrEnded = feature.Refuse(http.StatusConflict, "job_ended",
		"the job has ended, or is being undone, so it receives no more messages; check its status, or submit a new one")
	ErrMailboxFull = feature.Refuse(http.StatusConflict, "mailbox_full",
		"a job can hold %d unread messages, and %d MiB with the values of its steps; "+
			"send this one again once the job has received others", stepinfo.MaxUnread, stepinfo.MaxBytes>>20)
)

// Message is a message to send. The caller has checked its names and limits.
type Message struct {
	// Topic selects the waits that can take it.
	Topic string
	// Value is JSON text, or empty.
	Value []byte
	// ID, if set, makes a later message to the same job with that ID a duplicate.
	ID string
}

// SendMessage queues a message for one job, and wakes that if it waits for the topic.
func (s *Service) SendMessage(ctx context.Context, to job.Name, message Message) (duplicate bool, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admitMessage(ctx, to); err != nil {
		return false, err
	}
	message.ID = cmp.Or(message.ID, uuid.NewString())

	// A job that ends after this check ends with the message unread, as if that had come a moment sooner.
	recipient, err := s.jobs.Identify(grant.With(ctx, grant.All()), to) // it may read the job's message for its key
	if err != nil {
		return false, err
	}
	scope, err := jobstore.FindScope(ctx, s.env.DB, to.Tenant, to.Queue, taskinfo.Group, "")
	if err != nil {
		return false, err
	}
	if recipient.HasEnded {
		return s.refuseUnlessKnown(ctx, scope.Queue, recipient.Key, message.ID)
	}

	row := &store.NewMessage{
		Queue: scope.Queue, Job: recipient.Key, TimerKey: recipient.TimerKey,
		Partition: recipient.Partition, Offset: recipient.Offset, ID: message.ID, Topic: message.Topic,
	}
	if row.Value, err = s.encodeMessage(row, message, s.seals(scope.Options)); err != nil {
		return false, err
	}
	return s.storeMessage(ctx, to, row)
}

func (s *Service) admitMessage(ctx context.Context, to job.Name) error {
	if _, isOfApp := taskinfo.AppOf(to.Queue); !isOfApp || to.Group != taskinfo.Group {
		return errNoTask
	}
	if err := grant.Require(ctx, grant.ToProduce(to.Queue)); err != nil {
		return err
	}
	if err := s.signals.Allow(to.Tenant, 1); err != nil {
		return err
	}
	return s.env.DB.RequireStep(ctx, migration.Workflows)
}

// refuseUnlessKnown lets a sender whose response was lost learn that its message has reached the job in time.
func (s *Service) refuseUnlessKnown(ctx context.Context, queue int64, key uuid.UUID, id string) (bool, error) {
	isKnown, err := store.HasMessage(ctx, s.env.DB, queue, key, id)
	if err == nil && !isKnown {
		return false, ErrEnded
	}
	return isKnown, err
}

func (s *Service) encodeMessage(row *store.NewMessage, message Message, seals bool) (store.Value, error) {
	// The value is JSON text as its sender wrote it.
	text, err := jsonv2.Marshal(stepinfo.Message{Topic: message.Topic, Value: orNull(message.Value)},
		jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true))
	if err != nil {
		return store.Value{}, err
	}
	return encode(text, seals, s.messageCipher(row.Queue, row.Job))
}

func orNull(text []byte) []byte {
	if len(text) == 0 {
		return []byte("null")
	}
	return text
}

// storeMessage commits a new message together with its audit entry and the wake of its job.
func (s *Service) storeMessage(ctx context.Context, to job.Name, row *store.NewMessage) (duplicate bool, _ error) {
	var inserted store.InsertedMessage
	var audited audit.Pending

	w := waking{tenant: to.Tenant, queues: []string{to.Queue}}
	w.find = func(batch *pgx.Batch) {
		audited = audit.Pending{} // of an earlier attempt
		store.InsertMessage(batch, row, &inserted)
	}
	w.record = func(ctx context.Context, tx pg.Tx) (err error) {
		if inserted.IsStored {
			audited, err = audit.Insert(ctx, tx, audit.Change{
				Tenant: to.Tenant, Action: "job.send", Queue: to.Queue, Target: row.Topic,
				Details: audit.Values{"id": row.Job},
			})
		}
		return err
	}
	w.found = func(*pg.BundleTx) map[int64][]uuid.UUID {
		if !inserted.IsAwaited {
			return nil
		}
		return map[int64][]uuid.UUID{row.Queue: {row.Job}}
	}

	err := s.wake(ctx, w)
	audited.End(err)
	switch {
	case err != nil:
		return false, err
	case inserted.WasKnown:
		return true, nil
	case !inserted.IsStored:
		return false, ErrMailboxFull
	}
	s.events.WithLabelValues("sent").Inc()
	return false, nil
}
