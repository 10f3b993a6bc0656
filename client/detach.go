package client

import (
	"bytes"
	"maps"
)

// No call reads its arguments after it has returned. Most calls encode them on the caller's goroutine, and give
// net/http only the encoded copy, because it may read a body after Do has returned. A Stream encodes on another
// goroutine; see producer.abandon.

// detach replaces the memory that the item may share with its creator by copies.
func (i *Item) detach() {
	i.Payload = bytes.Clone(i.Payload)
	i.Bytes = bytes.Clone(i.Bytes)
	i.Headers = maps.Clone(i.Headers)
	i.Wire = i.Wire.Clone()
}

func detachAll(items []Item) {
	for i := range items {
		items[i].detach()
	}
}

// releaseItems unlocks the items of a push while it waits for a broker. The caller must not read them until it has
// called the result.
func (k call) releaseItems() (retake func()) {
	if k.itemsLock == nil {
		return func() {}
	}

	k.itemsLock.Unlock()
	return k.itemsLock.Lock
}
