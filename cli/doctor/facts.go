package doctor

import (
	"errors"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/health"
	"waggle/internal/domain/queuesize"
	"waggle/internal/storage/connshare"
	"waggle/internal/storage/namespace"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

// Facts are what an examination has seen. Rules read them and nothing else.
type Facts struct {
	Limits
	// Brokers are those that were asked over HTTP: all that were named, and the others that answered.
	Brokers []BrokerFacts
	// Leader and its jobs as the first broker that answered sees them; nil when none did.
	Leader *client.LeaderStatus
	// Database is nil when none was named, it could not be reached, or it is unfit.
	Database *DatabaseFacts
	// Unreachable are databases that were named and refused, or did not answer.
	Unreachable []error
	// Unfit are databases that cannot carry waggle; nothing else is known of them.
	Unfit []UnfitDatabase
	// Pooled are the flags whose URL leads through a transaction pooler.
	Pooled []string
	// Missed is what could not be looked at, and why.
	Missed []string

	// schema is that of the examined installation.
	schema namespace.Name
	// crowded has a broker's view of the groups in DatabaseFacts.Crowded.
	crowded map[pg.CrowdedGroup]*client.DeliveryOpen
	// sizes are those of the fullest and the largest queues.
	sizes []*queuesize.Report

	// probes are the attempts to reach advertised addresses.
	probes []*probe

	objects objectFacts
}

// Limits are the settings that findings depend on.
type Limits struct {
	// Pool and Lanes are --pool and --lanes of the brokers.
	Pool, Lanes int
	// Lag is how long a message may wait for its group.
	Lag time.Duration
	// Snapshot is how old a transaction may get.
	Snapshot time.Duration
}

// BrokerFacts are what one broker said.
type BrokerFacts struct {
	client.Health
	// Ahead is how far its clock is before ours, exact to a second.
	Ahead time.Duration
	// Cluster is nil when the broker did not say whom it sees.
	Cluster *client.Cluster
	// Connectors is nil for a release without them.
	Connectors *client.Connectors
	Members    []client.MeshMember
	// OrphanedSpools are those of the whole cluster.
	OrphanedSpools []client.OrphanedSpool

	// refusal is the text of a 401.
	refusal string
}

// asked has the names and URLs of the brokers that were asked.
func (f *Facts) asked() map[string]bool {
	asked := map[string]bool{}
	for _, b := range f.Brokers {
		asked[b.URL] = true
		if b.Cluster != nil {
			asked[b.Cluster.Self] = true
		}
	}
	return asked
}

// unreachable tells no answer from a bad one.
func (b *BrokerFacts) unreachable() bool {
	var refused *client.Error
	return b.Err != nil && !errors.As(b.Err, &refused)
}

// UnfitDatabase says where a database is and why it cannot carry waggle.
type UnfitDatabase struct {
	Address string
	*schema.UnfitError
}

// DatabaseFacts are what the database said. Parts are nil, or empty, when they could not be read; Missed then says so.
type DatabaseFacts struct {
	Server *pg.ServerState
	// Ahead is how far its clock is before ours.
	Ahead   time.Duration
	Speed   *pg.Speed
	Rights  []string
	Locks   []pg.TableLock
	Holders []pg.Holder
	Hidden  int
	Slots   []pg.WALSlot
	Tables  []pg.TableState
	Schema  *schema.Status
	// Differences are those of the tables that this build cannot live with.
	Differences []schema.Difference
	Leader      *pg.LeaderState
	Jobs        []cluster.JobState
	// Registry also has brokers that went without a word, for a while.
	Registry []cluster.Broker
	Lag      []pg.GroupLag
	Unread   []pg.UnreadQueue
	// Crowded are the groups at or near the limit on open messages.
	Crowded []pg.CrowdedGroup
	// HiddenPartitions are the topics with messages that Kafka clients cannot see.
	HiddenPartitions []pg.HiddenPartitions
	// Unstoppable lists what must change before the role can terminate the sessions of a frozen broker.
	Unstoppable []string
	// SequencesBehind would issue IDs that are in use, and SequencesRepair is the statement that advances them.
	SequencesBehind []string
	SequencesRepair string
	// EncodingProblem is empty if the database can store all Unicode text.
	EncodingProblem, EncodingRemedy string

	clockStep health.ClockStep
	census    *connshare.Census
	versions  versionFacts
	dueLag    []float64 // seconds for each of Lag, or nil
}

// rules are all of them, what explains others first.
var rules = []func(*Facts) []Finding{
	reach, installation, unregistered, addresses,
	server, access, termination, restores, gate, poolers, locks, leadership, jobs, mesh,
	connectors, spools, tokens, versions, clocks, clockSteps, connections, speed, holders, slots, tables,
	sequences, openMessages, hiddenPartitions, kafkaAddresses, queues, sizes, objects, missed,
}

// judge runs the rules.
func judge(f *Facts) []Finding {
	findings := []Finding{}
	for _, rule := range rules {
		findings = append(findings, rule(f)...)
	}
	for i := range findings {
		findings[i].Remedy = f.schema.Commands(findings[i].Remedy)
	}
	return sorted(findings)
}

// liveBroker is a broker of the deployment, asked or not.
type liveBroker struct {
	name, version, startID, url string
}

// stillBeating is the time between heartbeats and a bit: the registry lists a broker that was killed for half a minute.
const stillBeating = health.RecentHeartbeat

// live lists the brokers that live by the registry, or by what the brokers see when the database was not looked at.
func (f *Facts) live() []liveBroker {
	var all []liveBroker
	if f.Database != nil && f.Database.Registry != nil {
		for _, b := range f.Database.Registry {
			silent := slices.ContainsFunc(f.Brokers, func(asked BrokerFacts) bool { return asked.URL == b.HTTP && asked.unreachable() })
			if b.SeenAgo < stillBeating && !silent {
				all = append(all, liveBroker{b.Name, b.Build.Version, b.StartID.String(), b.HTTP})
			}
		}
		return all
	}
	seen := map[string]bool{}
	for _, b := range f.Brokers {
		if b.Cluster == nil {
			continue
		}
		for _, m := range b.Cluster.Members {
			if m.State == "alive" && !seen[m.StartID] {
				seen[m.StartID] = true
				all = append(all, liveBroker{m.Name, m.Version, m.StartID, m.HTTP})
			}
		}
	}
	return all
}
