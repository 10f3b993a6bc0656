package host

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/client"
	"waggle/feature"
	"waggle/feature/connector"
)

// Host holds the connectors of one broker.
type Host struct {
	env feature.Env
	// hasKey says that the broker has an encryption key.
	hasKey bool
	// current is replaced by Reload.
	current atomic.Pointer[set]
	// client is set by Start.
	client func(tenant uuid.UUID) *client.Client
	// terms counts the running calls of Lead. An ending term can overlap the next.
	terms atomic.Int32
	// filters is shared by the destinations.
	filters storedFilters

	mu sync.Mutex // guards what follows
	// former holds the connectors that reloads have removed or replaced, oldest first, until they are closed.
	former []*entry
	// reloadError is the reason why the last reload was refused, or empty.
	reloadError string
}

// New checks the configured tables. A database that is unreachable now does not keep the broker from starting.
// With listen, waggle.outbox may use a connection for notifications.
func New(ctx context.Context, env feature.Env, file *connector.File, listen bool) (*Host, error) {
	h := &Host{env: env, hasKey: env.Keys.CanSeal()}
	first := h.newSet(file)
	first.addBuiltIn(listen)
	problems := first.addConnectors(ctx, nil)

	h.current.Store(first)
	env.Registerer.MustRegister(h)
	return h, errors.Join(problems.invalid...)
}

// File returns the connectors file that is in effect.
func (h *Host) File() *connector.File { return h.current.Load().file }

// source returns the source of that name, or nil.
func (h *Host) source(name string) *source { return h.current.Load().sources[name] }

// Start provides the broker's clients. It returns the function that runs the sources and destinations until its
// context ends.
func (h *Host) Start(clientOf func(uuid.UUID) *client.Client) func(context.Context) error {
	h.client = func(tenant uuid.UUID) *client.Client { return clientOf(cmp.Or(tenant, broker.DefaultTenant)) }
	return func(ctx context.Context) error {
		h.follow(ctx, func(e *entry) []task { return e.everywhere })
		return nil
	}
}

// Lead runs the outboxes and retention until the context ends. Meanwhile, this broker's file decides the delivery modes
// of the destinations.
func (h *Host) Lead(ctx context.Context) {
	h.terms.Add(1)
	defer h.terms.Add(-1)

	h.follow(ctx, func(e *entry) []task { return e.leading })
}

// Close closes the connections. Call it also after New has failed.
func (h *Host) Close() {
	h.mu.Lock()
	former := h.former
	h.former = nil
	h.mu.Unlock()

	for _, e := range former {
		e.closing.Stop()
		e.close()
	}
	for _, e := range h.current.Load().entries {
		e.close()
	}
}
