package task

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature"
	"waggle/feature/job"
	jobstore "waggle/feature/job/store"
	"waggle/feature/task/store"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/keyhash"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// maxHolders bounds the unfinished jobs that a debounced value keeps track of.
const maxHolders = 8

var (
	// errRaced rolls back a submit whose value another has changed.
	errRaced = errors.New("the unique value has changed")
	// errDue rolls back a debounce whose job no longer waits.
	errDue = errors.New("the debounced job is due")
)

// Unique is a job of which only one is unfinished at a time.
type Unique struct {
	// Message is a valid push item with a transaction ID.
	Message broker.PushItem
	// Value is what the job holds.
	Value string
	// Delay is 0 for none.
	Delay time.Duration
	// Debounce makes each submit begin the delay again.
	Debounce bool
}

// Submitted is the job that holds a value.
type Submitted struct {
	store.Holder
	// Duplicate says that another request has created it.
	Duplicate bool
}

// submission is one call of Submit.
type submission struct {
	*Service
	Caller
	Unique
	digest []byte
	// held is the row that the current attempt has read. It has no jobs if there is none.
	held store.Value
}

// Submit sends the job unless its value is taken.
func (s *Service) Submit(ctx context.Context, caller Caller, unique Unique) (Submitted, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	u := &submission{Service: s, Caller: caller, Unique: unique}
	if err := u.admit(ctx); err != nil {
		return Submitted{}, err
	}

	for {
		holder, err := u.attempt(ctx)
		if !errors.Is(err, errRaced) {
			return Submitted{Holder: holder, Duplicate: holder.TransactionID != u.Message.TransactionID}, err
		}
	}
}

func (u *submission) admit(ctx context.Context) error {
	app, isOfApp := taskinfo.AppOf(u.Message.Queue)
	task := taskinfo.TaskOf(u.Message.Metadata.Headers())
	switch {
	case !isOfApp:
		return job.Invalid("queue must be APP.high, APP.normal or APP.low")
	case task == "":
		return job.Invalid("headers must name the task in %s", taskinfo.TaskHeader)
	case u.Delay > 0 && len(u.Message.Payload) > timer.MaxPayloadBytes:
		return feature.TooLarge("payload", timer.MaxPayloadBytes)
	}

	if err := checkUnique(u.Value); err != nil {
		return err
	}
	u.digest = digestOf(app, task, u.Value)

	if err := grant.Require(ctx, grant.ToProduce(u.Message.Queue)); err != nil {
		return err
	}
	return u.route(ctx)
}

// digestOf must not change, because digests are stored.
func digestOf(app, task, value string) []byte {
	digest := sha256.Sum256(fmt.Appendf(nil, "%d %d %s%s%s", len(app), len(task), app, task, value))
	return digest[:]
}

// route finds the partition of a key, so that the job can be named without storing its key, which may be secret.
func (u *submission) route(ctx context.Context) error {
	scope, err := jobstore.FindScope(ctx, u.env.DB, u.Tenant, u.Message.Queue, taskinfo.Group, "")
	if err != nil {
		return err
	}
	if !pg.TracksMessages(scope.Group) {
		return job.Invalid("queue %s has no group tasks with key delivery; declare the app first", u.Message.Queue)
	}

	if !u.Message.ByKey {
		return nil
	}

	options, _ := broker.ParseOptions(scope.Options) // unreadable options count as defaults, as in a push
	key, _ := u.Message.Metadata.RawKey()
	u.Message.Partition = strconv.Itoa(keyhash.Partition(key, options.KeyPartitions))
	return nil
}

func (u *submission) attempt(ctx context.Context) (_ store.Holder, err error) {
	u.held, err = store.Find(ctx, u.env.DB, u.Tenant, u.digest)
	if err != nil {
		return store.Holder{}, err
	}

	request := u.Message.TransactionID
	for _, holder := range u.held.Jobs {
		if request == holder.TransactionID || request == u.held.Request {
			return holder, grant.Require(ctx, grant.ToProduce(holder.Queue))
		}
	}
	if u.Debounce && u.held.Waiting {
		if holder, err := u.debounce(ctx); !errors.Is(err, errDue) {
			return holder, err
		}
	}

	unfinished, err := u.unfinished(ctx, u.Tenant, u.held)
	if err != nil {
		return store.Holder{}, err
	}
	if len(unfinished) > 0 && !u.Debounce {
		return unfinished[0], grant.Require(ctx, grant.ToProduce(unfinished[0].Queue))
	}
	if u.Delay > 0 {
		return u.schedule(ctx, unfinished)
	}
	return u.push(ctx)
}

// unfinished returns those of a value's jobs that can still run, newest first.
func (s *Service) unfinished(ctx context.Context, tenant uuid.UUID, of store.Value) (holders []store.Holder, _ error) {
	for _, holder := range of.Jobs {
		unfinished, err := s.jobs.Unfinished(ctx, job.Name{
			Tenant: tenant, Queue: holder.Queue, Group: taskinfo.Group, Partition: holder.Partition,
			TransactionID: &holder.TransactionID, MessageID: holder.MessageID,
		})
		if err != nil {
			return nil, err
		}
		if unfinished {
			holders = append(holders, holder)
		}
	}
	return holders, nil
}

func holderOf(message *broker.PushItem, id uuid.UUID) store.Holder {
	return store.Holder{
		Queue: message.Queue, Partition: message.Partition, TransactionID: message.TransactionID, MessageID: id,
		TimerKey: timerKeyOf(message),
	}
}

func timerKeyOf(message *broker.PushItem) string {
	return timer.KeyOfPush(false, []byte(message.Partition), message.TransactionID)
}

// take stores the new holders, or returns errRaced. lastRequest is nil if a debounce since the read does not matter.
func (u *submission) take(
	ctx context.Context, tx *pg.BundleTx, newest store.Holder, others []store.Holder, lastRequest *string,
) error {
	value := store.Value{Owner: []byte(u.Subject), Request: u.Message.TransactionID}
	value.Jobs = append([]store.Holder{newest}, others[:min(len(others), maxHolders-1)]...)

	taken, err := store.Replace(ctx, tx.Tx(), u.Tenant, u.digest, &u.held, &value, lastRequest)
	if err == nil && !taken {
		return errRaced
	}
	return err
}

func (u *submission) push(ctx context.Context) (store.Holder, error) {
	holder := holderOf(&u.Message, uuid.Must(uuid.NewV7()))
	message := broker.Accepted{PushItem: u.Message, Tenant: u.Tenant, ID: holder.MessageID, ProducerSub: u.Subject}
	return holder, u.env.Broker.Append(ctx, broker.AppendRequest{
		Messages: []broker.Accepted{message}, RecordPlaces: true,
		Claim: func(ctx context.Context, tx *pg.BundleTx) error {
			return u.take(ctx, tx, holder, nil, &u.held.Request)
		},
	})
}
