package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
)

// authorize applies the route's resource to a caller who has grants instead of a role. It responds and returns false
// if the request is refused. Otherwise the request's context carries the grants from now on.
func (x *exchange) authorize() bool {
	if !x.access.Restricted() {
		return true
	}

	method := x.r.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	check := routeResources[method+" "+x.pattern]
	if check == nil {
		level := max(auth.LevelOf(method, x.path), auth.ReadOnly)
		x.deny(reasonRole, fmt.Sprintf("no grant allows this route; use a credential with the %s role", level))
		return false
	}

	x.r = x.r.WithContext(grant.With(x.r.Context(), x.access))
	return !x.lacksGrant(check(x))
}

// deny responds with 403. Released clients need this error text: they take any other for a proxy's, and retry.
func (x *exchange) deny(code, detail string) {
	x.server.metrics.refused.WithLabelValues(code).Inc()
	x.answer(http.StatusForbidden, func(dst []byte) []byte {
		dst = appendField(dst, `{"error":"Insufficient permissions","code":`, code)
		dst = appendField(dst, `,"detail":`, detail)
		return append(dst, '}')
	})
}

// lacksGrant responds with 403 and returns true if the error is a missing grant.
func (x *exchange) lacksGrant(err error) bool {
	missing, refused := errors.AsType[*grant.MissingError](err)
	if refused {
		x.deny(grant.Reason, missing.Error())
	}
	return refused
}

// may responds with 403 and returns false unless the caller meets the need.
func (x *exchange) may(need grant.Need) bool { return !x.lacksGrant(x.access.Check(need)) }

func (x *exchange) mayPush(items []broker.PushItem) bool {
	for i := range items {
		checked := i > 0 && items[i].Queue == items[i-1].Queue
		if !checked && !x.may(grant.ToProduce(items[i].Queue)) {
			return false
		}
	}
	return true
}

// mayPop leaves a pop by namespace or task to the broker, which skips the queues that are not granted.
func (x *exchange) mayPop(request *broker.PopRequest) bool {
	if !request.Discovery {
		return x.may(grant.ToConsume(request.Queue, request.Group))
	}
	return x.access.AllowsGroup(cmp.Or(request.Group, broker.QueueMode)) || x.may(grant.ToConsume("*", request.Group))
}

// acksLackGrant responds with 403 and returns true if the broker has refused the acks. It refuses all or none.
func (x *exchange) acksLackGrant(results []broker.AckResult) bool {
	if len(results) == 0 || results[0].Cause.Reason != grant.Reason {
		return false
	}
	return x.lacksGrant(&grant.MissingError{Grant: results[0].Cause.Detail})
}

// authorizeTimers checks the queues of the operations, and limits a mere producer to its own timers.
func (x *exchange) authorizeTimers(operations []timer.Operation) error {
	if !x.writeOnly && !x.access.Restricted() {
		return nil
	}

	for i := range operations {
		queue := operations[i].Message.Queue
		if err := x.access.Check(grant.ToProduce(queue)); err != nil {
			return err
		}
		operations[i].OwnOnly = !x.identity.Grants.Allows(grant.ToConfigure(queue)) && !x.sharesBatch(&operations[i])
		operations[i].SeesOthers = x.identity.Access(auth.ReadOnly).Allows(grant.ToInspect(queue))
	}
	return nil
}

// sharesBatch reports whether the operation sets the timer of an SDK's batch, whose counter the caller may change.
// The worker that finishes the last job replaces that timer, which another subject has set.
func (x *exchange) sharesBatch(operation *timer.Operation) bool {
	const namespace, keyPrefix = "batch", "batch:" // as in the Batch of the clients up to 0.7.0
	setsBatch := !operation.Cancel && strings.HasPrefix(operation.Key, keyPrefix)
	return setsBatch && x.identity.Grants.Allows(grant.ToUseKV(namespace))
}

// needToConfigure lets a group's members set what a worker declares: where the group starts, and its filter.
func needToConfigure(request broker.ConfigureGroupRequest) grant.Need {
	declared := broker.ConfigureGroupRequest{
		Tenant: request.Tenant, Queue: request.Queue, Group: request.Group,
		SubscriptionMode: request.SubscriptionMode, SubscriptionFrom: request.SubscriptionFrom,
		Topics: request.Topics, Filter: request.Filter,
	}
	if request == declared {
		return grant.ToConsume(request.Queue, request.Group)
	}
	return grant.ToManage(request.Queue)
}
