package dispatch

import (
	"container/list"
	"iter"
)

// anyPartition names the line of the pops that are not pinned. It is not a valid name of a partition.
const anyPartition = "\x00"

// waiters has the calls of a ready set in lines, each in order of arrival.
type waiters struct {
	unpinned list.List
	// pinned has a line for each partition that a pop names. None is empty.
	pinned map[string]*list.List
	count  int
}

// line returns nil if no pop names the partition.
func (w *waiters) line(name string) *list.List {
	if name == anyPartition {
		return &w.unpinned
	}
	return w.pinned[name]
}

func (w *waiters) add(c *Call) *list.Element {
	name := c.lineName()
	if w.line(name) == nil {
		if w.pinned == nil {
			w.pinned = map[string]*list.List{}
		}
		w.pinned[name] = list.New()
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
		delete(w.pinned, name)
	}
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
		for name := range w.pinned {
			for c := range w.in(name) {
				if !yield(c) {
					return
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
