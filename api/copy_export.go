package api

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/feature/step"
	"waggle/feature/task"
	"waggle/feature/timer"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/payload"
	"waggle/internal/domain/taskinfo"
)

// copyTimeout bounds an export or an import.
const copyTimeout = 25 * time.Second

var errBadCopyAfter = job.Invalid("after must be the nextAfter of the previous page of this part")

// copyHandlers exports and imports unfinished work.
type copyHandlers struct {
	kv     *kv.Service
	timers *timer.Service
	tasks  *task.Service
	steps  *step.Service
	jobs   *job.Service
}

func (s *copyHandlers) copyRoutes() []*web.Route {
	return []*web.Route{
		taskRoute("/api/v1/resources/copy", s.exportWork, nil),
		taskRoute("/api/v1/copy", nil, s.importWork),
	}
}

// export is the request for one page of a queue's unfinished work.
type export struct {
	services     *copyHandlers
	tenant       uuid.UUID
	queue, after string
}

// exportWork is GET /api/v1/resources/copy.
func (s *copyHandlers) exportWork(ctx context.Context, x *web.Exchange, _ []byte) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	e := export{services: s, tenant: x.Tenant, queue: parameters.text("queue"), after: parameters.text("after")}
	part := copyinfo.Part(parameters.text("part"))
	partition := parameters.text("partition")
	before := parameters.text("before")
	err := errors.Join(parameters.err, checkName("queue", e.queue), checkName("partition", partition))
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	if e.queue == "" {
		return nil, job.Invalid("queue is required")
	}
	if _, err := s.jobs.CheckCopies(ctx); err != nil {
		return nil, err
	}

	switch part {
	case copyinfo.PartReplays:
		return e.replays(ctx)
	case copyinfo.PartMessages:
		return e.messages(ctx, partition, before)
	case copyinfo.PartSteps:
		return e.steps(ctx)
	case copyinfo.PartMailboxes:
		return e.mailboxes(ctx)
	case copyinfo.PartSignals:
		return e.signals(ctx)
	case copyinfo.PartUnique:
		return e.unique(ctx)
	case copyinfo.PartTimers:
		return e.timers(ctx)
	default:
		return nil, job.Invalid("part must be replays, messages, steps, mailboxes, signals, unique or timers")
	}
}

// replays continues after "OFFSET:PARTITION".
func (e export) replays(ctx context.Context) (page copyinfo.Page, err error) {
	offset := int64(-1)
	number, partition, _ := strings.Cut(e.after, ":")
	if e.after != "" {
		offset, err = strconv.ParseInt(number, 10, 64)
	}
	if err != nil || checkName("after", partition) != nil {
		return page, errBadCopyAfter
	}

	page.Replays, err = e.services.steps.ExportReplays(ctx, e.tenant, e.queue, partition, offset)
	if len(page.Replays) == copyinfo.PageRows {
		last := &page.Replays[len(page.Replays)-1]
		page.NextAfter = fmt.Sprintf("%d:%s", last.Offset, last.Partition)
	}
	return page, err
}

func (e export) messages(ctx context.Context, partition, before string) (page copyinfo.Page, _ error) {
	after, afterErr := strconv.ParseInt(e.after, 10, 63)
	end, beforeErr := strconv.ParseInt(before, 10, 64)
	if afterErr != nil || beforeErr != nil {
		return page, job.Invalid("after and before must be offsets; after is -1 at first")
	}

	offsets, messages, err := e.services.steps.ExportMessages(ctx, e.tenant, e.queue, partition, after+1, end)
	for i := range messages {
		record := appendRecord(nil, offsets[i], &messages[i], true)
		record = appendCount(record, `,"ts":`, messages[i].CreatedAt.UnixMilli())
		page.Messages = append(page.Messages, append(record, '}'))
		page.NextAfter = strconv.FormatInt(offsets[i], 10)
	}
	return page, err
}

func (e export) steps(ctx context.Context) (page copyinfo.Page, err error) {
	page.Steps, page.NextAfter, err = exportByKey(ctx, e, e.services.steps.ExportSteps)
	return page, err
}

func (e export) mailboxes(ctx context.Context) (page copyinfo.Page, err error) {
	page.Mailboxes, page.NextAfter, err = exportByKey(ctx, e, e.services.steps.ExportMailboxes)
	return page, err
}

// exportByKey reads a page of a list that is in the order of the jobs' idempotency keys.
func exportByKey[T any](
	ctx context.Context, e export, list func(context.Context, uuid.UUID, string, uuid.UUID) ([]T, uuid.UUID, error),
) (rows []T, nextAfter string, _ error) {
	after, err := uuid.Parse(cmp.Or(e.after, uuid.Nil.String()))
	if err != nil {
		return nil, "", errBadCopyAfter
	}

	rows, next, err := list(ctx, e.tenant, e.queue, after)
	if next == uuid.Nil {
		return rows, "", err
	}
	return rows, next.String(), err
}

func (e export) signals(ctx context.Context) (page copyinfo.Page, err error) {
	if checkName("after", e.after) != nil {
		return page, errBadCopyAfter
	}
	app, isOfApp := taskinfo.AppOf(e.queue)
	if !isOfApp {
		return page, nil
	}

	page.Signals, err = e.services.steps.ExportSignals(ctx, e.tenant, app, e.after)
	if len(page.Signals) > 0 {
		page.NextAfter = page.Signals[len(page.Signals)-1].Name
	}
	return page, err
}

func (e export) unique(ctx context.Context) (page copyinfo.Page, _ error) {
	after, err := hex.DecodeString(e.after)
	if err != nil {
		return page, errBadCopyAfter
	}

	var next []byte
	page.Unique, next, err = e.services.tasks.ExportUnique(ctx, e.tenant, e.queue, after)
	page.NextAfter = hex.EncodeToString(next)
	return page, err
}

func (e export) timers(ctx context.Context) (page copyinfo.Page, _ error) {
	if checkName("after", e.after) != nil {
		return page, errBadCopyAfter
	}
	timers, err := e.services.timers.Export(ctx, timer.ID{Tenant: e.tenant, Queue: e.queue, Key: e.after})
	if err != nil {
		return page, err
	}

	for _, t := range timers {
		page.NextAfter = t.Key
		if t.Dead {
			continue
		}
		operation, err := e.operationOf(t)
		if err != nil {
			return page, err
		}
		digest := sha256.Sum256(t.Content)
		page.Timers = append(page.Timers, copyinfo.Timer{
			Key: t.Key, DeliverAt: t.DeliverAt.UTC(), ID: t.MessageID, ProducerSub: t.ProducerSub,
			Digest: digest[:], Operation: operation,
		})
	}
	return page, nil
}

// operationOf returns the operation that schedules the same timer.
func (e export) operationOf(t *timer.Timer) ([]byte, error) {
	message, err := e.services.timers.Unpack(t)
	if err != nil {
		return nil, err
	}

	dst := appendField(nil, `{"op":"schedule","queue":`, t.Queue)
	dst = appendField(dst, `,"timerKey":`, t.Key)
	dst = appendField(dst, `,"txn":`, t.TransactionID)
	dst = appendField(dst, `,"deliverAt":`, t.DeliverAt.UTC().Format(time.RFC3339Nano))
	dst = appendNullable(dst, `,"partition":`, t.Partition)
	dst = appendFlag(dst, `,"payloadZstd":`, t.Zstd)
	dst = appendFlag(dst, `,"encrypted":`, t.Encrypted)
	dst = appendMetadata(dst, message.Metadata)

	data := payload.JSON(message.Metadata.Encoding(), message.Payload)
	dst = appendField(dst, `,"payload":`, base64.StdEncoding.EncodeToString(data))
	return append(dst, '}'), nil
}
