package group

import (
	"context"
	"sync"
	"time"
)

// maxTurnWait leaves time for the joins of the largest group.
const maxTurnWait = time.Minute

// turns lets one transition per group run on this broker. A thousand members that join at once would otherwise fill the
// connection pool with transactions that wait for one lock.
type turns struct {
	mu     sync.Mutex // guards groups and their users
	groups map[Key]*turn
}

type turn struct {
	taken chan struct{}
	// users counts the holder and those who wait.
	users int
}

// enter waits for the group's turn, and returns the function that ends it.
func (t *turns) enter(ctx context.Context, key Key) (leave func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
	defer cancel()

	current := t.use(key)
	select {
	case current.taken <- struct{}{}:
		return func() {
			<-current.taken
			t.forget(key, current)
		}, nil
	case <-ctx.Done():
		t.forget(key, current)
		return nil, ctx.Err()
	}
}

func (t *turns) use(key Key) *turn {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.groups == nil {
		t.groups = map[Key]*turn{}
	}

	current := t.groups[key]
	if current == nil {
		current = &turn{taken: make(chan struct{}, 1)}
		t.groups[detach(key)] = current
	}
	current.users++
	return current
}

func (t *turns) forget(key Key, current *turn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	current.users--
	if current.users == 0 {
		delete(t.groups, key)
	}
}
