package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"waggle/cli/internal/show"
	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// memberKind is what follows an app's name and a dot: a task or a limit.
type memberKind struct {
	// form shows how to write the whole name, and list is the command that has the names.
	noun, form, list string
	// isIn reports whether a task is or has the named member.
	isIn func(task *client.TaskStatus, name string) bool
}

// dottedName is an app and one of its members, as typed. Both parts can have dots.
type dottedName struct {
	kind memberKind
	// app is empty unless a flag has named it.
	text, app string
}

// reading is one way to split a dottedName.
type reading struct{ app, member string }

// check returns a usage error if the name has no reading.
func (n dottedName) check() error {
	switch {
	case len(n.readings()) > 0:
		return nil
	case n.app != "":
		return usageError("%q must be %q, a dot and a %s", n.text, n.app, n.kind.noun)
	default:
		return usageError("%q must be %s; `%s` has the names", n.text, n.kind.form, n.kind.list)
	}
}

func (n dottedName) readings() (all []reading) {
	for i, character := range n.text {
		if character != '.' {
			continue
		}

		r := reading{app: n.text[:i], member: n.text[i+1:]}
		isValid := taskinfo.CheckName("app", r.app) == nil && taskinfo.CheckName(n.kind.noun, r.member) == nil
		if isValid && (n.app == "" || n.app == r.app) {
			all = append(all, r)
		}
	}
	return all
}

// resolve picks the reading whose app exists. Of several, it picks the one whose app has the member.
func (n dottedName) resolve(ctx context.Context, cl *client.Client) (reading, error) {
	candidates := n.readings()
	if len(candidates) == 1 {
		return candidates[0], nil
	}

	var ofApps, ofMembers []reading
	for _, r := range candidates {
		list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: r.app})
		if errors.Is(err, client.ErrNotFound) || errors.Is(err, client.ErrForbidden) {
			continue
		}
		if err != nil {
			return reading{}, named("find app", err)
		}

		ofApps = append(ofApps, r)
		if slices.ContainsFunc(list.Tasks, func(task client.TaskStatus) bool { return n.kind.isIn(&task, r.member) }) {
			ofMembers = append(ofMembers, r)
		}
	}

	switch {
	case len(ofApps) == 0:
		const format = "%q begins with no app that the credential may inspect; `waggle task list` has the names"
		return reading{}, fmt.Errorf(format, n.text)
	case len(ofApps) == 1:
		return ofApps[0], nil
	case len(ofMembers) == 1:
		return ofMembers[0], nil
	}

	var flags []string
	for _, r := range ofApps {
		flags = append(flags, "--app "+show.ShellWord(r.app))
	}
	return reading{}, usageError("%q is ambiguous; add %s", n.text, strings.Join(flags, " or "))
}
