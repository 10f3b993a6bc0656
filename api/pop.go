package api

import (
	"errors"
	"net/http"
	"time"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/domain/longpoll"
	"waggle/internal/domain/tally"
)

// consumerHandlers serves pops, acks and lease extensions.
type consumerHandlers struct {
	plane       DataPlane
	waits       *longpoll.Registry
	auth        *auth.Verifier
	strictQueen bool
	popTimeout  time.Duration
}

// The three forms of a pop.
func (s *consumerHandlers) popPinned(x *web.Exchange) {
	s.pop(x, broker.PopRequest{Queue: x.Names[0], Partition: x.Names[1], Pinned: true})
}

func (s *consumerHandlers) popQueue(x *web.Exchange) { s.pop(x, broker.PopRequest{Queue: x.Names[0]}) }

func (s *consumerHandlers) popDiscovery(x *web.Exchange) {
	s.pop(x, broker.PopRequest{Discovery: true})
}

const (
	defaultBatch      = 200
	defaultPartitions = 1
)

func (s *consumerHandlers) pop(x *web.Exchange, request broker.PopRequest) {
	request.Tenant, request.Consumer = x.Tenant, consumerOf(x)
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	refusal, err := s.readPop(x, &parameters, &request)
	switch {
	case err != nil:
		x.Text(http.StatusBadRequest, "Failed to deserialize query string: "+err.Error())
		return
	case refusal != "":
		x.Answer(http.StatusBadRequest, func(dst []byte) []byte {
			dst = appendField(dst, `{"success":false,"error":`, refusal)
			return append(dst, `,"messages":[]}`...)
		})
		return
	case !mayPop(x, &request):
		return
	}
	release := s.registerWait(x, &request)
	if release == nil {
		return
	}
	defer release()

	answer, err := s.plane.Pop(x.Context(), request)
	s.setFilterVersion(x, &request)
	if answer != nil {
		defer answer.Release()
	}
	ended := x.ClientGone() || x.KeyHasEnded()
	if ended && !mayHaveConsumed(&request, answer, err) {
		s.abandonPop(x, answer)
		return
	}

	x.MustRespond()
	describeWait(x, answer)
	switch {
	case err != nil:
		failPop(x, err)
	case isEmptyPop(answer):
		x.NoContent()
	case answer.Paused:
		x.JSON(http.StatusOK, []byte(pausedPop))
	case acceptsCompactPop(x, answer, nil) && !request.AutoAck:
		writeCompactPop(x, answer, nil)
	default:
		writePop(x, &request, answer, nil)
	}
}

// mayHaveConsumed reports whether a pop has taken messages that cannot be given back, or may have.
func mayHaveConsumed(request *broker.PopRequest, answer *broker.PopAnswer, err error) bool {
	if !request.AutoAck {
		return false
	}
	if err != nil {
		return broker.CauseOf(err).Reason == fault.OutcomeUnknown
	}
	return answer != nil && len(answer.Parts) > 0
}

// isEmptyPop reports whether there is nothing to tell the client.
func isEmptyPop(answer *broker.PopAnswer) bool {
	return answer == nil || len(answer.Parts) == 0 && !answer.Conflation && !answer.ConflationConflict
}

// abandonPop ends a request whose client has gone, and returns its messages, if any, without counting a delivery.
func (s *consumerHandlers) abandonPop(x *web.Exchange, answer *broker.PopAnswer) {
	if answer != nil {
		s.plane.GiveBack(answer)
	}
	x.NoContent()
	x.Status = web.StatusClientGone
}

// consumerOf is who asks. Of several headers the last one counts: the nearest proxy has added it.
func consumerOf(x *web.Exchange) broker.Consumer {
	c := broker.Consumer{Address: x.R.RemoteAddr, Subject: x.ProducerSub}
	if named := x.R.Header["X-Forwarded-For"]; len(named) > 0 {
		c.ForwardedFor = named[len(named)-1]
	}
	if named := x.R.Header["User-Agent"]; len(named) > 0 {
		c.UserAgent = named[0]
	}
	if named := x.R.Header[tally.NameHeader]; len(named) > 0 {
		c.Name = named[0]
	}
	return c
}

// readPop fills request from the query string. err is about a parameter that does not parse, refusal about a request
// that cannot be.
func (s *consumerHandlers) readPop(
	x *web.Exchange, parameters *typed, request *broker.PopRequest,
) (refusal string, err error) {
	request.MaxBytes = parameters.number("maxBytes", 0)
	request.Batch = parameters.number("batch", defaultBatch)
	request.Partitions = parameters.number("partitions", defaultPartitions)
	request.Wait = parameters.flag("wait")
	millis := parameters.number("timeout", int(s.popTimeout.Milliseconds()))
	request.Timeout = time.Duration(max(0, millis)) * time.Millisecond
	request.AutoAck = parameters.flag("autoAck")
	request.LeaseSeconds = max(0, parameters.number("leaseSeconds", 0))
	request.Group = groupName(parameters.text("consumerGroup"))
	request.SubscriptionMode = parameters.text("subscriptionMode")
	request.SubscriptionFrom = parameters.text("subscriptionFrom")
	namespace, task := parameters.optional("namespace"), parameters.optional("task")
	request.BatchDefault, request.PartitionsDefault = parameters.absent("batch"), parameters.absent("partitions")
	request.Conflation = parameters.optionalFlag("conflation")
	request.Autopilot = parameters.flag("autopilot")
	request.Delivery = broker.Delivery(keyword(parameters.text("delivery")))
	request.PerKey = parameters.number("perKey", 0)
	digests := parameters.optional("taskDigests")
	if parameters.err != nil {
		return "", parameters.err
	}
	if err := x.Refusal(ignoredSubscription(request.SubscriptionMode, request.SubscriptionFrom)); err != nil {
		return err.Error(), nil
	}
	if request.Group == broker.QueueMode {
		request.Group = ""
	}
	// The order of the refusals is the contract's.
	if refusal := refuseConflation(request); refusal != "" {
		return refusal, nil
	}
	if err := checkDelivery(request, !parameters.absent("perKey")); err != nil {
		return err.Error(), nil
	}
	if err := readTasks(request, parameters.query["tasks"], digests); err != nil {
		return err.Error(), nil
	}
	if request.PerKey != 0 && request.Delivery != broker.PerKey {
		if err := x.Refusal(web.WithoutEffect("perKey", "without delivery=key", "set that, or remove it")); err != nil {
			return err.Error(), nil
		}
	}
	if request.Discovery {
		if request.Namespace, request.Task = namespace, task; namespace == nil && task == nil {
			return "namespace or task is required", nil
		}
	}
	err = errors.Join(checkName("queue", request.Queue), checkName("partition", request.Partition))
	if request.Discovery {
		err = errors.Join(checkOptional("namespace", namespace), checkOptional("task", task))
	}
	if err == nil {
		err = checkGroup(request.Group)
	}
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// refuseConflation says why a pop cannot conflate, nothing if it can or does not ask to.
func refuseConflation(request *broker.PopRequest) string {
	switch {
	case request.Conflation == nil || !*request.Conflation:
		return ""
	case request.Group == "":
		return "conflation requires consumerGroup: it is a property of a queue and a group"
	case request.AutoAck:
		return "conflation cannot be combined with autoAck"
	case request.Delivery == broker.PerKey, request.Delivery == broker.PerMessage:
		return "conflation cannot be combined with key or message delivery"
	}
	return ""
}

// setFilterVersion lets a worker notice that its group's filter has changed, even if the pop is empty.
func (s *consumerHandlers) setFilterVersion(x *web.Exchange, request *broker.PopRequest) {
	if !acceptsCompact(x) {
		return
	}
	if version := s.plane.FilterVersion(request); version != "" {
		x.W.Header().Set("Waggle-Filter-Version", version)
	}
}
