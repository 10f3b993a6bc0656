package api

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"waggle/api/auth"
	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/timer"
	"waggle/internal/domain/grant"
)

// authorize applies the route's resource to a caller who has grants instead of a role. It responds and returns false
// if the request is refused. Otherwise the request's context carries the grants from now on.
func authorize(x *web.Exchange) bool {
	if !x.Access.Restricted() {
		return true
	}

	method := x.R.Method
	if method == http.MethodHead {
		method = http.MethodGet
	}
	check := routeResources[method+" "+x.Pattern]
	if check == nil {
		level := max(auth.LevelOf(method, x.Path), auth.ReadOnly)
		x.Deny(reasonRole, fmt.Sprintf("no grant allows this route; use a credential with the %s role", level))
		return false
	}

	x.R = x.R.WithContext(grant.With(x.Context(), x.Access))
	return !x.LacksGrant(check(x))
}

func mayPush(x *web.Exchange, items []broker.PushItem) bool {
	for i := range items {
		checked := i > 0 && items[i].Queue == items[i-1].Queue
		if !checked && !x.May(grant.ToProduce(items[i].Queue)) {
			return false
		}
	}
	return true
}

// mayPop leaves a pop by namespace or task to the broker, which skips the queues that are not granted.
func mayPop(x *web.Exchange, request *broker.PopRequest) bool {
	if !request.Discovery {
		return x.May(grant.ToConsume(request.Queue, request.Group))
	}
	return x.Access.AllowsGroup(cmp.Or(request.Group, broker.QueueMode)) || x.May(grant.ToConsume("*", request.Group))
}

// acksLackGrant responds with 403 and returns true if the broker has refused the acks. It refuses all or none.
func acksLackGrant(x *web.Exchange, results []broker.AckResult) bool {
	if len(results) == 0 || results[0].Cause.Reason != grant.Reason {
		return false
	}
	return x.LacksGrant(&grant.MissingError{Grant: results[0].Cause.Detail})
}

// authorizeTimers checks the queues of the operations, and limits a mere producer to its own timers.
func authorizeTimers(x *web.Exchange, operations []timer.Operation) error {
	if !x.WriteOnly && !x.Access.Restricted() {
		return nil
	}

	for i := range operations {
		queue := operations[i].Message.Queue
		if err := x.Access.Check(grant.ToProduce(queue)); err != nil {
			return err
		}
		operations[i].OwnOnly = !x.Identity.Grants.Allows(grant.ToConfigure(queue)) && !sharesBatch(x, &operations[i])
		operations[i].SeesOthers = x.Identity.Access(auth.ReadOnly).Allows(grant.ToInspect(queue))
	}
	return nil
}

// sharesBatch reports whether the operation sets the timer of an SDK's batch, whose counter the caller may change.
// The worker that finishes the last job replaces that timer, which another subject has set.
func sharesBatch(x *web.Exchange, operation *timer.Operation) bool {
	const namespace, keyPrefix = "batch", "batch:" // as in the Batch of the clients up to 0.7.0
	setsBatch := !operation.Cancel && strings.HasPrefix(operation.Key, keyPrefix)
	return setsBatch && x.Identity.Grants.Allows(grant.ToUseKV(namespace))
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
