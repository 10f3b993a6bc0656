package fairshare

import "slices"

// line is a queue whose branches take turns. All paths in one line have the same length. The zero value is empty.
type line[T comparable] struct {
	size  int
	items []T
	// turns has the names of the branches, which are never empty. The first one is next.
	turns    []string
	branches map[string]*line[T]
}

func (l *line[T]) push(item T, path ...string) {
	l.size++
	if len(path) == 0 {
		l.items = append(l.items, item)
		return
	}

	if l.branches == nil {
		l.branches = map[string]*line[T]{}
	}
	name := path[0]
	if l.branches[name] == nil {
		l.branches[name] = &line[T]{}
		l.turns = append(l.turns, name)
	}
	l.branches[name].push(item, path[1:]...)
}

// pop removes the oldest item of the next branch. The line must not be empty.
func (l *line[T]) pop() T {
	l.size--
	if len(l.items) > 0 {
		item := l.items[0]
		clear(l.items[:1])
		l.items = l.items[1:]
		return item
	}

	name := l.turns[0]
	l.turns = l.turns[1:]
	branch := l.branches[name]
	if branch.size > 1 {
		l.turns = append(l.turns, name)
	} else {
		delete(l.branches, name)
	}
	return branch.pop()
}

// remove takes out an item that is in the line.
func (l *line[T]) remove(item T, path ...string) {
	l.size--
	if len(path) == 0 {
		l.items = without(l.items, item)
		return
	}

	name := path[0]
	l.branches[name].remove(item, path[1:]...)
	if l.branches[name].size == 0 {
		delete(l.branches, name)
		l.turns = without(l.turns, name)
	}
}

func without[T comparable](items []T, item T) []T {
	at := slices.Index(items, item)
	return slices.Delete(items, at, at+1)
}
