package api

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/internal/domain/jobinfo"
)

const defaultStatusWaitMs = 30_000

var errJobName = errors.New("name the job by id alone, by partition and offset, " +
	"or by transactionId with its partition or key")

func (s *Server) jobRoutes() []*route {
	const messages = "/api/v1/consumer-groups/:group/queues/:queue/messages"
	status := map[string]handler{http.MethodGet: s.showJob, http.MethodHead: s.showJob}
	list := map[string]handler{http.MethodGet: s.inTurn(s.listJobs), http.MethodHead: s.inTurn(s.listJobs)}
	return []*route{
		{pattern: "/api/v1/tasks/jobs", scoped: true, methods: list},
		{pattern: messages + "/status", scoped: true, methods: status},
		{pattern: messages + "/cancel", scoped: true, methods: map[string]handler{http.MethodPost: s.cancelJob}},
	}
}

// cancelJob is POST /api/v1/consumer-groups/:group/queues/:queue/messages/cancel.
func (s *Server) cancelJob(x *exchange) {
	name, ok := parseBody(x, x.readCancellation)
	if !ok {
		return
	}

	state, err := s.parts.Jobs.Cancel(x.r.Context(), name)
	if err != nil {
		x.failJob("cancel job failed", err)
		return
	}
	x.marshal(struct {
		State jobinfo.State `json:"state"`
	}{state}, nil)
}

// showJob is GET /api/v1/consumer-groups/:group/queues/:queue/messages/status.
func (s *Server) showJob(x *exchange) {
	name, wait, err := x.readStatusQuery()
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	read := s.parts.Jobs.Status
	if parameters.flag("details") {
		read = s.parts.Jobs.Describe
	}
	if parameters.err != nil {
		x.fail(http.StatusBadRequest, parameters.err.Error(), "")
		return
	}

	status, err := read(x.r.Context(), name, job.Wait{For: wait, Unless: s.parts.Draining})
	if err != nil {
		x.failJob("read job status failed", err)
		return
	}
	x.marshal(status, nil)
}

func (x *exchange) failJob(text string, err error) {
	refusal, refused := errors.AsType[*feature.Error](err)
	switch {
	case refused:
		x.suggestRetry(refusal.Status)
		x.fail(refusal.Status, refusal.Detail, refusal.Code)
	case x.clientGone():
		x.status = statusClientGone
	case broker.CauseOf(err).Reason == fault.MigrationRequired:
		x.failPop(err)
	default:
		x.failBroker(text, err)
	}
}

// jobFields are the fields or parameters that name a job. Absent ones are nil.
type jobFields struct {
	id, partition, key, transactionID *string
	offset                            *int64
}

// cancellationFields is strict, because a misspelled key or partition could select another job.
var cancellationFields = fieldSet{
	of: "a cancellation", names: []string{"id", "partition", "offset", "key", "transactionId"},
}

func (x *exchange) readCancellation(data []byte) (job.Name, error) {
	if err := checkJSON(data); err != nil {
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
	return x.jobName(fields)
}

func (x *exchange) readStatusQuery() (name job.Name, wait time.Duration, err error) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	fields := jobFields{
		id: parameters.optional("id"), partition: parameters.optional("partition"),
		key: parameters.optional("key"), transactionID: parameters.optional("transactionId"),
	}
	if offset := parameters.optional("offset"); offset != nil {
		if fields.offset, err = readAckOffset([]byte(*offset)); err != nil {
			return name, 0, err
		}
	}

	if wait, err = x.readStatusWait(&parameters); err != nil {
		return name, 0, err
	}

	name, err = x.jobName(fields)
	return name, wait, err
}

// readStatusWait reads the parameters wait and timeout. It also returns the errors of those that were read before.
// A request that may wait gives up its share of the gate.
func (x *exchange) readStatusWait(parameters *typed) (time.Duration, error) {
	wait := time.Duration(parameters.number("timeout", defaultStatusWaitMs)) * time.Millisecond
	if wait < 0 || wait > job.MaxWait {
		return 0, fmt.Errorf("timeout must be from 0 to %d milliseconds", job.MaxWait.Milliseconds())
	}
	if !parameters.flag("wait") {
		wait = 0
	}
	if wait > 0 {
		x.ticket.Leave()
	}
	return wait, parameters.err
}

// jobName checks the path and the fields. As in a push, a partition overrides the key, and neither means the default.
func (x *exchange) jobName(fields jobFields) (job.Name, error) {
	name := job.Name{
		Tenant: x.tenant, Queue: x.names[1], Group: groupName(x.names[0]), Partition: broker.DefaultPartition,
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
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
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

	err := errors.Join(checkGroup(x.names[0]), checkName("queue", name.Queue), checkName("partition", name.Partition))
	return name, err
}
