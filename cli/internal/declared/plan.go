package declared

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	"waggle/client"
)

// Change creates or changes one queue, group, schedule or task. Its Settings are the new values.
type Change struct {
	client.Declaration
	// Action is create or update.
	Action string `json:"action"`
	// Previous has the values that an update replaces.
	Previous map[string]json.RawMessage `json:"previous,omitempty"`
	// Removes names the stored data that the change can remove.
	Removes []string `json:"removes,omitempty"`
	// Applied is set by Apply.
	Applied bool `json:"applied"`

	declared client.Declaration
	preview  client.Preview
	pause    taskPause
}

// Plan has the broker check the whole file, and returns the changes in the order in which to make them. Its error
// includes Err.
func (f *File) Plan(ctx context.Context, cl *client.Client) ([]Change, error) {
	changes := []Change{}
	created := map[string]int{}
	queues := map[string]client.Preview{}
	for _, it := range f.items {
		preview, err := f.preview(ctx, cl, it, created[it.Kind])
		if err != nil {
			return nil, errors.Join(f.Err(), fmt.Errorf("check %s: %w", subject(it.Declaration), err))
		}

		if it.Kind == client.DeclaredQueue {
			queues[it.Queue] = preview
		}
		if !preview.Exists {
			created[it.Kind]++
		}
		if !preview.Exists || len(preview.Changed()) > 0 {
			changes = append(changes, newChange(it.Declaration, preview, queues[it.Queue]))
		}
		if it.Kind == client.DeclaredGroup && !preview.Exists && holdsRetention(queues[it.Queue]) {
			f.warn(it.place, "the new group holds completed retention back until it has consumed the stored messages")
		}
	}

	pauses, err := f.planPauses(ctx, cl)
	if err := errors.Join(f.Err(), err); err != nil {
		return nil, err
	}
	changes = append(changes, pauses...)
	f.warnOfUnknownQueues(ctx, cl, queues)
	slices.SortStableFunc(changes, func(a, b Change) int { return a.stage() - b.stage() })
	return changes, nil
}

// preview records the broker's findings. It returns the errors that are not the file's.
func (f *File) preview(ctx context.Context, cl *client.Client, it item, earlier int) (client.Preview, error) {
	preview, err := cl.Admin().PreviewDeclaration(ctx, it.Declaration, earlier)
	ofItem := []int{http.StatusBadRequest, http.StatusForbidden, http.StatusRequestEntityTooLarge}
	if refusal, ok := errors.AsType[*client.Error](err); ok && slices.Contains(ofItem, refusal.Status) {
		f.fail(it.place, "%s", cmp.Or(refusal.Detail, refusal.Message))
		return preview, nil
	}

	for _, problem := range preview.Problems {
		f.fail(cmp.Or(it.settings[problem.Setting], it.place), "%s", problem.Text)
	}
	for _, warning := range preview.Warnings {
		f.warn(cmp.Or(it.settings[warning.Setting], it.place), warning.Text)
	}
	return preview, err
}

// warnOfUnknownQueues makes a misspelled queue of a schedule visible. A failed lookup only loses the warning.
func (f *File) warnOfUnknownQueues(ctx context.Context, cl *client.Client, inFile map[string]client.Preview) {
	for _, it := range f.items {
		queue := settings(it.Settings).text("queue")
		if _, named := inFile[queue]; named || queue == "" {
			continue
		}

		empty := client.Declaration{Kind: client.DeclaredQueue, Queue: queue}
		preview, err := cl.Admin().PreviewDeclaration(ctx, empty, 0)
		if err == nil && !preview.Exists {
			f.warn(it.settings["queue"], "this queue does not exist, and the first tick will create it; check the name")
		}
	}
}

func holdsRetention(queue client.Preview) bool {
	return queue.Exists && settings(queue.Before).retention("completedRetentionSeconds") < never
}

func newChange(d client.Declaration, preview, queue client.Preview) Change {
	c := Change{Declaration: d, Action: "create", declared: d, preview: preview}
	c.Settings = preview.Changed()
	if preview.Exists {
		c.Action = "update"
		c.Previous = settings{}
		for name := range c.Settings {
			c.Previous[name] = preview.Before[name]
		}
	}

	switch {
	case d.Kind == client.DeclaredQueue && preview.Exists:
		c.Removes = queueRemovals(preview.Before, preview.After)
	case d.Kind == client.DeclaredGroup && (preview.Exists || holdsRetention(queue)):
		c.Removes = groupRemovals(preview.Before, preview.After)
	}
	return c
}

// stage orders the changes. A group would create its queue with other options, so new queues come first. Changed queues
// follow the groups, so that new retention already waits for a new group.
func (c *Change) stage() int {
	switch {
	case c.Kind == client.DeclaredQueue && !c.preview.Exists:
		return 0
	case c.Kind == client.DeclaredGroup:
		return 1
	case c.Kind == client.DeclaredQueue:
		return 2
	}
	return 3
}

var errOutdated = errors.New("another client has changed it meanwhile")

// Apply makes the changes in order, and stops at the first that fails.
func Apply(ctx context.Context, cl *client.Client, changes []Change) error {
	for i := range changes {
		c := &changes[i]
		if err := c.apply(ctx, cl); err != nil {
			return fmt.Errorf("%s: %w", c.Title(), err)
		}
		c.Applied = true
	}
	return nil
}

// apply previews again: the plan holds only for the settings that it saw, and a queue's version also rises when its
// groups change.
func (c *Change) apply(ctx context.Context, cl *client.Client) error {
	if c.Kind == declaredTask {
		return c.pause.apply(ctx, cl)
	}

	now, err := cl.Admin().PreviewDeclaration(ctx, c.declared, 0)
	switch {
	case err != nil:
		return err
	case len(now.Problems) > 0:
		return errors.New(now.Problems[0].Text)
	case now.Exists && len(now.Changed()) == 0:
		return nil
	case now.Exists != c.preview.Exists, !reflect.DeepEqual(now.Before, c.preview.Before):
		return errOutdated
	}
	return cl.Admin().ApplyDeclaration(ctx, c.declared, now)
}
