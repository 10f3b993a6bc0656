package dispatch

import (
	"container/list"
	"iter"
	"strings"
)

// anyPartition names the line of the pops that are not pinned. It is not a valid name of a partition.
const anyPartition = "\x00"

// isUnpinned reports whether a line is anyPartition, or that followed by the tasks that its pops name.
func isUnpinned(line string) bool { return strings.HasPrefix(line, anyPartition) }

// waiters has the calls of a ready set in lines, each in order of arrival.
type waiters struct {
	unpinned list.List
	// pinned has a line for each partition that a pop names. None is empty.
	pinned map[string]*list.List
	// routed has a line for each set of tasks that a pop names, instead of unpinned. None is empty.
	routed map[string]*list.List
	count  int
}

// line returns nil if no pop names the partition, or the tasks.
func (w *waiters) line(name string) *list.List {
	if name == anyPartition {
		return &w.unpinned
	}
	return (*w.linesLike(name))[name]
}

// linesLike returns the map for a line other than anyPartition.
func (w *waiters) linesLike(name string) *map[string]*list.List {
	if isUnpinned(name) {
		return &w.routed
	}
	return &w.pinned
}

func (w *waiters) add(c *Call) *list.Element {
	name := c.lineName()
	if w.line(name) == nil {
		lines := w.linesLike(name)
		if *lines == nil {
			*lines = map[string]*list.List{}
		}
		(*lines)[name] = list.New()
	}

	w.count++
	return w.line(name).PushBack(c)
}

func (w *waiters) remove(c *Call, place *list.Element) {
	name := c.lineName()
	line := w.line(name)
	line.Remove(place)
	w.count--
	if line.Len() == 0 {
		delete(*w.linesLike(name), name)
	}
}

// linesFor returns the lines of the unpinned calls that know the task, which is empty if it may be any. None is empty.
func (w *waiters) linesFor(task string) (lines []*list.List) {
	if w.unpinned.Len() > 0 {
		lines = append(lines, &w.unpinned)
	}
	for _, line := range w.routed {
		if line.Front().Value.(*Call).knows(task) {
			lines = append(lines, line)
		}
	}
	return lines
}

// in yields the calls of one line, oldest first. The loop may end the current one.
func (w *waiters) in(name string) iter.Seq[*Call] {
	var first *list.Element
	if line := w.line(name); line != nil {
		first = line.Front()
	}
	return callsFrom(first)
}

// all is in for every line.
func (w *waiters) all() iter.Seq[*Call] {
	return func(yield func(*Call) bool) {
		for _, lines := range []map[string]*list.List{w.pinned, w.routed} {
			for name := range lines {
				for c := range w.in(name) {
					if !yield(c) {
						return
					}
				}
			}
		}
		w.in(anyPartition)(yield)
	}
}

func callsFrom(first *list.Element) iter.Seq[*Call] {
	return func(yield func(*Call) bool) {
		for place := first; place != nil; {
			next := place.Next()
			if !yield(place.Value.(*Call)) {
				return
			}
			place = next
		}
	}
}
