package readyset

// line is a doubly linked list through the entries themselves, so that a change of state allocates nothing.
type line struct {
	first, last *Entry
	length      int
}

// insertBefore adds an entry that is in no line. A nil successor means the back.
func (l *line) insertBefore(e, successor *Entry) {
	predecessor := l.last
	if successor != nil {
		predecessor = successor.ahead
	}
	l.link(predecessor, e)
	l.link(e, successor)
	l.length++
}

func (l *line) remove(e *Entry) {
	l.link(e.ahead, e.behind)
	e.ahead, e.behind = nil, nil
	l.length--
}

// link makes two entries neighbors. nil stands for an end of the line.
func (l *line) link(ahead, behind *Entry) {
	if ahead == nil {
		l.first = behind
	} else {
		ahead.behind = behind
	}
	if behind == nil {
		l.last = ahead
	} else {
		behind.ahead = ahead
	}
}
