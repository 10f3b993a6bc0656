package delivery

// A job can be woken any number of times without using an attempt, so woken jobs cannot always go first, as retries do.
// They go in the order of their wakes, and take turns with all other jobs: once one has been leased, those of its task
// go last in the next claim that could take another. In a fair group they alternate within their partition's share.

// wokenTurns is the part of a state that orders woken jobs.
type wokenTurns struct {
	// lastTurn is the highest stamp of a woken job so far.
	lastTurn int64
	// yielding has the routes of the leased woken jobs that no claim has made up for. One flag for the group would not
	// do: the claims for other tasks, and those that find a gate closed, would use up the turn.
	yielding map[route]struct{}
}

// nextTurn returns the stamp of the jobs that are opened now. It rises even if the clock was set back.
func (r *rules) nextTurn() int64 { return max(r.now.UnixMicro(), r.lastTurn+1) }

// noteWokenTurn follows the lease of a woken job.
func (c *claimer) noteWokenTurn(m *message) {
	if c.yielding == nil || len(c.yielding) == maxDigests {
		c.yielding = map[route]struct{}{}
	}

	reduced, _ := c.reduce(m.route)
	c.yielding[reduced] = struct{}{}
	c.tookWoken = true
}

// takeWokenFirst leases the woken jobs of the tasks that owe no turn.
func (c *claimer) takeWokenFirst() error {
	if c.room == 0 {
		return nil
	}

	owing := c.takeYielding()
	if c.ready[woken].Len() == 0 {
		return nil
	}

	whole, narrowed := c.claim, *c.claim
	narrowed.only = func(task string) bool {
		_, isAtLimit := c.unreadGoesFirst[task] // takeOwedTurns then serves it before any share
		return !owing[task] && (isAtLimit || !c.sharesFairly())
	}

	c.claim = &narrowed
	defer func() { c.claim = whole }()
	return c.takeWoken()
}

// takeYielding removes the yielding routes that the claim could take a job from, and returns their tasks.
func (c *claimer) takeYielding() map[string]bool {
	if len(c.yielding) == 0 {
		return nil
	}

	// These routes may have no job left, so their refusals must make no waiter.
	c.claiming = nil
	defer func() { c.claiming = c }()

	tasks := map[string]bool{}
	for reduced := range c.yielding {
		if c.admits(c.claim, reduced) {
			tasks[reduced.Task] = true
			delete(c.yielding, reduced)
		}
	}
	return tasks
}

func (c *claimer) takeWoken() error { return c.takeReady(woken) }
