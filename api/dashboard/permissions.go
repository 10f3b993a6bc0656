package dashboard

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"waggle/api/auth"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
)

// This file only decides what pages offer. The API decides what a user may do.

// permission is what the API requires for an action.
type permission struct {
	// method and path, below /api/v1/, select the role that is enough.
	method, path string
	// granted is the grant that is enough instead. Zero means that none is.
	granted grant.Action
}

var (
	toConfigure      = permission{http.MethodPost, "configure", grant.Manage}
	toChangeGroup    = permission{http.MethodPost, "consumer-groups", grant.Manage}
	toReplay         = permission{http.MethodPost, "dlq", grant.Manage}
	toChangeTimer    = permission{http.MethodDelete, "timers", grant.Manage}
	toChangeSchedule = permission{http.MethodPut, "schedules", grant.Manage}
	toPauseTask      = permission{http.MethodPost, "tasks/pause", grant.Manage}
	toChangeAPIKey   = permission{method: http.MethodPost, path: "api-keys"}
	toChangeCluster  = permission{method: http.MethodPost, path: "system"}
)

// permissions has an entry for each action.
var permissions = map[string]permission{
	"push":         {http.MethodPost, "push", grant.Produce},
	"create-queue": toConfigure,
	"options":      toConfigure,
	"pause":        toConfigure,
	"resume":       toConfigure,
	"purge":        {http.MethodPost, "purge", grant.Manage},
	"delete-queue": {http.MethodDelete, "resources/queues/", grant.Manage},

	"seek":                toChangeGroup,
	"seek-message":        toChangeGroup,
	"pause-group":         toChangeGroup,
	"resume-group":        toChangeGroup,
	"group-settings":      toChangeGroup,
	"retry-message":       toChangeGroup,
	"dead-letter-message": toChangeGroup,
	"cancel-job":          toChangeGroup,
	"delete-group":        {http.MethodDelete, "consumer-groups/", grant.Manage},

	"replay":             toReplay,
	"replay-all":         toReplay,
	"retry-job":          toReplay,
	"delete-letters":     {http.MethodDelete, "dlq/", grant.Manage},
	"delete-all-letters": {http.MethodDelete, "dlq", grant.Manage},

	"pause-task":   toPauseTask,
	"resume-task":  toPauseTask,
	"send-signal":  {http.MethodPost, "tasks/signal", grant.Produce},
	"send-message": {http.MethodPost, "tasks/send", grant.Produce},
	"cancel-flow":  {http.MethodPost, "flows", grant.Manage},

	"cancel-timer":    toChangeTimer,
	"retry-timer":     toChangeTimer,
	"create-schedule": toChangeSchedule,
	"pause-schedule":  toChangeSchedule,
	"resume-schedule": toChangeSchedule,
	"run-schedule":    toChangeSchedule,
	"delete-schedule": toChangeSchedule,
	"delete-key":      {http.MethodPost, "kv", grant.KV},

	"create-api-key":   toChangeAPIKey,
	"rotate-api-key":   toChangeAPIKey,
	"revoke-api-key":   toChangeAPIKey,
	"retry-outbox":     toChangeCluster,
	"push-maintenance": toChangeCluster,
	"pop-maintenance":  toChangeCluster,
}

var grantNeeds = map[grant.Action]func(name string) grant.Need{
	grant.Produce: grant.ToProduce, grant.Manage: grant.ToManage, grant.KV: grant.ToUseKV,
}

var (
	errLacksRole     = refuse(http.StatusForbidden, "this action needs another role, or a grant")
	errNeedsOperator = refuse(http.StatusForbidden, "this action needs an operator's credential")
)

// authorize returns an error unless the user may take an action on what the parameters name, and on the queues. If
// nothing is named, it is enough that the user may take it on anything.
func (v *visit) authorize(action string, parameters url.Values, queues []string) error {
	p := permissions[action]
	path := "/api/v1/" + p.path
	if v.verifier == nil || v.verifier.Exempt(p.method, path) {
		return nil
	}
	if v.refusal != nil {
		return refuse(v.refusal.Status, v.refusal.Text)
	}

	_, reach := v.verifier.TenantOf(v.user)
	if reach == auth.NoTenant || reach == auth.OneTenant && p == toChangeCluster {
		return errNeedsOperator
	}

	access := v.user.Access(auth.LevelOf(p.method, path))
	if !access.Restricted() {
		return nil
	}
	if p.granted == 0 {
		return errLacksRole
	}

	names := slices.Concat(queues, parameters["queue"], parameters["namespace"])
	if app := parameters.Get("app"); app != "" {
		names = append(names, taskinfo.Queues(app)...)
	}
	for _, name := range names {
		if err := access.Check(grantNeeds[p.granted](name)); err != nil {
			return refuse(http.StatusForbidden, err.Error())
		}
	}
	if len(names) == 0 && !access.AllowsSome(p.granted) {
		return errLacksRole
	}
	return nil
}

// on names the queues that a button or a checkbox affects, if its address does not.
func (c cell) on(queues ...string) cell {
	c.queues = queues
	return c
}

// withdrawForbidden removes the actions that the user may not take from a finished page.
func (v *visit) withdrawForbidden() {
	v.Buttons = slices.DeleteFunc(v.Buttons, v.isForbidden)
	for _, s := range v.Sections {
		s.Links = slices.DeleteFunc(s.Links, v.isForbidden)
		for _, row := range s.Rows {
			for i := range row {
				row[i] = v.withoutForbidden(row[i], s.Bulk)
			}
		}

		hasCheckbox := func(row []cell) bool {
			return slices.ContainsFunc(row, func(c cell) bool { return c.Check != "" })
		}
		if !slices.ContainsFunc(s.Rows, hasCheckbox) {
			s.Bulk = nil
		}
	}
}

// withoutForbidden returns a table's cell without the buttons, or the checkbox for bulk actions, that are of no use.
func (v *visit) withoutForbidden(c cell, bulk []field) cell {
	mayTake := func(action field) bool { return v.authorize(action.Value, nil, c.queues) == nil }
	if v.isForbidden(c) || c.Check != "" && !slices.ContainsFunc(bulk, mayTake) {
		return text("")
	}

	c.Cells = slices.DeleteFunc(c.Cells, v.isForbidden)
	return c
}

func (v *visit) isForbidden(c cell) bool {
	query, isButton := strings.CutPrefix(c.Href, "./do?")
	if !isButton {
		return false
	}
	parameters, err := url.ParseQuery(query)
	return err == nil && v.authorize(parameters.Get("action"), parameters, c.queues) != nil
}
