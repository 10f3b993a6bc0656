package declared

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// A file can pause and resume tasks. Their limits belong to the workers, which state them at each start.

// declaredTask is the Kind of a Change that pauses or resumes a task.
const declaredTask = "task"

// taskPause is what the file says of one task.
type taskPause struct {
	place
	app, task string
	paused    bool
}

func (f *File) readTasks(app entry) {
	if err := taskinfo.CheckName("an app's name", app.name); err != nil {
		f.fail(app.place, "%v", err)
		return
	}

	for _, task := range f.entries(app) {
		if err := taskinfo.CheckName("a task's name", task.name); err != nil {
			f.fail(task.place, "%v", err)
			continue
		}
		for _, setting := range f.entries(task) {
			f.readTaskSetting(app.name, task.name, setting)
		}
	}
}

func (f *File) readTaskSetting(app, task string, setting entry) {
	switch setting.name {
	case "paused":
	case "limit":
		f.fail(setting.place, "workers state the limits of their tasks; set it in the task's code")
		return
	default:
		f.failUnknown(setting, "paused")
		return
	}

	raw := f.settingValue(setting)
	pause := taskPause{place: setting.place, app: app, task: task}
	switch {
	case raw == nil:
	case json.Unmarshal(raw, &pause.paused) != nil:
		f.fail(setting.place, "must be true or false")
	default:
		f.pauses = append(f.pauses, pause)
	}
}

// appTasks is what a plan has read of one app.
type appTasks struct {
	// isUsable is false after a finding about the whole app.
	isUsable bool
	tasks    []client.TaskStatus
}

// planPauses returns the changes of tasks.
func (f *File) planPauses(ctx context.Context, cl *client.Client) (changes []Change, _ error) {
	apps := map[string]appTasks{}
	for _, pause := range f.pauses {
		app, isRead := apps[pause.app]
		if !isRead {
			var err error
			if app, err = f.readApp(ctx, cl, pause); err != nil {
				return nil, fmt.Errorf("check the tasks of %s: %w", shownName(pause.app), err)
			}
			apps[pause.app] = app
		}

		index := slices.IndexFunc(app.tasks, func(t client.TaskStatus) bool { return t.Task == pause.task })
		if app.isUsable && index < 0 && pause.paused && len(app.tasks) > 0 {
			f.warn(pause.place, "the app has no such task yet; check the name")
		}
		var stored client.TaskStatus
		if index >= 0 {
			stored = app.tasks[index]
		}
		if app.isUsable && (stored.Paused != pause.paused || stored.PartlyPaused) {
			changes = append(changes, pause.change())
		}
	}
	return changes, nil
}

// readApp also checks that the app's group exists or is in the file, and that the credential may manage it.
func (f *File) readApp(ctx context.Context, cl *client.Client, pause taskPause) (appTasks, error) {
	group := client.Declaration{Kind: client.DeclaredGroup, Queue: taskinfo.Queue(pause.app, "normal")}
	group.Name = taskinfo.Group
	findings := len(f.errs)
	preview, err := f.preview(ctx, cl, item{Declaration: group, place: pause.place}, 0)
	if err != nil || len(f.errs) > findings {
		return appTasks{}, err
	}

	isInFile := slices.ContainsFunc(f.items, func(it item) bool {
		return it.Kind == group.Kind && it.Queue == group.Queue && it.Name == group.Name
	})
	if !preview.Exists && !isInFile {
		f.fail(pause.place, "there is no such app; start it once, or add its queues and their group tasks to the file")
		return appTasks{}, nil
	}

	list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: pause.app})
	if !preview.Exists && errors.Is(err, client.ErrNotFound) {
		err = nil
	}
	return appTasks{isUsable: true, tasks: list.Tasks}, err
}

func (p taskPause) change() Change {
	flag := func(value bool) settings { return settings{"paused": json.RawMessage(strconv.FormatBool(value))} }
	declared := client.Declaration{Kind: declaredTask, Name: p.app + "." + p.task, Settings: flag(p.paused)}
	return Change{Declaration: declared, Action: "update", Previous: flag(!p.paused), pause: p}
}

func (p taskPause) apply(ctx context.Context, cl *client.Client) (err error) {
	if p.paused {
		_, err = cl.Admin().PauseTask(ctx, p.app, p.task)
	} else {
		_, err = cl.Admin().ResumeTask(ctx, p.app, p.task)
	}
	return err
}

// exportPauses returns the content of the section tasks, for the apps whose groups are exported.
func exportPauses(ctx context.Context, cl *client.Client, all []client.Declaration) (content []*yaml.Node, _ error) {
	var apps []string
	for _, d := range all {
		app, isOfApp := taskinfo.AppOf(d.Queue)
		if isOfApp && d.Kind == client.DeclaredGroup && d.Name == taskinfo.Group {
			apps = append(apps, app)
		}
	}
	slices.Sort(apps)

	for _, app := range slices.Compact(apps) {
		paused, err := PausedTasks(ctx, cl, app)
		if err != nil {
			return nil, err
		}

		var tasks []*yaml.Node
		for _, task := range paused {
			tasks = append(tasks, textNode(task), mapping(settingNodes(settings{"paused": json.RawMessage("true")})))
		}
		content = append(content, section(app, tasks)...)
	}
	return content, nil
}

// PausedTasks returns the sorted names of an app's paused tasks. A cluster that cannot pause tasks has none.
func PausedTasks(ctx context.Context, cl *client.Client, app string) (names []string, _ error) {
	list, err := cl.Admin().Tasks(ctx, client.TaskQuery{App: app})
	refusal, isRefusal := errors.AsType[*client.Error](err)
	isTooOld := errors.Is(err, client.ErrUnsupported) || isRefusal && refusal.Code == "migration_required"
	if isTooOld || errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list the tasks of %s: %w", shownName(app), err)
	}

	for i := range list.Tasks {
		if list.Tasks[i].Paused {
			names = append(names, list.Tasks[i].Task)
		}
	}
	slices.Sort(names)
	return names, nil
}
