package delivery

// classifiedAtOnce is how many ready messages a claim reads at a time, only to learn their routes.
const classifiedAtOnce = 1000

// classify stores the route of an open message that has been read, unless it has that.
func (c *claimer) classify(m *message, found route) {
	if m.route != found {
		next := m.status
		next.route = found
		c.update(m, next)
	}
}

// classifyLeases lets the limits count the messages that were leased without a route. While one cannot be read, no
// task that waits for leases is delivered.
func (c *claimer) classifyLeases() error {
	if c.unclassifiedLeases == 0 {
		return nil
	}

	var unclassified []*message
	for _, held := range c.leases {
		for m := range held {
			if _, isClassified := c.reduce(m.route); !isClassified {
				unclassified = append(unclassified, m)
			}
		}
	}
	return c.classifyAll(unclassified)
}

// classifyReady follows the reading of an unclassified message that the claim may not take. More like it are likely,
// and each would cost a query.
func (c *claimer) classifyReady() error {
	var unclassified []*message
	for m := range c.readyWithoutTask {
		if _, isClassified := c.reduce(m.route); !isClassified && (m.replayed || !c.policy.Tiered) {
			unclassified = append(unclassified, m)
		}
		if len(unclassified) == classifiedAtOnce {
			break
		}
	}

	err := c.classifyAll(unclassified)
	c.scanned += len(unclassified)
	return err
}

// readyWithoutTask yields the ready messages without a route.
func (s *state) readyWithoutTask(yield func(*message) bool) {
	for class := range classes {
		for turn := s.ready[class].Front(); turn != nil; turn = turn.Next() {
			line := turn.Value.(*partition).lines[class][""]
			if line == nil {
				continue
			}

			for _, m := range line.lanes[route{}].items {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// classifyAll reads the messages together, and passes over those that are unreadable.
func (c *claimer) classifyAll(unclassified []*message) error {
	if err := c.log.expectMessages(unclassified); err != nil {
		return err
	}

	for _, m := range unclassified {
		if c.done() {
			return nil
		}

		record, err := c.log.content(m)
		switch {
		case isUnreadable(err):
		case err != nil:
			return err
		case record == nil:
			c.classify(m, route{Known: true}) // it has been removed from the log
		default:
			c.classify(m, c.routeOf(record))
		}
	}
	return nil
}
