package api

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/admin"
	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
)

const defaultStatusWaitMs = 30_000

var errJobName = errors.New("name the job by id alone, by partition and offset, " +
	"or by transactionId with its partition or key")

// jobHandlers lists, shows and cancels jobs.
type jobHandlers struct {
	reader *admin.Reader
	jobs   *job.Service
	turns  web.Turns
}

func (s *jobHandlers) jobRoutes() []*web.Route {
	const messages = "/api/v1/consumer-groups/:group/queues/:queue/messages"
	status := map[string]web.Handler{http.MethodGet: s.showJob, http.MethodHead: s.showJob}
	list := map[string]web.Handler{
		http.MethodGet: s.turns.Limit(s.listJobs), http.MethodHead: s.turns.Limit(s.listJobs),
	}
	return []*web.Route{
		{Pattern: "/api/v1/tasks/jobs", Scoped: true, Methods: list},
		{Pattern: messages + "/status", Scoped: true, Methods: status},
		{Pattern: messages + "/cancel", Scoped: true, Methods: map[string]web.Handler{http.MethodPost: s.cancelJob}},
	}
}

// cancelJob is POST /api/v1/consumer-groups/:group/queues/:queue/messages/cancel.
func (s *jobHandlers) cancelJob(x *web.Exchange) {
	name, ok := parseRequest(x, readCancellation)
	if !ok {
		return
	}

	state, err := s.jobs.Cancel(x.Context(), name)
	if err != nil {
		failJob(x, "cancel job failed", err)
		return
	}
	x.Marshal(struct {
		State jobinfo.State `json:"state"`
	}{state}, nil)
}

// showJob is GET /api/v1/consumer-groups/:group/queues/:queue/messages/status.
func (s *jobHandlers) showJob(x *web.Exchange) {
	name, wait, err := readStatusQuery(x)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	read := s.jobs.Status
	if parameters.flag("details") {
		read = s.jobs.Describe
	}
	until := job.Wait{For: wait, Unless: x.Draining, LargeResult: parameters.flag("wait")}
	if parameters.err != nil {
		x.Fail(http.StatusBadRequest, parameters.err.Error(), "")
		return
	}

	status, err := read(x.Context(), name, until)
	if err != nil {
		failJob(x, "read job status failed", err)
		return
	}
	x.Marshal(status, nil)
}

func failJob(x *web.Exchange, text string, err error) {
	refusal, refused := errors.AsType[*feature.Error](err)
	switch {
	case refused:
		x.SuggestRetry(refusal.Status)
		x.Fail(refusal.Status, refusal.Detail, refusal.Code)
	case x.ClientGone():
		x.Status = web.StatusClientGone
	case broker.CauseOf(err).Reason == fault.MigrationRequired:
		failPop(x, err)
	default:
		x.FailBroker(text, err)
	}
}

// jobFields are the fields or parameters that name a job. Absent ones are nil.
type jobFields struct {
	id, partition, key, transactionID *string
	offset                            *int64
}

// cancellationFields is strict, because a misspelled key or partition could select another job.
var cancellationFields = fieldSet{
	Of: "a cancellation", Names: []string{"id", "partition", "offset", "key", "transactionId"},
}

func readCancellation(x *web.Exchange, data []byte) (job.Name, error) {
	if err := jsonwire.Check(data); err != nil {
		return job.Name{}, badBody(err)
	}
	body, _ := objectOf(data)

	var fields jobFields
	var errs [6]error
	fields.id, errs[0] = body.text("id", false)
	fields.partition, errs[1] = body.text("partition", false)
	fields.key, errs[2] = body.text("key", false)
	fields.transactionID, errs[3] = body.text("transactionId", false)
	fields.offset, errs[4] = readAckOffset(body["offset"])
	errs[5] = cancellationFields.check(body)
	if err := errors.Join(errs[:]...); err != nil {
		return job.Name{}, err
	}
	return readJobName(x, fields)
}

func readStatusQuery(x *web.Exchange) (name job.Name, wait time.Duration, err error) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	fields := jobFields{
		id: parameters.optional("id"), partition: parameters.optional("partition"),
		key: parameters.optional("key"), transactionID: parameters.optional("transactionId"),
	}
	if offset := parameters.optional("offset"); offset != nil {
		if fields.offset, err = readAckOffset([]byte(*offset)); err != nil {
			return name, 0, err
		}
	}

	if wait, err = readStatusWait(x, &parameters); err != nil {
		return name, 0, err
	}

	name, err = readJobName(x, fields)
	return name, wait, err
}

// readStatusWait reads the parameters wait and timeout. It also returns the errors of those that were read before.
// A request that may wait gives up its share of the gate.
func readStatusWait(x *web.Exchange, parameters *typed) (time.Duration, error) {
	wait := time.Duration(parameters.number("timeout", defaultStatusWaitMs)) * time.Millisecond
	if wait < 0 || wait > job.MaxWait {
		return 0, fmt.Errorf("timeout must be from 0 to %d milliseconds", job.MaxWait.Milliseconds())
	}
	if !parameters.flag("wait") {
		wait = 0
	}
	if wait > 0 {
		x.EndShare()
	}
	return wait, parameters.err
}

// readJobName checks the path and the fields. As in a push, a partition overrides the key, and neither means the
// default.
func readJobName(x *web.Exchange, fields jobFields) (job.Name, error) {
	name := job.Name{
		Tenant: x.Tenant, Queue: x.Names[1], Group: groupName(x.Names[0]), Partition: broker.DefaultPartition,
		Key: fields.key, Offset: fields.offset, TransactionID: fields.transactionID,
	}
	if fields.partition != nil {
		name.Partition, name.Key = *fields.partition, nil
	}

	switch {
	case fields.id != nil && fields == jobFields{id: fields.id}:
		id, err := uuid.Parse(*fields.id)
		if err != nil {
			return name, errors.New("id must be a message ID, which is a UUID")
		}
		name.ID = &id
	case fields.id != nil, (fields.offset == nil) == (fields.transactionID == nil):
		return name, errJobName
	case fields.offset != nil && fields.partition == nil:
		return name, errJobName
	case fields.transactionID != nil && len(*fields.transactionID) > maxTransactionID:
		return name, fmt.Errorf("transactionId must be at most %d bytes", maxTransactionID)
	}

	// This is a parameter of a cancellation too, because release 0.5.0 refuses unknown fields in the body.
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	if text := parameters.optional("messageId"); text != nil {
		id, err := uuid.Parse(*text)
		if err != nil || name.TransactionID == nil {
			return name, errors.New("messageId must be the UUID that the push returned, and needs its transactionId")
		}
		name.MessageID = id
	}
	if parameters.err != nil {
		return name, parameters.err
	}

	err := errors.Join(checkGroup(x.Names[0]), checkName("queue", name.Queue), checkName("partition", name.Partition))
	return name, err
}
