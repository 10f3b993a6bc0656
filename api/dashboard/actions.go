package dashboard

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"waggle/client"

	"go.uber.org/zap"
)

// An action shows a form on GET, and runs on POST.
type action struct {
	label, note, done string
	destructive       bool
	fields            func(*visit) []field
	run               func(*visit) error
	// result, if set, returns the page to show after success.
	result func(*visit) string
	// verb replaces done for an action that counts dead letters.
	verb string
	// endsReplays makes the confirmation count the pending replays.
	endsReplays bool
	// worksOffline marks an action that must run while the database is unavailable, even if that runs it twice.
	worksOffline bool
}

// doneText returns the notice for the parameter "done": an action's name, and after a colon how much it has changed.
func doneText(done string) string {
	name, digits, _ := strings.Cut(done, ":")
	count, err := strconv.Atoi(digits)
	if err != nil || count < 1 || actions[name].verb == "" {
		return actions[name].done
	}
	return lettersDone(actions[name].verb, count)
}

func errorOf[T any](_ T, err error) error { return err }

var actions = map[string]action{
	"push": {
		label: "Push a message", note: "Consumers receive it like any other.", done: "The message was accepted.",
		worksOffline: true, fields: (*visit).pushFields, run: (*visit).push,
	},
	"options": {
		label: "Edit options", note: "Only changed values are saved. Shorter retention deletes messages.",
		done: "The options were saved.", fields: (*visit).optionFields, run: (*visit).saveOptions,
	},
	"pause": {
		label: "Pause", note: "Pops return nothing. Pushes and acks continue.", done: "The queue was paused.",
		run: func(v *visit) error { return v.configure(map[string]any{"paused": true}) },
	},
	"resume": {
		label: "Resume", note: "Consumers receive messages again.", done: "The queue was resumed.",
		run: func(v *visit) error { return v.configure(map[string]any{"paused": false}) },
	},
	"purge": {
		label: "Purge", done: "The queue was purged.", destructive: true, endsReplays: true,
		note: "This permanently deletes the queue's messages, for all groups." + suspendedNote,
		run:  func(v *visit) error { return errorOf(v.client.PurgeQueue(v.ctx, v.param("queue"))) },
	},
	"delete-queue": {
		label: "Delete queue", done: "The queue was deleted.", destructive: true, endsReplays: true,
		note: "This permanently deletes the queue with its messages, pending replays, dead letters and groups.",
		run:  (*visit).deleteQueue,
	},
	"seek": {
		label: "Seek", done: "The group was moved.", destructive: true, endsReplays: true,
		fields: (*visit).seekFields, run: (*visit).seek,
		note: "Moving forward skips messages. Moving back delivers them again." + seekNote,
	},
	"pause-group": {
		label: "Pause", note: "This group's pops return nothing. Its acks, and other groups, continue.",
		done: "The group was paused.",
		run:  func(v *visit) error { return v.configureGroup(client.ConfigureGroupRequest{Paused: new(true)}) },
	},
	"resume-group": {
		label: "Resume", note: "The group's consumers receive messages again.", done: "The group was resumed.",
		run: func(v *visit) error { return v.configureGroup(client.ConfigureGroupRequest{Paused: new(false)}) },
	},
	"group-settings": {
		label: "Edit settings", done: "The settings were saved.",
		note: "Only changed values are saved. They apply to the next pop on every broker. " +
			"A message that the group has skipped is delivered only after a seek.",
		fields: (*visit).settingFields, run: (*visit).saveSettings,
	},
	"delete-group": {
		label: "Delete group", done: "The group was deleted.", destructive: true, endsReplays: true,
		run: (*visit).deleteGroup,
		note: "This permanently deletes the group's positions and settings in this queue. Retention may then " +
			"remove the messages that it has not consumed. Stop its consumers first: a pop creates it again." +
			suspendedNote,
	},
	"create-queue": {
		label: "Create queue", note: "You can edit all options afterwards.", done: "The queue was created.",
		fields: (*visit).newQueueFields, run: (*visit).createQueue,
		result: func(v *visit) string { return queueLink(v.param("queue")).Href },
	},
	"create-schedule": {
		label: "Create schedule", note: "It pushes the message at every tick.", done: "The schedule was created.",
		fields: (*visit).newScheduleFields, run: (*visit).createSchedule,
		result: func(v *visit) string { return href("schedule", "name", v.param("name")) },
	},
	"pause-task":     pauseTaskAction,
	"resume-task":    resumeTaskAction,
	"send-signal":    sendSignalAction,
	"send-message":   sendMessageAction,
	"create-api-key": createAPIKeyAction,
	"rotate-api-key": rotateAPIKeyAction,
	"revoke-api-key": revokeAPIKeyAction,
	"retry-message": {
		label: "Retry now", note: "This ends the message's retry delay.", done: "The retry delay was ended.",
		fields: (*visit).nameJob,
		run:    func(v *visit) error { return v.actOnMessage(v.client.Admin().RetryOpenMessage) },
	},
	"dead-letter-message": {
		label: "Dead-letter", note: "The group gives the message up, and continues with the next one of its key.",
		done: "The message was dead-lettered.", destructive: true, fields: (*visit).nameJob,
		run: func(v *visit) error { return v.actOnMessage(v.client.Admin().DeadLetterOpenMessage) },
	},
	"cancel-job": {
		label: "Cancel job", destructive: true,
		done: "The job will not be delivered again, except to undo its steps.",
		note: "The job will not continue in this group. A running handler is told at its next lease renewal, " +
			"and may still complete it. Its children are cancelled too, and its steps are undone.",
		fields: (*visit).nameJob, run: (*visit).cancelJob,
	},
	"cancel-flow": {
		label: "Cancel flow", done: "The flow was cancelled.", destructive: true, run: (*visit).cancelFlow,
		note: "Its running jobs are cancelled, and no further stage starts. A replay does not resume it.",
	},
	"retry-job": {
		label: "Retry", note: "This replays the job's dead letter, for this group only.",
		done: "The job will be delivered again.", fields: (*visit).retryJobFields, run: (*visit).replayLetters,
	},
	"seek-message": {
		label: "Seek to it", done: "The group was moved.", destructive: true, endsReplays: true,
		run: (*visit).seekToMessage,
		note: "This message becomes the group's next one in its partition. Unfinished messages before it are " +
			"skipped, finished ones from it on are delivered again, and the group's leases there end." + seekNote,
	},
	"replay": {
		label: "Replay", note: replayNote, verb: "replayed", fields: (*visit).replayFields, run: (*visit).replayLetters,
	},
	"replay-all": {
		label: "Replay in bulk", note: replayNote, verb: "replayed",
		fields: (*visit).replayAllFields, run: (*visit).replayAll,
	},
	"delete-letters": {
		label: "Delete dead letters", verb: "deleted", destructive: true,
		note:   "This permanently deletes the selected dead letters.",
		fields: (*visit).deleteFields, run: (*visit).deleteLetters,
	},
	"delete-all-letters": {
		label: "Delete all", verb: "deleted", destructive: true,
		note:   "This permanently deletes the dead letters counted above, whatever their error. Newer ones are kept.",
		fields: (*visit).deleteAllFields, run: (*visit).deleteAllLetters,
	},
	"cancel-timer": {
		label: "Cancel timer", note: "Its message will not be sent.",
		done: "The timer was cancelled.", destructive: true, run: (*visit).cancelTimer,
	},
	"retry-timer": {
		label: "Retry timer", note: "It fires at once. Fix the cause of its error first.",
		done: "The timer was scheduled again.", run: (*visit).retryTimer,
	},
	"pause-schedule": {
		label: "Pause", note: "Ticks are skipped, and not caught up later.", done: "The schedule was paused.",
		run: func(v *visit) error { return v.pauseSchedule(true) },
	},
	"resume-schedule": {
		label: "Resume", note: "The schedule continues with its next tick.", done: "The schedule was resumed.",
		run: func(v *visit) error { return v.pauseSchedule(false) },
	},
	"delete-schedule": {
		label: "Delete schedule", note: "It sends no more messages.",
		done: "The schedule was deleted.", destructive: true, run: (*visit).deleteSchedule,
	},
	"delete-key": {
		label: "Delete key", note: "This permanently deletes the key and its value.",
		done: "The key was deleted.", destructive: true, run: (*visit).deleteKey,
	},
	"run-schedule": {
		label: "Run now", note: "This sends one extra message.", done: "The message was scheduled.",
		run: func(v *visit) error { return errorOf(v.client.RunSchedule(v.ctx, v.param("name"))) },
	},
	"retry-outbox": {
		label: "Retry rows", note: "All failed rows are relayed again.", done: "The rows are pending again.",
		run: (*visit).retryOutbox,
	},
	"push-maintenance": {
		label: "Switch push maintenance", note: "While it is on, the pushes of all tenants go to the brokers' spools.",
		done: "The switch was set.", destructive: true,
		worksOffline: true,
		run: func(v *visit) error {
			return v.client.Admin().SetPushMaintenance(v.ctx, v.param("turn") == "on")
		},
	},
	"pop-maintenance": {
		label: "Switch pop maintenance", note: "While it is on, no consumer of any tenant receives messages.",
		done: "The switch was set.", destructive: true,
		run: func(v *visit) error {
			body := fmt.Sprintf(`{"enabled":%t}`, v.param("turn") == "on")
			return errorOf(call[struct{}](v, http.MethodPost, "system/maintenance/pop", body))
		},
	},
}

// button links to an action's form.
func (v *visit) button(name string, pairs ...string) cell {
	form := href("do", append([]string{"action", name, "back", v.here()}, pairs...)...)
	return cell{Text: actions[name].label, Class: choose(actions[name].destructive, "bad", ""), Href: form}
}

// target describes what an action applies to, for the form and the log.
func (v *visit) target() string {
	var parts []string
	names := []string{
		"queue", "group", "partition", "offset", "name", "namespace", "key", "turn", "to", "time", "tenant",
		"app", "task", "topic", "flow", "search", "error",
	}
	for _, name := range names {
		if value := v.param(name); value != "" {
			parts = append(parts, fmt.Sprintf("%s %.300q", name, value))
		}
	}
	if selected := v.selected(); len(selected) > 0 {
		parts = append(parts, fmt.Sprint(len(selected), " selected"))
	}
	return strings.Join(parts, ", ")
}

func (v *visit) act() {
	name := v.param("action")
	a, found := actions[name]
	if !found {
		v.ok(refuse(http.StatusNotFound, "There is no such action."))
		return
	}

	if v.posted() {
		v.submit(name)
	} else if !v.ok(v.authorize(name, v.r.URL.Query(), nil)) {
		v.Title, v.final = a.label, true
	}
	if !v.final && v.next == "" { // an action may have built a page of its own
		v.showForm(a)
	}
}

func (v *visit) submit(name string) {
	outcome, err := v.runOnce(name)
	if v.ok(err) && !v.final {
		if result := actions[name].result; result != nil {
			v.r.Form.Set("back", result(v))
		}
		v.next = v.back("done", outcome)
	}

	v.logger.Info("dashboard action", zap.String("action", name), zap.String("target", v.target()),
		zap.Int("status", cmp.Or(v.status, http.StatusOK)), zap.Bool("repeated", v.repeated),
		zap.String("subject", shorten(v.subject(), 200)), zap.String("remote", v.r.RemoteAddr),
		zap.String("forwarded_for", shorten(v.r.Header.Get("X-Forwarded-For"), 200)),
		zap.String("tenant_header", shorten(v.r.Header.Get(client.TenantHeader), 200)),
		zap.String("options", shorten(v.changes, 2000)),
		zap.String("selected", shorten(strings.Join(v.r.Form["selected"], " "), 4000)))
}

// run checks the form, runs its action and returns the parameter "done" for the next page.
func (v *visit) run(name string) (outcome string, err error) {
	a := actions[name]
	if err := v.checkTypedNames(); err != nil {
		return "", err
	}
	if err := v.checkReplays(); err != nil {
		return "", err
	}
	if err := a.run(v); err != nil {
		return "", err
	}

	switch {
	case v.final:
		return secretShown, nil
	case a.verb != "":
		return fmt.Sprint(name, ":", v.changed), nil
	}
	return name, nil
}

// showForm fills in what was typed, if the form has been refused.
func (v *visit) showForm(a action) {
	v.Title, v.Subtitle = a.label, v.target()
	v.Form = &form{
		Note: a.note, Submit: strings.Replace(a.label, "Edit", "Save", 1), Cancel: v.back(),
		Class: choose(a.destructive, "destructive", ""), Fields: []field{v.formID()},
	}
	if a.fields != nil {
		v.Form.Fields = append(v.Form.Fields, a.fields(v)...)
	}
	if a.endsReplays {
		v.Form.Fields = append(v.Form.Fields, v.showReplays()...)
	}

	for i, f := range v.Form.Fields {
		if v.r.PostForm.Has(f.Name) {
			v.Form.Fields[i].Value = v.param(f.Name)
		}
	}
}
