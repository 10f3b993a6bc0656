package explorer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/client"
)

// option returns the row that sets a queue option to one of the JSON values.
func option(name string, values []string, permits ...permit) *row {
	r := &row{name: name, variants: values, covers: list("option " + name), permits: permits}
	r.do = func(t *turn) error {
		options := map[string]any{name: json.RawMessage(t.variant)}
		for other, value := range r.alongside {
			options[other] = json.RawMessage(value)
		}
		_, err := t.client.Configure(t.ctx, client.Configuration{Queue: t.queue, Options: options})
		return err
	}
	return r
}

// with makes an option's row set another option too.
func (r *row) with(name, value string) *row {
	if r.alongside == nil {
		r.alongside = map[string]string{}
	}
	r.alongside[name] = value
	r.covers = append(r.covers, "option "+name)
	return r
}

// setting returns the row that sets a group setting to one of the JSON values.
func setting(name string, needs trait, values []string, permits ...permit) *row {
	return &row{
		name: "group-" + name, needs: needs, variants: values, permits: permits,
		covers: list("setting "+name, put(groupRoute)),
		do: func(t *turn) error {
			path := "/consumer-groups/" + t.group + "/queues/" + t.queue
			return t.request(http.MethodPut, path, fmt.Sprintf(`{"subscriptionMode":"all",%q:%s}`, name, t.variant))
		},
	}
}

// replaceFilter joins the group as a worker with the option ReplaceFilter does.
func replaceFilter(t *turn) error {
	var own client.GroupFilter
	if err := json.Unmarshal([]byte(t.variant), &own.Topics); err != nil {
		return err
	}
	options := client.JoinOptions{Replace: true, Mode: "all", Delivery: t.currentMode()}
	return t.client.JoinGroup(t.ctx, t.group, t.queue, own, options)
}

func (t *turn) request(method, path, body string) error {
	return t.access.request(t.ctx, t.broker, method, "/api/v1"+path, body, nil)
}

func switchConsumer(t *turn) error {
	if t.variant == "stop" {
		t.stop()
	} else {
		t.start()
	}
	return nil
}

func popAsOtherGroup(t *turn) error {
	t.hasOtherGroup = true
	_, err := t.client.Pop(t.ctx, client.PopRequest{Queue: t.queue, Group: "other", Mode: "all", AutoAck: true})
	return err
}

func replaceOptions(t *turn) error {
	_, err := t.client.Configure(t.ctx, client.Configuration{Queue: t.queue, Replace: true})
	return err
}

// command runs the CLI against the step's broker.
func (t *turn) command(input string, arguments ...string) (string, error) {
	environ := []string{"WAGGLE_URL=" + t.site.urls[t.broker], "WAGGLE_TOKEN=" + t.access.token}
	return t.site.command(t.ctx, environ, input, arguments...)
}

// apply changes what loses nothing, or applies what export prints.
func apply(t *turn) error {
	file := fmt.Sprintf("queues: {%s: {options: {retryLimit: 4, leaseTime: 3s}}}", t.queue)
	if t.variant == "export" {
		exported, err := t.command("", "export", t.name+"*")
		if err != nil {
			return err
		}
		file = exported
	}
	_, err := t.command(file, "apply", "-f", "-")
	return err
}

// changeRecordFormat changes the queues of this name in both tenants. Format 3 has the headers that all jobs need.
func changeRecordFormat(t *turn) error {
	target := map[string]string{"up": "4", "down": "3"}[t.variant]
	_, err := t.command("", "migrate", "queue", t.variant, t.queue, "--tenant", t.tenant, "--target-version", target)
	return err
}

// raiseRecordFormat ends a downgrade, which keeps binary payloads in the spool and fails on those that are stored.
func (q *sequence) raiseRecordFormat(context.Context, *client.Client) error {
	_, err := q.site.operate("migrate", "queue", "up", q.queue, "--tenant", q.tenant)
	return err
}

// copyQueue copies the queue to another tenant, and records what its group receives there.
func copyQueue(t *turn) error {
	token := t.site.token(copyTenants[t.tenant])
	url := t.site.urls[t.broker]
	target := t.access.connect(token, t.access.http, url)
	// A copy with an unknown outcome can still write to the target.
	if t.isCopying {
		return errNothingToDo
	}
	t.isCopying = true
	if _, err := target.DeleteQueue(t.ctx, t.queue); err != nil {
		return err
	}

	began := t.site.now()
	_, err := t.command("", "copy", "--queue", t.queue, "--skip-spool-check", "--leave-dead-letters",
		"--from", url, "--from-token", t.site.token(t.tenant), "--to", url, "--to-token", token)
	if err != nil {
		return err
	}
	result := copied{span: span{began, t.site.now()}}

	result.markers, err = t.takeAll(t.ctx, target, t.queue)
	if err != nil {
		return err
	}
	t.copies = append(t.copies, result)
	t.isCopying = false
	return nil
}

// takeAll consumes a queue that has no other consumer, and returns the markers that the sequence's group gets.
func (q *sequence) takeAll(ctx context.Context, c *client.Client, queue string) (map[string]bool, error) {
	mode, err := q.unblock(ctx, c, queue)
	if err != nil {
		return nil, err
	}

	markers := map[string]bool{}
	for {
		popped, err := c.Pop(ctx, client.PopRequest{
			Queue: queue, Group: q.group, Mode: "all", Delivery: mode, AutoAck: true,
		})
		if err != nil {
			return nil, err
		}
		if popped != nil {
			for _, message := range popped.Messages {
				markers[markerIn(message.Bytes())] = true
			}
			continue
		}

		// A pop is also empty while another request has locked the partition.
		left, err := c.Delivery(ctx, client.DeliveryQuery{Queue: queue, Group: q.group})
		if err != nil || left.Pending == 0 {
			return markers, err
		}
		backOff(ctx)
	}
}

// deleteQueue creates the queue again. As with Kafka itself, a group's members must not outlive their topic.
func deleteQueue(t *turn) error {
	if !t.has(leases) && t.stopConsumer != nil {
		t.stop()
		defer t.start()
	}
	if _, err := t.client.DeleteQueue(t.ctx, t.queue); err != nil {
		return err
	}
	return partly(t.createGroup(t.ctx, t.client, t.variant))
}

// deleteGroup creates the group again, to start at all or new messages.
func deleteGroup(t *turn) error {
	if _, err := t.client.DeleteGroup(t.ctx, t.group, t.queue, true); err != nil {
		return err
	}
	return partly(t.createGroup(t.ctx, t.client, t.variant))
}

// deleteCursors keeps the group's registration, so that it restarts where it first began.
func deleteCursors(t *turn) error {
	_, err := t.client.DeleteGroup(t.ctx, t.group, t.queue, false)
	return err
}

func (t *turn) seek(request client.SeekRequest) error {
	request.Queue, request.Group = t.queue, t.group
	_, err := t.client.Seek(t.ctx, request)
	return err
}

func replayAll(t *turn) error {
	request := client.ReplayManyRequest{Queue: t.queue, Group: t.group, Scope: client.ReplayScope(t.variant)}
	counts, err := t.client.ReplayDeadLetters(t.ctx, request)
	if err == nil && counts.Replayed == 0 {
		return errNothingToDo
	}
	return partly(err)
}

func (t *turn) newestDeadLetter() (client.DeadLetterMessage, error) {
	letters, err := t.client.DeadLetters(t.ctx, client.DeadLetterQuery{Queue: t.queue, Group: t.group, Limit: 1})
	if err != nil || len(letters) == 0 {
		return client.DeadLetterMessage{}, errNothingToDo
	}
	return letters[0], nil
}

func messagePath(letter client.DeadLetterMessage) string {
	return "/messages/" + letter.PartitionID + "/" + strings.ReplaceAll(letter.TransactionID, "/", "%2F")
}

func replayOne(t *turn) error {
	letter, err := t.newestDeadLetter()
	if err != nil {
		return err
	}

	replay := client.Replay{ID: letter.ID, Scope: client.ReplayScope(t.variant)}
	switch t.variant {
	case "default":
		replay.Scope = ""
	case "message":
		return t.request(http.MethodPost, messagePath(letter)+"/retry", "")
	case "partition":
		replay = client.Replay{ID: letter.ID, Queue: t.queue, Partition: "1", Scope: client.ScopeQueue}
	case "other-queue":
		replay = client.Replay{ID: letter.ID, Queue: t.name + "-parked"}
	}
	_, err = t.client.ReplayDeadLetter(t.ctx, replay)
	return err
}

func discard(t *turn) error {
	letter, err := t.newestDeadLetter()
	if err != nil {
		return err
	}

	switch t.variant {
	case "before":
		before := letter.FailedAt.Add(time.Millisecond)
		_, err = t.client.Admin().DeleteDeadLettersBefore(t.ctx, t.queue, t.group, before)
		return err
	case "one":
		return t.client.Admin().DeleteDeadLetter(t.ctx, letter.ID)
	case "message":
		return t.request(http.MethodDelete, messagePath(letter), "")
	}
	_, err = t.client.Admin().DeleteDeadLetters(t.ctx, t.queue, t.group)
	return err
}

// withOpenMessage applies an action to the first open message in a state, or in any if that is empty.
func (t *turn) withOpenMessage(state client.OpenState, act func(context.Context, client.OpenMessageRef) error) error {
	query := client.OpenMessageQuery{Queue: t.queue, Group: t.group, State: state}
	page, err := t.client.Admin().OpenMessages(t.ctx, query)
	if err != nil || len(page.Messages) == 0 {
		return errNothingToDo
	}
	first := page.Messages[0]
	return act(t.ctx, client.OpenMessageRef{
		Queue: t.queue, Group: t.group, Partition: first.Partition, Offset: first.Offset,
	})
}

func canBeCancelled(j *job) bool {
	return j.ref != nil || j.work == "timer" || j.flow != nil && j.flow.id != ""
}

// cancelLatest cancels the latest job, flow or timer that has a name.
func cancelLatest(t *turn) error {
	var j *job
	var flowID string
	t.locked(func() {
		j = lastOf(t.jobs, canBeCancelled)
		if j != nil && j.flow != nil {
			flowID = j.flow.id
		}
	})

	switch {
	case j == nil:
		return errNothingToDo
	case flowID != "":
		t.grant(cancels, slices.Concat(j.flow.stages...)...)
		_, err := t.client.CancelFlow(t.ctx, flowID)
		return err
	case j.work == "timer":
		t.grant(cancels, j)
		return t.request(http.MethodDelete, "/timers/"+t.queue+"/"+j.transactionID(), "")
	}

	return t.cancelJob(j)
}

// cancelLatestParent cancels the latest job that runs a child.
func cancelLatestParent(t *turn) error {
	var parent *job
	t.locked(func() {
		parent = lastOf(t.jobs, func(j *job) bool { return j.ref != nil && j.course != nil && j.course.child != nil })
	})
	if parent == nil {
		return errNothingToDo
	}
	return t.cancelJob(parent)
}

func (t *turn) cancelJob(j *job) error {
	t.grant(cancels|forgets, j)
	if j.course != nil && j.course.child != nil && !j.course.isDetached {
		t.grant(cancels, slices.Concat(j.course.child.stages...)...)
	}

	state, err := t.client.CancelJob(t.ctx, *j.ref)
	if errors.Is(err, client.ErrNotFound) {
		return errNothingToDo
	}
	if state == client.JobCancelled || state == client.JobCancelling {
		j.cancelled = t.site.now()
	}
	return err
}
