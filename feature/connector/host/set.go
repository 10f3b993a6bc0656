package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/broker"
	"waggle/feature/connector"
	"waggle/feature/outbox"
	"waggle/feature/outbox/store"
	"waggle/internal/lib/retry"
	"waggle/internal/storage/usertable"
	tables "waggle/internal/storage/usertable/store"
	"waggle/pg"
)

// tableCheckTimeout bounds the first check of a table.
const tableCheckTimeout = 5 * time.Second

var errNoDatabase = errors.New("the broker has not reached its database yet")

// set holds the connectors of one version of the file. It does not change once it is the host's current one.
type set struct {
	host *Host
	file *connector.File
	// entries has the keys of connector.File.Digests.
	entries map[string]*entry
	relays  map[string]*outbox.Relay
	sources map[string]*source
	// replaced is closed when another set has become the current one.
	replaced chan struct{}
}

// tableProblems are the results of checking the tables of new connectors.
type tableProblems struct {
	// invalid has an error for each table that cannot be used, and unchecked for each that could not be reached.
	invalid, unchecked []error
}

// newSet returns a set without connectors. file may be nil.
func (h *Host) newSet(file *connector.File) *set {
	return &set{
		host: h, file: cmp.Or(file, &connector.File{}),
		entries: map[string]*entry{}, relays: map[string]*outbox.Relay{}, sources: map[string]*source{},
		replaced: make(chan struct{}),
	}
}

// keyOf returns a connector's key in set.entries.
func keyOf(kind, name string) string {
	if kind == "outbox" {
		return "outboxes." + name
	}
	return kind + "s." + name
}

func (s *set) addBuiltIn(listen bool) {
	db := s.host.env.DB
	e := s.add(connector.BuiltIn, "outbox", "built-in", db.Schema().Table("outbox"))
	s.addRelay(e, connector.Outbox{})
	if listen {
		e.relay.ListenURL = db.DirectURL
	}
}

// addConnectors adds those of the file. It takes the unchanged ones from previous, which may be nil.
func (s *set) addConnectors(ctx context.Context, previous *set) tableProblems {
	if previous != nil {
		s.keepUnchanged(previous)
	}

	var problems tableProblems
	for name, config := range s.file.Outboxes {
		if s.entries[keyOf("outbox", name)] == nil {
			e := s.add(name, "outbox", "table", cmp.Or(config.Name, "outbox"))
			e.openTable(ctx, config.Table, usertable.Outbox, &problems)
			s.addRelay(e, *config)
		}
	}
	for name, config := range s.file.Sources {
		if s.entries[keyOf("source", name)] == nil {
			s.addSource(ctx, name, config, &problems)
		}
	}
	for name, config := range s.file.Destinations {
		if s.entries[keyOf("destination", name)] == nil {
			s.addDestination(ctx, name, config, &problems)
		}
	}
	return problems
}

func (s *set) addRelay(e *entry, config connector.Outbox) {
	env := s.host.env
	table := store.Table{DB: env.DB, Own: e.table}
	e.relay = &outbox.Relay{Name: e.name, Table: table, Env: env, Config: config, Report: e.report}
	e.leading = append(e.leading, e.relay.Run)
	s.relays[e.name] = e.relay
}

func (s *set) addSource(ctx context.Context, name string, config *connector.Source, problems *tableProblems) {
	e := s.add(name, "source", config.Type, cmp.Or(config.Queue, config.Name, "inbox"))
	e.queue = pg.QueueName{Tenant: cmp.Or(config.Tenant, broker.DefaultTenant), Name: config.Queue}
	if config.Consumption == "pull" {
		e.openTable(ctx, config.Table, usertable.Inbox, problems)
	}

	e.source = &source{entry: e, config: config, inbox: e.table}
	if config.Type != "http" {
		e.everywhere = append(e.everywhere, e.source.run)
	}
	s.sources[name] = e.source
}

func (s *set) addDestination(ctx context.Context, name string, config *connector.Destination, problems *tableProblems) {
	e := s.add(name, "destination", config.Type, config.Queue)
	e.queue = pg.QueueName{Tenant: cmp.Or(config.Tenant, broker.DefaultTenant), Name: config.Queue}
	if config.Type == "inbox" {
		e.openTable(ctx, config.Table, usertable.Inbox, problems)
	}

	d := &destination{entry: e, config: config, inbox: e.table, pauses: defaultPauses}
	e.everywhere = append(e.everywhere, d.restart.restarting(d.run))
}

// openTable gives the connector its table, and checks it.
func (e *entry) openTable(ctx context.Context, config connector.Table, kind usertable.Kind, problems *tableProblems) {
	named := func(err error) error { return fmt.Errorf("%s %s: %w", e.kind, e.name, err) }
	db := e.host.env.DB
	if db == nil {
		problems.unchecked = append(problems.unchecked, named(errNoDatabase))
		return
	}

	described, err := config.As(kind)
	if err == nil {
		e.table, err = tables.Open(described, func() string { return cmp.Or(string(config.DatabaseURL), db.URL()) })
	}
	if err != nil {
		problems.invalid = append(problems.invalid, named(err))
		return
	}
	if config.RetentionDays > 0 {
		e.leading = append(e.leading, e.pruning(config.RetentionDays, kind))
	}

	ctx, cancel := context.WithTimeout(ctx, tableCheckTimeout)
	defer cancel()
	layout, err := e.table.Check(ctx)
	if errors.As(err, new(*tables.MismatchError)) {
		problems.invalid = append(problems.invalid, named(err))
		return
	}
	if layout == nil {
		problems.unchecked = append(problems.unchecked, named(err))
	} else if err != nil {
		e.tableProblem = named(err)
	}
	e.report(0, err)
}

// pruning returns the task that deletes the table's finished rows.
func (e *entry) pruning(days int, kind usertable.Kind) task {
	source := ""
	if kind == usertable.Inbox {
		source = e.name
	}

	return e.newFailure().restarting(func(ctx context.Context) error {
		if err := e.table.Prune(ctx, days, source); err != nil {
			return err
		}
		return retry.Sleep(ctx, time.Hour)
	})
}

// close closes the connections to the connector's table. It waits for the statements that are running.
func (e *entry) close() {
	if e.table != nil {
		e.table.Pool.Close()
	}
}
