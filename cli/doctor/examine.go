package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
	"waggle/internal/lib/secreturl"
	"waggle/internal/storage/namespace"
	"waggle/internal/storage/objectstore"
	"waggle/internal/storage/pgconnect"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
	"waggle/pg/schema"
)

// Config says what to examine.
type Config struct {
	Limits
	// URLs are brokers; each is asked on its own, and so are the others that they tell of.
	URLs  []string
	Token string
	// LookAtDatabase is whether to look at the database. DatabaseURL and DirectURL are those of the brokers; what they leave out is
	// read from libpq's variables.
	LookAtDatabase bool
	DatabaseURL    string
	DirectURL      string
	// Build is the version of this program.
	Build string
	// Schema is the PostgreSQL schema of the brokers. The default is "waggle".
	Schema string
	// ObjectStore, unless nil, is tested with a small object, which is deleted again.
	ObjectStore objectstore.Store
}

const (
	// brokerPatience bounds one question to a broker, databasePatience one to the database.
	brokerPatience   = 5 * time.Second
	databasePatience = 10 * time.Second
	// unreadFor is how long a queue has to grow without anybody who asks.
	unreadFor = 15 * time.Minute
	// shown bounds the groups, and the queues, that are listed; weighed is how many groups are looked at for those that wait longest.
	shown   = 10
	weighed = 10_000
)

// Examine looks at everything that the configuration leads to. It fails only for a broker's URL that is none: what cannot be
// reached is a finding. An invalid schema name is an error too.
func Examine(ctx context.Context, config Config) (*Report, error) {
	name, err := namespace.Parse(config.Schema)
	if err != nil {
		return nil, fmt.Errorf("schema %q %w", config.Schema, err)
	}
	if config.DatabaseURL != "" {
		config.DatabaseURL = name.InURL(config.DatabaseURL)
	}
	config.DirectURL = name.InURL(config.DirectURL)
	if carried, err := pgconnect.SchemaIn(config.DirectURL); err == nil { // a bad URL becomes a finding
		name = carried
	}

	facts := &Facts{Limits: config.Limits, schema: name}
	if err := facts.askBrokers(ctx, &config); err != nil {
		return nil, err
	}
	if !config.LookAtDatabase {
		facts.Missed = append(facts.Missed, "database not checked: neither --database-url nor --direct-url is set")
		facts.askAboutSizes(ctx, &config)
	} else {
		facts.askDatabase(ctx, &config)
		facts.probeRegistry(ctx)
		facts.askAboutCrowded(ctx, &config)
	}
	facts.askObjectStore(ctx, &config)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	report := &Report{Findings: judge(facts), Database: facts.Database != nil}
	if facts.Database != nil && facts.Database.Server != nil {
		report.PostgreSQL, _, _ = strings.Cut(facts.Database.Server.Version, " ") // distributions add names of their own
	}
	for _, b := range facts.Brokers {
		if b.Err == nil {
			report.Brokers++
		}
	}
	return report, nil
}

// askBrokers asks those of the configuration, and then the others that they tell of. A broker's own address may lead nowhere from
// here: one that does not answer there is left out, which is a finding of its own.
func (f *Facts) askBrokers(ctx context.Context, config *Config) error {
	mask := secreturl.NewMask(strings.Join(config.URLs, ",")) // a comma in a password may have divided a URL
	var named []*client.Client
	for _, url := range config.URLs {
		broker, err := client.New(client.Config{
			URLs: []string{url}, Token: config.Token, Timeout: brokerPatience, Rounds: 1, NoDiscovery: true,
		})
		if err != nil {
			return mask.Error(err)
		}
		defer broker.Close()
		named = append(named, broker)
	}
	f.Brokers = f.ask(ctx, named)
	for i := range f.Brokers {
		if b := &f.Brokers[i]; !mask.IsZero() {
			b.URL, b.Err = mask.Text(b.URL), mask.Error(b.Err)
		}
	}
	f.probeMembers(ctx)
	others := f.others(named)
	f.Brokers = append(f.Brokers, slices.DeleteFunc(f.ask(ctx, others), func(b BrokerFacts) bool { return b.unreachable() })...)
	for _, broker := range others {
		broker.Close()
	}
	return nil
}

// others are clients of the live brokers that the named ones, which have been asked, tell of.
func (f *Facts) others(named []*client.Client) []*client.Client {
	var others []*client.Client
	asked := f.asked()
	for i, b := range f.Brokers {
		if b.Cluster == nil {
			continue
		}
		for _, m := range b.Cluster.Members {
			if m.State != "alive" || m.HTTP == "" || asked[m.Name] || asked[m.HTTP] {
				continue
			}
			if f.probeOf(m.StartID, httpFlag).misdirected {
				continue
			}
			if other, err := named[i].Admin().Member(m, brokerPatience); err == nil {
				others, asked[m.Name] = append(others, other), true
			}
		}
	}
	return others
}

// ask asks all at once.
func (f *Facts) ask(ctx context.Context, brokers []*client.Client) []BrokerFacts {
	answers := make([]BrokerFacts, len(brokers))
	leaders := make([]*client.LeaderStatus, len(brokers))
	missed := make([]error, len(brokers))
	var all sync.WaitGroup
	for i, broker := range brokers {
		all.Go(func() { answers[i], leaders[i], missed[i] = askBroker(ctx, broker) })
	}
	all.Wait()
	for i, err := range missed {
		if err != nil {
			f.Missed = append(f.Missed, fmt.Sprintf("could not read the cluster state from %s: %v", answers[i].URL, err))
		}
		if f.Leader == nil {
			f.Leader = leaders[i]
		}
	}
	return answers
}

// askBroker asks no more of a broker that is not well. The error says why it told nothing of the cluster.
func askBroker(ctx context.Context, broker *client.Client) (BrokerFacts, *client.LeaderStatus, error) {
	b := BrokerFacts{Health: broker.Admin().Health(ctx)[0]}
	if !b.Clock.IsZero() {
		// The header leaves out the fraction of the second, half of one on average.
		b.Ahead = time.Until(b.Clock.Add(time.Second / 2))
	}
	if b.Err != nil {
		return b, nil, nil
	}
	cluster, err := broker.Admin().Cluster(ctx)
	if refused, ok := errors.AsType[*client.Error](err); ok && refused.Status == http.StatusUnauthorized {
		b.refusal = refused.Message
	}
	if err != nil {
		return b, nil, err
	}
	b.Cluster = &cluster
	if list, err := broker.Admin().Connectors(ctx); err == nil {
		b.Connectors = &list
	}
	b.OrphanedSpools, _ = broker.Admin().OrphanedSpools(ctx) // 0.2.0 lacks the route
	if _, b.Members, err = broker.Admin().MeshMembers(ctx); err != nil {
		return b, nil, err
	}
	leader, err := broker.Admin().Leader(ctx)
	if err != nil {
		return b, nil, err
	}
	return b, &leader, nil
}

func (f *Facts) askDatabase(ctx context.Context, config *Config) {
	if config.DatabaseURL != "" && config.DatabaseURL != config.DirectURL {
		if e := f.open(ctx, "database-url", config.DatabaseURL); e != nil {
			e.Close()
		}
	}
	e := f.open(ctx, "direct-url", config.DirectURL)
	if e == nil {
		return
	}
	defer e.Close()
	f.Database = &DatabaseFacts{}
	f.Database.read(ctx, e, f, config)
}

// patiently gives the database its time to answer.
func patiently(ctx context.Context, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, databasePatience)
	defer cancel()
	return ask(ctx)
}

// open connects, and notes a pooler in the way. It returns nil when there is no way, or nothing behind it that could carry waggle.
func (f *Facts) open(ctx context.Context, flag, url string) *pg.Examination {
	e, err := pg.OpenExamination(ctx, url)
	if err != nil {
		f.Unreachable = append(f.Unreachable, err)
		return nil
	}
	err = patiently(ctx, e.Settle)
	if _, pooled := errors.AsType[*schema.PoolerError](err); pooled {
		f.Pooled = append(f.Pooled, flag)
		err = nil
	}
	if err == nil {
		err = patiently(ctx, e.CheckServer)
	}
	if err == nil {
		return e
	}
	if unfit, ok := errors.AsType[*schema.UnfitError](err); ok {
		f.Unfit = append(f.Unfit, UnfitDatabase{e.Address(), unfit})
	} else {
		f.Unreachable = append(f.Unreachable, err)
	}
	e.Close()
	return nil
}

// lastingLocks leaves out locks of unknown age that are gone after a moment.
func lastingLocks(ctx context.Context, e *pg.Examination) ([]pg.TableLock, error) {
	locks, err := e.Locks(ctx)
	ageless := func(l pg.TableLock) bool { return l.Seconds == 0 }
	if err != nil || !slices.ContainsFunc(locks, ageless) {
		return locks, err
	}
	if retry.Sleep(ctx, shortLock) != nil {
		return nil, ctx.Err()
	}
	later, err := e.Locks(ctx)
	return slices.DeleteFunc(locks, func(l pg.TableLock) bool {
		return ageless(l) && !slices.ContainsFunc(later, func(other pg.TableLock) bool { return other.PID == l.PID && other.Table == l.Table })
	}), err
}

// read asks the database one thing after the other. What fails is missed, and the rest is asked all the same.
func (d *DatabaseFacts) read(ctx context.Context, e *pg.Examination, f *Facts, config *Config) {
	look := func(what string, read func(ctx context.Context) error) {
		if err := patiently(ctx, read); err != nil {
			f.Missed = append(f.Missed, "could not check "+what+": "+err.Error())
		}
	}
	look("server settings", func(ctx context.Context) error {
		state, err := e.Server(ctx)
		if err == nil {
			d.Server, d.Ahead = &state, time.Until(state.Clock)
		}
		return err
	})
	look("the encoding", func(ctx context.Context) (err error) {
		d.EncodingProblem, d.EncodingRemedy, err = e.Encoding(ctx)
		return err
	})
	look("locks", func(ctx context.Context) (err error) {
		d.Locks, err = lastingLocks(ctx, e)
		return err
	})
	look("commit latency", func(ctx context.Context) error {
		speed, err := e.Speed(ctx)
		if err == nil {
			d.Speed = &speed
		}
		return err
	})
	look("old snapshots", func(ctx context.Context) (err error) {
		if d.Holders, err = e.Holders(ctx); err == nil {
			d.Hidden, err = e.Hidden(ctx)
		}
		return err
	})
	look("replication slots", func(ctx context.Context) (err error) {
		d.Slots, err = e.WALSlots(ctx)
		return err
	})
	look("role privileges", func(ctx context.Context) (err error) {
		d.Rights, err = e.MissingRights(ctx)
		return err
	})
	look("the schema", func(ctx context.Context) error { return d.readSchema(ctx, config) })
	if d.Schema == nil || d.Schema.Database.Current == 0 {
		return
	}
	look("restores", func(ctx context.Context) error {
		return d.versions.read(ctx, config.DirectURL, d.Schema.Database)
	})
	if d.Schema.Database.Current < schema.BuildNeeds {
		return
	}
	look("sequences", func(ctx context.Context) (err error) {
		d.SequencesBehind, d.SequencesRepair, err = e.SequencesBehind(ctx)
		return err
	})
	look("table statistics", func(ctx context.Context) (err error) {
		d.Tables, err = e.Tables(ctx)
		return err
	})
	look("the broker registry", func(ctx context.Context) (err error) {
		d.Registry, err = pgcluster.ExamineBrokers(ctx, e)
		return err
	})
	look("connection limits", func(ctx context.Context) error {
		census, err := e.ConnectionCensus(ctx)
		if err == nil {
			d.census = &census
		}
		return err
	})
	look("session termination", func(ctx context.Context) (err error) {
		d.Unstoppable, err = e.UnstoppableRemedies(ctx)
		return err
	})
	look("steps of the clock", func(ctx context.Context) (err error) {
		d.clockStep, err = readClockStep(ctx, e)
		return err
	})
	look("the leader", func(ctx context.Context) error {
		leader, err := e.Leader(ctx)
		if err == nil {
			d.Leader = &leader
		}
		return err
	})
	look("leader jobs", func(ctx context.Context) (err error) {
		d.Jobs, err = pgcluster.ExamineJobs(ctx, e)
		return err
	})
	look("queue backlogs", func(ctx context.Context) (err error) {
		if d.Unread, err = e.Unread(ctx, unreadFor, shown); err == nil {
			d.Lag, err = e.Lag(ctx, weighed)
		}
		return err
	})
	look("which messages are due", func(ctx context.Context) error {
		return d.readDueLag(ctx, config.DirectURL, f.Lag)
	})
	look("open messages", func(ctx context.Context) (err error) {
		d.Crowded, err = e.CrowdedGroups(ctx, manyOpen(client.DefaultMaxOpen), shown)
		return err
	})
	look("queue sizes", func(ctx context.Context) error { return f.readSizes(ctx, e) })
	look("Kafka topics", func(ctx context.Context) (err error) {
		d.HiddenPartitions, err = e.HiddenPartitions(ctx, maxHiddenPartitions, shown)
		return err
	})
}

func (d *DatabaseFacts) readSchema(ctx context.Context, config *Config) error {
	m, err := schema.OpenMigration(ctx, config.DirectURL, schema.Options{Build: config.Build})
	if err != nil {
		return err
	}
	defer m.Close(ctx)
	d.Schema, err = m.Status(ctx, schema.ThisBuild(config.Build))
	if stranger, ok := errors.AsType[*schema.StrangerError](err); ok && stranger.Code == schema.CodeHalfApplied {
		d.versions.incomplete = stranger.Error()
		return nil
	}
	if err != nil || d.Schema.Build.Verdict != schema.Admitted {
		return err
	}
	_, err = m.Check(ctx)
	var wrong *schema.ShapeError
	if errors.As(err, &wrong) {
		d.Differences, err = wrong.Differences, nil
	}
	return err
}
