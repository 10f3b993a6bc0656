package task

import (
	"slices"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// parking is the state of a use that waits for the watcher.
type parking struct {
	// name is that of the stored wait.
	name string
	// over is closed when the watcher has found the wait over.
	over chan struct{}
}

// await returns a wait that has ended. Otherwise the error is the run's interruption, unless the caller has given up.
// If submit is not nil, it starts what the stored wait is for.
func (u *stepUse) await(request client.StepRequest, submit func(client.JobStep) error) (client.JobStep, error) {
	stored, found, err := u.replay()
	if found || err != nil {
		return stored, err
	}
	if u.kind == stepinfo.KindReceive || request.Signal != "" {
		if err := u.requireWorkflows("Receive and WaitName are"); err != nil {
			return stored, err
		}
	}
	if err := u.start(); err != nil {
		return stored, err
	}

	request.Kind = u.kind
	if !u.history.watched[u.name] {
		stored, err = u.firstPoll(request, submit)
	}
	for err == nil && stored.State == stepinfo.Waiting {
		err = u.park(u.name)
		if err == nil {
			stored, err = u.poll(request)
		}
	}
	return stored, u.failIfGivenUp(err)
}

func (u *stepUse) firstPoll(request client.StepRequest, submit func(client.JobStep) error) (client.JobStep, error) {
	stored, err := u.poll(request)
	if err != nil || submit == nil || stored.State != stepinfo.Waiting {
		return stored, err
	}
	if u.caller.Err() != nil && !u.run.isSuspending() {
		return stored, nil
	}
	return stored, submit(stored)
}

// poll stores the wait, or asks for its outcome.
func (u *stepUse) poll(request client.StepRequest) (client.JobStep, error) {
	defer u.history.lockStoring()()
	if u.kind == stepinfo.KindReceive {
		return u.take(request)
	}

	stored, err := u.requestWait(request)
	if err != nil || stored.State == stepinfo.Waiting {
		return stored, err
	}
	if err := u.keepResult(); err != nil {
		return stored, err
	}
	u.turn = u.history.order.Add(u.name)
	return stored, nil
}

// take is poll for a receive, whose request removes a message from the mailbox. It first lets the handler react to all
// earlier outcomes, which may abandon the receive. No other outcome can then pass the message.
func (u *stepUse) take(request client.StepRequest) (client.JobStep, error) {
	turn := u.history.order.Add(u.name)
	turn.Reach(u.goroutine)

	stored, err := u.requestWait(request)
	if err != nil || stored.State == stepinfo.Waiting {
		turn.Withdraw()
		return stored, err
	}
	u.turn = turn
	return stored, nil
}

// requestWait needs the storing lock.
func (u *stepUse) requestWait(request client.StepRequest) (client.JobStep, error) {
	r := u.run
	r.mu.Lock()
	err := u.obstacle()
	u.isTaking = err == nil && u.kind == stepinfo.KindReceive
	r.mu.Unlock()
	if err != nil {
		return client.JobStep{}, err
	}

	stored, err := r.store(u.name, request)
	if err != nil {
		return stored, err
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if stored.State != stepinfo.Waiting {
		delete(r.waits.unseen, u.name)
		return stored, nil
	}

	u.isTaking = false
	r.waits.unseen[u.name] = true
	// These brokers cannot keep the wait behind later outcomes, so none may reach the handler. A caller that has given
	// up, as an errgroup does when a step fails, must not hide that failure with a suspension.
	if !u.history.hasWorkflows && (u.caller.Err() == nil || r.isOver()) {
		r.suspendFor([]string{u.name})
	}
	return stored, nil
}

// lacksOverlap reports whether the use is a second wait, on brokers that allow only one. It needs the mutex.
func (r *stepRun) lacksOverlap(u *stepUse) bool {
	if r.history == nil || r.history.hasWorkflows || !u.kind.IsWait() || slices.Contains(r.running, u) {
		return false
	}
	return slices.ContainsFunc(r.running, func(other *stepUse) bool {
		return other.kind.IsWait() && other.caller.Err() == nil
	})
}

// park returns nil once the stored wait with this name may be over. Otherwise it returns the use's obstacle.
func (u *stepUse) park(name string) error {
	r := u.run
	p := &parking{name: name, over: make(chan struct{})}
	if err := u.setParking(p); err != nil {
		return err
	}

	select {
	case <-p.over:
	case <-u.caller.Done():
	case <-r.ctx.Done():
	case <-u.history.order.Stopped():
	}
	return u.setParking(nil)
}

// setParking returns the use's obstacle.
func (u *stepUse) setParking(p *parking) error {
	r := u.run
	r.mu.Lock()
	defer r.mu.Unlock()

	u.parking = nil
	r.noteActivity()
	if err := u.obstacle(); err != nil || p == nil {
		return err
	}

	u.parking = p
	r.waits.parkings++
	r.startWatcher()
	return nil
}
