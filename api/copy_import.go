package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/kv"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// importWork is POST /api/v1/copy.
func (s *copyHandlers) importWork(ctx context.Context, x *web.Exchange, body []byte) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()

	request, err := readImport(body)
	if err != nil {
		return nil, job.Invalid("%v", err)
	}
	if err := grant.Require(ctx, grant.ToManage(request.Queue)); err != nil {
		return nil, err
	}

	response := copyinfo.Imported{KeepsSubjects: mayNameSubjects(x), HasWorkflows: s.steps.HasWorkflows()}
	if response.CanEncrypt, err = s.jobs.CheckCopies(ctx); err != nil {
		return nil, err
	}
	if len(request.items)+len(request.timers)+len(request.kv) > 0 {
		if response.Versions, err = s.importMessages(ctx, x, request); err != nil {
			return nil, err
		}
	}
	if request.HasJobState() {
		err = s.importJobState(ctx, x.Tenant, &request.Import)
	}
	return response, err
}

// mayNameSubjects reports whether the caller could also create a credential for any subject.
func mayNameSubjects(x *web.Exchange) bool {
	return x.Identity == nil || x.Identity.Roles.May(auth.Admin)
}

// importMessages commits the items, timers and key-value operations, and returns the versions of those keys.
func (s *copyHandlers) importMessages(ctx context.Context, x *web.Exchange, request *importRequest) ([]int64, error) {
	copied := &job.Copied{Tenant: x.Tenant, Queue: request.Queue, IDs: request.IDs}
	for i := range request.items {
		copied.Messages = append(copied.Messages, broker.Accepted{
			PushItem: request.items[i], Tenant: x.Tenant, ID: request.IDs[i], ProducerSub: x.ProducerSub,
		})
	}

	keys, err := s.kv.Prepare(ctx, x.Tenant, request.kv)
	if err != nil {
		return nil, err
	}
	copied.Riders = append(copied.Riders, keys)

	if len(request.timers) > 0 {
		timers, err := s.timers.Prepare(ctx, x.Tenant, x.ProducerSub, request.timers)
		if err != nil {
			return nil, err
		}
		timers.Continue(request.Timers, mayNameSubjects(x))
		for i := range request.Timers {
			copied.IDs = append(copied.IDs, request.Timers[i].ID)
		}
		copied.Riders = append(copied.Riders, timers)
	}

	if err := s.jobs.StoreCopied(ctx, copied); err != nil {
		return nil, importRefusal(err, keys)
	}
	versions := make([]int64, len(keys.Results))
	for i := range keys.Results {
		versions[i] = keys.Results[i].Row.Version
	}
	return versions, nil
}

// importRefusal turns the rollback of a rider into a response.
func importRefusal(err error, keys *kv.Request) error {
	rollback, isRollback := errors.AsType[*broker.Rollback](err)
	switch {
	case !isRollback || rollback.Reason == broker.ReasonDatabase:
		return err
	case errors.As(keys.Refusal, new(*feature.Error)):
		return keys.Refusal
	default:
		return feature.Refuse(http.StatusConflict, rollback.Reason, "%s", rollback.Text)
	}
}

// importJobState stores the steps before the jobs and the signals, which depend on them.
func (s *copyHandlers) importJobState(ctx context.Context, tenant uuid.UUID, request *copyinfo.Import) (err error) {
	app, _ := taskinfo.AppOf(request.Queue)
	in := job.Name{Tenant: tenant, Queue: request.Queue, Group: request.Group, Partition: request.Partition}

	if len(request.Steps) > 0 {
		err = s.steps.ImportSteps(ctx, tenant, request.Queue, request.Steps)
	}
	if err == nil && len(request.Ended) > 0 {
		err = s.steps.ForgetUndos(ctx, in, request.Ended)
	}
	if err == nil && len(request.Mailboxes) > 0 {
		err = s.steps.ImportMailboxes(ctx, tenant, request.Queue, request.Mailboxes)
	}
	if err == nil && len(request.Jobs) > 0 {
		err = s.steps.ImportJobs(ctx, s.jobs, in, request.Jobs)
	}
	if err == nil && len(request.Signals) > 0 {
		err = s.steps.ImportSignals(ctx, tenant, app, request.Signals)
	}
	if err == nil && len(request.Unique) > 0 {
		err = s.tasks.ImportUnique(ctx, tenant, request.Unique)
	}
	if err != nil {
		return err
	}

	audit.Record(ctx, audit.Change{Tenant: tenant, Action: "queue.import", Queue: request.Queue, Details: audit.Values{
		"jobs": len(request.Jobs), "jobsWithSteps": len(request.Steps), "jobsWithMessages": len(request.Mailboxes),
		"signals": len(request.Signals), "uniqueValues": len(request.Unique),
	}})
	return nil
}
