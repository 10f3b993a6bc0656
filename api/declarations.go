package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"unicode/utf8"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/cron"
	"waggle/internal/domain/grant"
)

const (
	// declarationPage is small, because each schedule has a payload and each group may have a filter.
	declarationPage = 100
	// destinationGroup begins the name of a destination's group.
	destinationGroup = "destination:"
	destinationNote  = "the connectors file declares this group"
)

var errDeclarationKind = errors.New("kind must be queue, group or schedule")

// declarationHandlers serves `waggle export` and `waggle apply`.
type declarationHandlers struct {
	broker    *broker.Broker
	schedules *cron.Service
	turns     web.Turns
}

func (s *declarationHandlers) declarationRoutes() []*web.Route {
	list := s.turns.Limit(s.listDeclarations)
	return []*web.Route{
		{
			Pattern: "/api/v1/resources/declarations", Scoped: true,
			Methods: map[string]web.Handler{http.MethodGet: list, http.MethodHead: list},
		},
		{
			Pattern: "/api/v1/configure/preview", Scoped: true,
			Methods: map[string]web.Handler{http.MethodPost: s.preview},
		},
	}
}

// declarationLister reads the page that follows a position, and returns what the caller may see of it. It moves the
// position to the end of the page, and reports whether more may follow.
type declarationLister func(
	x *web.Exchange, after *client.Declaration,
) (visible []client.Declaration, more bool, err error)

// listDeclarations is GET /api/v1/resources/declarations. It has no cursor, which could name a hidden queue.
func (s *declarationHandlers) listDeclarations(x *web.Exchange) {
	q := parseQuery(x.R.URL.RawQuery)
	after := client.Declaration{Queue: q.loose("afterQueue"), Name: q.loose("afterName")}
	list := map[string]declarationLister{
		client.DeclaredQueue:    s.declaredQueues,
		client.DeclaredGroup:    s.declaredGroups,
		client.DeclaredSchedule: s.declaredSchedules,
	}[cmp.Or(q.loose("kind"), client.DeclaredQueue)]

	err := errors.Join(checkName("afterQueue", after.Queue), checkStoredName("afterName", after.Name))
	if list == nil {
		err = errDeclarationKind
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	var page []client.Declaration
	for more := true; more && len(page) == 0; {
		if page, more, err = list(x, &after); err != nil {
			failDeclaration(x, err)
			return
		}
	}
	x.Marshal(append([]client.Declaration{}, page...), nil)
}

// checkStoredName allows the control characters that a group's name may have.
func checkStoredName(what, name string) error {
	if len(name) > maxName || !utf8.ValidString(name) || strings.Contains(name, "\x00") {
		return fmt.Errorf("%s must be at most %d bytes of UTF-8 without NUL characters", what, maxName)
	}
	return nil
}

func failDeclaration(x *web.Exchange, err error) {
	if refusal, ok := errors.AsType[*feature.Error](err); ok {
		x.Fail(refusal.Status, refusal.Detail, refusal.Code)
		return
	}
	x.FailBroker("read configuration failed", err)
}

func (s *declarationHandlers) declaredQueues(
	x *web.Exchange, after *client.Declaration,
) (visible []client.Declaration, more bool, err error) {
	queues, err := s.broker.DeclaredQueues(x.Context(), x.Tenant, after.Queue, declarationPage)
	for _, q := range queues {
		after.Queue = q.Name
		d := client.Declaration{Kind: client.DeclaredQueue, Queue: q.Name, Settings: settingsObject(q.Options)}
		if q.HasProtocolSettings {
			d.Note = "settings that only Kafka or SQS clients use are not shown, and apply keeps them"
		}
		if x.Access.Allows(grant.ToInspect(q.Name)) {
			visible = append(visible, d)
		}
	}
	return visible, len(queues) == declarationPage, err
}

func (s *declarationHandlers) declaredGroups(
	x *web.Exchange, after *client.Declaration,
) (visible []client.Declaration, more bool, err error) {
	source := s.broker
	groups, err := source.DeclaredGroups(x.Context(), x.Tenant, after.Queue, after.Name, declarationPage)
	for _, g := range groups {
		after.Queue, after.Name = g.Queue, g.Name
		if x.Access.Allows(grant.ToInspect(g.Queue)) {
			visible = append(visible, declaredGroup(g))
		}
	}
	return visible, len(groups) == declarationPage, err
}

func declaredGroup(g broker.DeclaredGroup) client.Declaration {
	d := client.Declaration{Kind: client.DeclaredGroup, Queue: g.Queue, Name: g.Name}
	d.Settings = withoutDefaults(groupObject(g.Settings), groupObject(broker.GroupSettings{}))

	switch {
	case strings.HasPrefix(g.Name, destinationGroup):
		d.Note = destinationNote
	case g.Conflation:
		d.Note = "it uses conflation, which only its first pop can choose"
	case !g.Registered:
		d.Note = "its consumers choose their partitions and start, as Kafka clients do"
	}
	d.Omitted = d.Note != ""
	return d
}

func groupObject(settings broker.GroupSettings) object {
	fields := settingsObject(shownSettings(settings))
	if settings.Delivery == "" {
		fields["delivery"] = json.RawMessage("null")
	}
	return fields
}

// settingsObject encodes each member of a map or struct.
func settingsObject(settings any) object {
	encoded, _ := json.Marshal(settings) // settings are texts, flags and finite numbers
	fields, _ := objectOf(encoded)
	return fields
}

func withoutDefaults(settings, defaults object) object {
	maps.DeleteFunc(settings, func(name string, value json.RawMessage) bool {
		return bytes.Equal(value, defaults[name])
	})
	return settings
}
