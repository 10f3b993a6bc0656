package objectread

import (
	"container/list"
	"sync"
	"time"
)

const (
	pageSize = 64 << 10
	// unreadLifetime is how long a page that was read ahead is safe from further read-ahead. Without it, many
	// consumers would evict each other's pages before using them.
	unreadLifetime = 10 * time.Second
)

var buffers = sync.Pool{New: func() any { return new([pageSize]byte) }}

type pageKey struct {
	object string
	number int64
}

// page is a part of an object that is cached or being downloaded.
type page struct {
	pageKey
	// reserved says that the page counts toward the capacity. Any other page only serves the reads that wait for it.
	reserved bool
	waiting  []*read

	arrived   bool
	arrivedAt time.Time
	data      []byte
	// order is the list that element is in.
	order   *list.List
	element *list.Element
}

// cache holds pages. Reader.mu guards it.
type cache struct {
	pages map[pageKey]*page
	// capacity and reserved count pages.
	capacity, reserved int64
	// used and unread have the pages that have arrived, oldest first.
	used, unread list.List
}

// reserve makes room for one page. A page that is needed now may evict any other.
func (c *cache) reserve(isNeeded bool) bool {
	if c.reserved >= c.capacity {
		victim := c.victim(isNeeded)
		if victim == nil {
			return false
		}
		c.remove(victim)
	}

	c.reserved++
	return true
}

func (c *cache) victim(isNeeded bool) *page {
	unread := oldest(&c.unread)
	switch {
	case unread != nil && time.Since(unread.arrivedAt) > unreadLifetime:
		return unread
	case int64(c.used.Len()) > c.capacity/4: // the latest ones hold the start of each consumer's next body
		return oldest(&c.used)
	case !isNeeded:
		return nil
	case unread != nil:
		return unread
	default:
		return oldest(&c.used)
	}
}

func oldest(order *list.List) *page {
	if order.Len() == 0 {
		return nil
	}
	return order.Front().Value.(*page)
}

// add registers a page that will be downloaded.
func (c *cache) add(key pageKey, reserved bool) *page {
	p := &page{pageKey: key, reserved: reserved}
	c.pages[key] = p
	return p
}

// arrive passes a page's data, which is in one of buffers, to the reads that wait for it.
func (c *cache) arrive(p *page, data []byte) {
	p.arrived = true
	p.arrivedAt = time.Now()
	p.data = data
	p.moveTo(&c.unread)

	for _, read := range p.waiting {
		c.serve(p, read)
	}
	p.waiting = nil

	if !p.reserved {
		c.remove(p)
	}
}

// serve gives a read the page, now or when it arrives.
func (c *cache) serve(p *page, to *read) {
	if !p.arrived {
		p.waiting = append(p.waiting, to)
		return
	}

	to.take(p.number, p.data)
	p.moveTo(&c.used)
}

// fail removes pages that will not arrive.
func (c *cache) fail(pages []*page, err error) {
	for _, p := range pages {
		for _, read := range p.waiting {
			read.abandon(err)
		}
		c.remove(p)
	}
}

func (c *cache) remove(p *page) {
	delete(c.pages, p.pageKey)
	if p.reserved {
		c.reserved--
	}
	if p.arrived {
		p.order.Remove(p.element)
		buffers.Put((*[pageSize]byte)(p.data[:pageSize]))
		p.data = nil
	}
}

func (p *page) moveTo(order *list.List) {
	if p.order != nil {
		p.order.Remove(p.element)
	}
	p.order = order
	p.element = order.PushBack(p)
}
